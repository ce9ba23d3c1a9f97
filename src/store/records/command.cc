#include "store/records/command.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/check.h"
#include "common/coding.h"

namespace raftkv::store {
namespace {

constexpr uint8_t kCommandVersion = 1;
constexpr size_t kRequestIdOffset = 2;
constexpr size_t kTimeOffset = 10;
constexpr size_t kCommandHeaderBytes = 19;
constexpr size_t kFlagsOffset = 18;
constexpr uint8_t kSessionFlag = 1;
constexpr uint8_t kCallerFlag = 2;
constexpr uint8_t kWholeLeasesFlag = 4;
constexpr uint8_t kQuotasFlag = 8;

Status BadCommand(const std::string& what) { return {Code::kCorruption, "command: " + what}; }

bool IsKnownType(uint8_t type) {
  return type >= static_cast<uint8_t>(CommandType::kPut) &&
         type <= static_cast<uint8_t>(CommandType::kProtectCopy);
}

uint8_t FlagsOfType(CommandType type) {
  using enum CommandType;
  uint8_t flags = kSessionFlag | kCallerFlag;
  if (type == kLeaseRevoke || type == kLeaseExpire) flags |= kWholeLeasesFlag;
  if (type == kPut || type == kTxn) flags |= kQuotasFlag;
  return flags;
}

bool ConsumeQuotas(std::string_view* in, std::vector<CountedQuota>* quotas) {
  uint64_t count = 0;
  if (!ConsumeVarint(in, &count) || count == 0) return false;
  while (quotas->size() < count) {
    std::string_view prefix;
    uint64_t lowest_bytes = 0;
    if (!ConsumeLengthPrefixed(in, &prefix) || !ConsumeVarint(in, &lowest_bytes) ||
        (!quotas->empty() && prefix <= quotas->back().prefix)) {
      return false;
    }
    quotas->push_back({std::string(prefix), static_cast<int64_t>(lowest_bytes)});
  }
  return true;
}

}  // namespace

std::string_view CommandTypeName(CommandType type) {
  switch (type) {
    case CommandType::kPut:
      return "put";
    case CommandType::kDeleteRange:
      return "delete_range";
    case CommandType::kTxn:
      return "txn";
    case CommandType::kCompact:
      return "compact";
    case CommandType::kMemberAttributes:
      return "member_attributes";
    case CommandType::kAlarm:
      return "alarm";
    case CommandType::kSessionLimits:
      return "session_limits";
    case CommandType::kLeaseGrant:
      return "lease_grant";
    case CommandType::kLeaseRevoke:
      return "lease_revoke";
    case CommandType::kLeaseExpire:
      return "lease_expire";
    case CommandType::kLeaseCheckpoint:
      return "lease_checkpoint";
    case CommandType::kAuth:
      return "auth";
    case CommandType::kRaiseRevision:
      return "raise_revision";
    case CommandType::kCopy:
      return "copy";
    case CommandType::kRule:
      return "rule";
    case CommandType::kProtectCopy:
      return "protect_copy";
  }
  return "unknown";
}

Status ValidateSession(const SessionRef& session) {
  if (!session.present()) return Status::Ok();
  if (session.client.size() > kSessionClientBytesMax) {
    return {Code::kInvalidArgument, "raftkv: the session's client id is longer than " +
                                        std::to_string(kSessionClientBytesMax) + " bytes"};
  }
  if (session.sequence == 0) {
    return {Code::kInvalidArgument, "raftkv: the session's sequence numbers start at 1"};
  }
  return Status::Ok();
}

std::string EncodeCommand(CommandType type, uint64_t request_id, const SessionRef& session,
                          std::string_view body, const std::optional<Caller>& caller,
                          std::span<const CountedQuota> quotas) {
  RAFTKV_CHECK(ValidateSession(session).ok(), "the edge must refuse a bad session");
  std::string out;
  out.reserve(kCommandHeaderBytes + session.client.size() + 12 + body.size());
  out.push_back(static_cast<char>(kCommandVersion));
  out.push_back(static_cast<char>(type));
  AppendLittleEndian64(&out, request_id);
  AppendLittleEndian64(&out, 0);  // the leader stamps the time
  out.push_back(static_cast<char>((session.present() ? kSessionFlag : 0) |
                                  (caller ? kCallerFlag : 0) | (quotas.empty() ? 0 : kQuotasFlag)));
  if (session.present()) {
    AppendLengthPrefixed(&out, session.client);
    AppendVarint(&out, session.sequence);
  }
  if (caller) {
    AppendLengthPrefixed(&out, caller->user);
    AppendVarint(&out, caller->credential);
  }
  if (!quotas.empty()) AppendVarint(&out, quotas.size());
  for (const CountedQuota& quota : quotas) {
    AppendLengthPrefixed(&out, quota.prefix);
    AppendVarint(&out, static_cast<uint64_t>(quota.lowest_bytes));
  }
  out.append(body);
  return out;
}

std::string EncodeCommand(const Command& command) {
  std::string out = EncodeCommand(command.type, command.request_id, command.session, command.body,
                                  command.caller, command.quotas);
  StampCommandTime(&out, command.time_ms);
  if (command.ends_leases_whole) StampCommandRules(&out, kFeatureLevelOfWholeLeases);
  return out;
}

uint32_t FeatureLevelOf(std::string_view payload) {
  const bool is_known = payload.size() >= 2 && IsKnownType(static_cast<uint8_t>(payload[1]));
  return is_known ? kOldestFeatureLevel : kFeatureLevel + 1;
}

StatusOr<Command> DecodeCommand(std::string_view payload) {
  std::string_view in = payload;
  uint8_t version = 0;
  uint8_t type = 0;
  uint8_t flags = 0;
  Command command;
  if (!ConsumeByte(&in, &version)) return BadCommand("empty payload");
  if (version != kCommandVersion) {
    return BadCommand("format version " + std::to_string(version) + " is not known");
  }
  if (!ConsumeByte(&in, &type) || !ConsumeLittleEndian64(&in, &command.request_id) ||
      !ConsumeLittleEndian64(&in, &command.time_ms) || !ConsumeByte(&in, &flags)) {
    return BadCommand("the header is cut off");
  }
  if (!IsKnownType(type)) return BadCommand("type " + std::to_string(type) + " is not known");
  command.type = static_cast<CommandType>(type);
  if ((flags & ~FlagsOfType(command.type)) != 0) {
    return BadCommand("flags " + std::to_string(flags) + " are not known");
  }
  if ((flags & kSessionFlag) != 0) {
    std::string_view client;
    if (!ConsumeLengthPrefixed(&in, &client) || !ConsumeVarint(&in, &command.session.sequence) ||
        client.empty() || client.size() > kSessionClientBytesMax || command.session.sequence == 0) {
      return BadCommand("the session is malformed");
    }
    command.session.client = client;
  }
  if ((flags & kCallerFlag) != 0) {
    std::string_view user;
    command.caller.emplace();
    if (!ConsumeLengthPrefixed(&in, &user) || !ConsumeVarint(&in, &command.caller->credential)) {
      return BadCommand("its user is malformed");
    }
    command.caller->user = user;
  }
  command.ends_leases_whole = (flags & kWholeLeasesFlag) != 0;
  if ((flags & kQuotasFlag) != 0 && !ConsumeQuotas(&in, &command.quotas)) {
    return BadCommand("its quotas are malformed");
  }
  command.body = in;
  return command;
}

uint64_t CommandRequestId(std::string_view payload) {
  if (payload.size() < kCommandHeaderBytes) return 0;
  payload.remove_prefix(kRequestIdOffset);
  uint64_t id = 0;
  ConsumeLittleEndian64(&payload, &id);
  return id;
}

bool HasCommandType(std::string_view payload, CommandType type) {
  return payload.size() > 1 && static_cast<CommandType>(payload[1]) == type;
}

bool IsCommandAmong(std::string_view payload, std::initializer_list<CommandType> types) {
  return std::ranges::any_of(types,
                             [payload](CommandType type) { return HasCommandType(payload, type); });
}

void StampCommandTime(std::string* payload, uint64_t time_ms) {
  RAFTKV_CHECK(payload->size() >= kCommandHeaderBytes, "not an encoded command");
  std::string bytes;
  AppendLittleEndian64(&bytes, time_ms);
  std::memcpy(payload->data() + kTimeOffset, bytes.data(), bytes.size());
}

void StampCommandRules(std::string* payload, uint32_t feature_level) {
  RAFTKV_CHECK(payload->size() >= kCommandHeaderBytes, "not an encoded command");
  // The sender has seen the level rise before this member did.
  if (feature_level < kFeatureLevelOfExactQuotas && ((*payload)[kFlagsOffset] & kQuotasFlag) != 0) {
    Command command = DecodeCommand(*payload).value();
    command.quotas.clear();
    *payload = EncodeCommand(command);
  }
  const uint8_t rules = FlagsOfType(static_cast<CommandType>((*payload)[1])) & kWholeLeasesFlag;
  char& flags = (*payload)[kFlagsOffset];
  flags = static_cast<char>(feature_level >= kFeatureLevelOfWholeLeases ? flags | rules
                                                                        : flags & ~rules);
}

}  // namespace raftkv::store
