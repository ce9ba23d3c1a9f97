// Encodes and decodes client sessions, with which a retried write applies once.
//
// Keys in the kv column family (docs/reference/on-disk-format.md):
//
//   "s" client id              a session
//   "x" second(8) client id    sessions by when they were last used
//
// Records, after the header that all records have (mvcc.h):
//
//   s   in version 2 first varint length and bytes of the user's name. Then varint sequence,
//       varint last used in ms, u8 answer kind (AnswerKind), varint status code (canonical gRPC
//       number), varint length and bytes of the status message, answer bytes
//   x   nothing
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::store {

// The version of a session's record that names its user.
inline constexpr uint8_t kSessionVersionWithUser = 2;

std::string SessionKey(std::string_view client);
Status DecodeSessionKey(std::string_view session_key, std::string_view* client);

// Returns a session's key in the index by time. Sessions are ordered by the second in which they
// were last used, not the millisecond, so that a busy session moves in the index once a second and
// not with every write.
std::string SessionTimeKey(uint64_t last_used_ms, std::string_view client);
// Decodes a SessionTimeKey. `second_ms` is the start of the second of the session's last use.
Status DecodeSessionTimeKey(std::string_view key, uint64_t* second_ms, std::string_view* client);

// Gives the type of a session's stored answer. The numbers are on disk, so never change them.
enum class AnswerKind : uint8_t {
  kNone = 0,         // the command has no response message
  kPut = 1,          // etcdserverpb.PutResponse
  kDeleteRange = 2,  // etcdserverpb.DeleteRangeResponse
  kTxn = 3,          // etcdserverpb.TxnResponse
  kCompact = 4,      // etcdserverpb.CompactionResponse
  kTooLarge = 5,     // not kept; holds only the revision it reported, as a varint
  kAlarm = 6,        // etcdserverpb.AlarmResponse
  kLeaseGrant = 7,   // etcdserverpb.LeaseGrantResponse
  kLeaseRevoke = 8,  // etcdserverpb.LeaseRevokeResponse
  kAuth = 9,         // etcdserverpb.AuthStatusResponse
};

struct SessionRecord {
  std::string user = {};  // whose session it is; empty: authentication was off
  uint64_t sequence = 0;
  uint64_t last_used_ms = 0;
  Status status = {};  // the status of the first answer
  AnswerKind kind = AnswerKind::kNone;
  std::string answer = {};
};

std::string EncodeSessionRecord(std::string_view session_key, const SessionRecord& record);
StatusOr<SessionRecord> DecodeSessionRecord(std::string_view session_key, std::string_view bytes);

}  // namespace raftkv::store
