#include "store/records/session.h"

#include <utility>

#include "common/check.h"
#include "common/coding.h"
#include "common/errors/wire_texts.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {
namespace {

constexpr uint64_t kSecondMs = 1000;

// Status codes on disk are gRPC's canonical numbers, not those of our enum, which may change.
constexpr std::pair<Code, uint64_t> kStatusNumbers[] = {
    {Code::kOk, 0},
    {Code::kInvalidArgument, 3},
    {Code::kNotFound, 5},
    {Code::kAlreadyExists, 6},
    {Code::kPermissionDenied, 7},
    {Code::kResourceExhausted, 8},
    {Code::kFailedPrecondition, 9},
    {Code::kOutOfRange, 11},
    {Code::kUnauthenticated, 16},
};

uint64_t StatusNumber(Code code) {
  for (const auto& [c, number] : kStatusNumbers) {
    if (c == code) return number;
  }
  RAFTKV_CHECK(false, "no command answers " + std::string(CodeName(code)));
  return 0;
}

bool StatusCode(uint64_t number, Code* code) {
  for (const auto& [c, n] : kStatusNumbers) {
    if (n != number) continue;
    *code = c;
    return true;
  }
  return false;
}

}  // namespace

std::string SessionKey(std::string_view client) {
  std::string out(1, kSessionKind);
  out.append(client);
  return out;
}

Status DecodeSessionKey(std::string_view session_key, std::string_view* client) {
  if (session_key.size() < 2 || session_key[0] != kSessionKind) {
    return BadKey(session_key, "session");
  }
  *client = session_key.substr(1);
  return Status::Ok();
}

std::string SessionTimeKey(uint64_t last_used_ms, std::string_view client) {
  std::string out(1, kSessionTimeKind);
  AppendBigEndian64(&out, last_used_ms / kSecondMs);
  out.append(client);
  return out;
}

Status DecodeSessionTimeKey(std::string_view key, uint64_t* second_ms, std::string_view* client) {
  std::string_view rest = key;
  uint8_t kind = 0;
  uint64_t second = 0;
  if (!ConsumeByte(&rest, &kind) || kind != kSessionTimeKind ||
      !ConsumeBigEndian64(&rest, &second) || rest.empty() || second > UINT64_MAX / kSecondMs) {
    return BadKey(key, "session time");
  }
  *second_ms = second * kSecondMs;
  *client = rest;
  return Status::Ok();
}

std::string EncodeSessionRecord(std::string_view session_key, const SessionRecord& record) {
  std::string out;
  BeginRecord(&out);
  if (!record.user.empty()) {
    out[0] = static_cast<char>(kSessionVersionWithUser);
    AppendLengthPrefixed(&out, record.user);
  }
  AppendVarint(&out, record.sequence);
  AppendVarint(&out, record.last_used_ms);
  out.push_back(static_cast<char>(record.kind));
  AppendVarint(&out, StatusNumber(record.status.code()));
  AppendLengthPrefixed(&out, record.status.message());
  out.append(record.answer);
  SealRecord(session_key, &out);
  return out;
}

StatusOr<SessionRecord> DecodeSessionRecord(std::string_view session_key, std::string_view bytes) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(session_key, bytes, &body));
  SessionRecord record;
  uint8_t kind = 0;
  uint64_t number = 0;
  std::string_view user;
  std::string_view message;
  Code code = Code::kOk;
  const bool has_user = bytes[0] == static_cast<char>(kSessionVersionWithUser);
  if ((has_user && !ConsumeLengthPrefixed(&body, &user)) ||
      !ConsumeVarint(&body, &record.sequence) || !ConsumeVarint(&body, &record.last_used_ms) ||
      !ConsumeByte(&body, &kind) || kind > static_cast<uint8_t>(AnswerKind::kAuth) ||
      !ConsumeVarint(&body, &number) || !ConsumeLengthPrefixed(&body, &message) ||
      !StatusCode(number, &code)) {
    return BadRecord(session_key, "is malformed");
  }
  record.user = user;
  record.kind = static_cast<AnswerKind>(kind);
  if (code != Code::kOk) record.status = Status(code, std::string(message), ReasonOfText(message));
  record.answer = std::string(body);
  return record;
}

}  // namespace raftkv::store
