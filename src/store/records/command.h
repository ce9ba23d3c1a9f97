// Encodes and decodes state machine commands. A command is the payload of a kCommand entry.
//
// Layout (docs/reference/on-disk-format.md), version 1; integers little-endian, varints LEB128:
//   0   u8   format version (1)
//   1   u8   CommandType
//   2   u64  request id: the node that took the request finds its waiting client by it
//   10  u64  time in ms, stamped by the leader that proposed it (cluster_clock.h)
//   18  u8   flags: bit 0, a session follows; bit 1, then a user follows; bit 2, leases end whole;
//            bit 3, then quotas follow
//   [varint length, client id bytes, varint sequence]
//   [varint length, user name bytes, varint credential]
//   [varint number of quotas; for each: varint length, prefix bytes, varint lowest bytes]
//   ...      the request: protobuf (etcdserverpb.*), for kMemberAttributes etcdserverpb.Member,
//            for kAlarm etcdserverpb.AlarmRequest, for kSessionLimits two varints
//            (session_limits.h), for kLeaseExpire and kLeaseCheckpoint the lists of lease.h, for
//            kAuth raftkv.rights.Change, for kRaiseRevision raftkvpb.RaiseCommand, for kCopy
//            raftkvpb.CopyRequest, for kRule raftkvpb.RuleChange, for kProtectCopy
//            raftkvpb.ProtectCopyRequest
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"

namespace raftkv::store {

// Says what a command does. The numbers are stored on disk, so never change them.
enum class CommandType : uint8_t {
  kPut = 1,
  kDeleteRange = 2,
  kTxn = 3,
  kCompact = 4,
  kMemberAttributes = 5,  // a member publishes its name and client addresses
  kAlarm = 6,             // raises or lowers an alarm
  kSessionLimits = 7,     // how many sessions are remembered, and for how long
  kLeaseGrant = 8,        // with the final id, never 0, and the final TTL
  kLeaseRevoke = 9,
  kLeaseExpire = 10,      // the leader ends leases that nobody renewed
  kLeaseCheckpoint = 11,  // the leader notes how long leases still have
  kAuth = 12,             // changes users or roles, or turns authentication on or off
  kRaiseRevision = 13,    // skips revisions and compacts, after a restore or for a migration
  kCopy = 14,             // appends revisions of another cluster, for a migration
  kRule = 15,             // sets or removes a quota, or a limit on a client
  kProtectCopy = 16,      // makes an unfinished copy read-only for clients
};

std::string_view CommandTypeName(CommandType type);

// The feature level of this version, which says what its members can apply. Raise it by one when
// you add a command type or a flag. Members publish their level, and the leader refuses commands
// that some member could not apply, because such a command would end that member.
//  11  version 0.5.0, which is the oldest that can be a member (datadir/old_members.h).
//  12  Command::ends_leases_whole and Command::quotas.
inline constexpr uint32_t kOldestFeatureLevel = 11;
inline constexpr uint32_t kFeatureLevelOfWholeLeases = 12;
inline constexpr uint32_t kFeatureLevelOfExactQuotas = 12;
inline constexpr uint32_t kFeatureLevel = 12;

// Returns the lowest feature level at which a leader may stamp and propose this encoded command. It is
// above kFeatureLevel for a type that this version does not know.
uint32_t FeatureLevelOf(std::string_view payload);

inline constexpr size_t kSessionClientBytesMax = 128;

// Identifies a write within a client's session. A retried write carries the same client id and
// sequence as the first try (thesis 6.3).
struct SessionRef {
  std::string client;     // chosen by the client: 1..128 bytes; empty: no session
  uint64_t sequence = 0;  // starts at 1 and grows by at least 1 a write

  bool present() const { return !client.empty(); }
  bool operator==(const SessionRef&) const = default;
};

// Names the user who makes a command. The caller is part of the command while authentication is on,
// so that every replica can check the user's rights when it applies the command.
struct Caller {
  std::string user;  // empty: a member itself, which may do everything. Clients can't set this
  // User::credential (auth_state.h) of the password with which the user logged in. 0: a client
  // certificate names the user.
  uint64_t credential = 0;

  bool is_member() const { return user.empty(); }
  bool operator==(const Caller&) const = default;
};

// Names a quota that a put or transaction must fit when it is applied. A member names a quota only once
// it has counted the keys under it, because a replica can't apply the write without that count.
struct CountedQuota {
  std::string prefix;
  int64_t lowest_bytes = 0;  // see FitsQuota

  bool operator==(const CountedQuota&) const = default;
};

struct Command {
  CommandType type = CommandType::kPut;
  uint64_t request_id = 0;
  uint64_t time_ms = 0;
  SessionRef session;
  std::optional<Caller> caller;
  std::string_view body;  // points into the payload
  // Of a revocation or an expiry: it deletes all keys of its leases, however many there are.
  bool ends_leases_whole = false;
  std::vector<CountedQuota> quotas = {};  // ascending by prefix
};

// Returns kInvalidArgument when the client id is too long or the sequence is 0. Call this before a
// command is encoded, because every command in the log must be applicable.
Status ValidateSession(const SessionRef& session);

// Encodes a command. `session` must be valid.
std::string EncodeCommand(CommandType type, uint64_t request_id, const SessionRef& session,
                          std::string_view body, const std::optional<Caller>& caller = {},
                          std::span<const CountedQuota> quotas = {});
// Encodes a command again that was decoded, with what its leader had stamped.
std::string EncodeCommand(const Command& command);

// Decodes a command. Returns kCorruption when the payload is not a command that this version knows.
StatusOr<Command> DecodeCommand(std::string_view payload);

// Reads only the request id. Returns 0 when the payload is too short.
uint64_t CommandRequestId(std::string_view payload);

// Returns whether an encoded command has this type.
bool HasCommandType(std::string_view payload, CommandType type);
bool IsCommandAmong(std::string_view payload, std::initializer_list<CommandType> types);

// Writes the time into an encoded command, before it is proposed.
void StampCommandTime(std::string* payload, uint64_t time_ms);
// Chooses the rules by which an encoded command is applied: the newest that `feature_level` has.
// They are part of the command, so that it has the same result in every later version.
void StampCommandRules(std::string* payload, uint32_t feature_level);

}  // namespace raftkv::store
