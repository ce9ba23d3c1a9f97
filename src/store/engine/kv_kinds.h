// The first byte of every key in the kv column family, which says what kind of record it is.
// Defined here and not in mvcc.h, because the engine's options depend on it too.
#pragma once

namespace raftkv::store {

inline constexpr char kAppliedKind = 'a';
inline constexpr char kConfigKind = 'c';
inline constexpr char kDataKind = 'd';
inline constexpr char kAuthKind = 'h';
inline constexpr char kLeaseKeyKind = 'k';
inline constexpr char kLeaseKind = 'l';
inline constexpr char kMemberKind = 'm';
inline constexpr char kRoleKind = 'o';
inline constexpr char kRevisionKind = 'r';
inline constexpr char kSessionKind = 's';
inline constexpr char kUserKind = 'u';
inline constexpr char kAlarmKind = 'w';
inline constexpr char kSessionTimeKind = 'x';

// The kinds of which every node holds the same records once it has applied the same entries. Not
// among them: the applied record, of which a part is local, and the versions of keys and their
// index, since each node removes old ones in its own time.
inline constexpr char kReplicatedKinds[] = {kConfigKind, kAuthKind,       kLeaseKeyKind, kLeaseKind,
                                            kMemberKind, kRoleKind,       kSessionKind,  kUserKind,
                                            kAlarmKind,  kSessionTimeKind};

// The kinds of records about users, roles and rights.
inline constexpr char kRightsKinds[] = {kAuthKind, kRoleKind, kUserKind};
constexpr bool IsRightsKind(char kind) {
  return kind == kAuthKind || kind == kRoleKind || kind == kUserKind;
}

}  // namespace raftkv::store
