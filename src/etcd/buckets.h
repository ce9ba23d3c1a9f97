// Names the buckets and keys of etcd's database (docs/reference/etcd-files.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/coding.h"
#include "store/engine/kv_kinds.h"

namespace raftkv::etcd {

inline constexpr std::string_view kAlarmBucket = "alarm";
inline constexpr std::string_view kAuthBucket = "auth";
inline constexpr std::string_view kRolesBucket = "authRoles";
inline constexpr std::string_view kUsersBucket = "authUsers";
inline constexpr std::string_view kClusterBucket = "cluster";
inline constexpr std::string_view kKeyBucket = "key";
inline constexpr std::string_view kLeaseBucket = "lease";
inline constexpr std::string_view kMembersBucket = "members";
inline constexpr std::string_view kRemovedBucket = "members_removed";
inline constexpr std::string_view kMetaBucket = "meta";
// Holds raftkv's applied state apart from the keys, so that nothing is lost. etcd ignores it.
inline constexpr std::string_view kOwnBucket = "raftkv";

inline constexpr std::string_view kAuthEnabledKey = "authEnabled";
inline constexpr std::string_view kAuthRevisionKey = "authRevision";
inline constexpr std::string_view kAppliedIndexKey = "consistent_index";
inline constexpr std::string_view kFinishedCompactionKey = "finishedCompactRev";
inline constexpr std::string_view kScheduledCompactionKey = "scheduledCompactRev";
inline constexpr std::string_view kTermKey = "term";
// In kOwnBucket: the cluster's id. No kind of record has a capital letter.
inline constexpr std::string_view kOwnClusterKey = "Cluster";

// Returns whether the records of this kind follow from kKeyBucket. All others are in kOwnBucket.
constexpr bool IsInKeyBucket(char kind) {
  return kind == store::kDataKind || kind == store::kValueKind || kind == store::kRevisionKind ||
         kind == store::kLeaseKeyKind;
}

inline constexpr size_t kRevisionKeyBytes = 17;
inline constexpr char kDeletionMark = 't';

inline std::string BigEndian(uint64_t number) {
  std::string bytes;
  AppendBigEndian64(&bytes, number);
  return bytes;
}

// Appends the key of a record in kKeyBucket, without kDeletionMark.
inline void AppendRevision(std::string* out, int64_t main, uint64_t sub) {
  AppendBigEndian64(out, static_cast<uint64_t>(main));
  out->push_back('_');
  AppendBigEndian64(out, sub);
}

inline std::string EncodeRevision(int64_t main, uint64_t sub) {
  std::string key;
  AppendRevision(&key, main, sub);
  return key;
}

}  // namespace raftkv::etcd
