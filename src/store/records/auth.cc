#include "store/records/auth.h"

#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {
namespace {

Status DecodeName(std::string_view key, char kind, const char* what, std::string_view* name) {
  if (key.size() < 2 || key[0] != kind) return BadKey(key, what);
  *name = key.substr(1);
  return Status::Ok();
}

}  // namespace

std::string AuthKey() { return std::string(1, kAuthKind); }

std::string RoleKey(std::string_view name) { return kRoleKind + std::string(name); }

Status DecodeRoleKey(std::string_view key, std::string_view* name) {
  return DecodeName(key, kRoleKind, "role", name);
}

std::string UserKey(std::string_view name) { return kUserKind + std::string(name); }

Status DecodeUserKey(std::string_view key, std::string_view* name) {
  return DecodeName(key, kUserKind, "user", name);
}

std::string EncodeAuthRecord(std::string_view key, const google::protobuf::MessageLite& message) {
  return EncodeRecord(key, message.SerializeAsString());
}

Status DecodeAuthRecord(std::string_view key, std::string_view bytes,
                        google::protobuf::MessageLite* message) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  if (!message->ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return BadRecord(key, "is malformed");
  }
  return Status::Ok();
}

}  // namespace raftkv::store
