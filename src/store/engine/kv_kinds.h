// Names the letters of the kinds of records in the kv column family. The first byte of every key is
// its kind. store/records/record_kinds.h describes the kinds. The letters are defined here, because
// the engine's options depend on them too.
#pragma once

namespace raftkv::store {

inline constexpr char kAppliedKind = 'a';
inline constexpr char kConfigKind = 'c';
inline constexpr char kDataKind = 'd';
inline constexpr char kAuthKind = 'h';
inline constexpr char kCopyKind = 'i';
inline constexpr char kLeaseKeyKind = 'k';
inline constexpr char kLeaseKind = 'l';
inline constexpr char kMemberKind = 'm';
inline constexpr char kRoleKind = 'o';
inline constexpr char kRuleKind = 'q';
inline constexpr char kRevisionKind = 'r';
inline constexpr char kSessionKind = 's';
inline constexpr char kTimeKind = 't';
inline constexpr char kUserKind = 'u';
inline constexpr char kValueKind = 'v';
inline constexpr char kAlarmKind = 'w';
inline constexpr char kSessionTimeKind = 'x';

// The kinds of records about users, roles and rights.
inline constexpr char kRightsKinds[] = {kAuthKind, kRoleKind, kUserKind};
constexpr bool IsRightsKind(char kind) {
  return kind == kAuthKind || kind == kRoleKind || kind == kUserKind;
}

}  // namespace raftkv::store
