#include "store/records/member.h"

#include "common/coding.h"
#include "common/membership_codec.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {

std::string MemberKey(NodeId node) {
  std::string out(1, kMemberKind);
  AppendBigEndian64(&out, node.value());
  return out;
}

Status DecodeMemberKey(std::string_view key, NodeId* node) {
  std::string_view rest = key;
  uint8_t kind = 0;
  uint64_t id = 0;
  if (!ConsumeByte(&rest, &kind) || kind != kMemberKind || !ConsumeBigEndian64(&rest, &id) ||
      !rest.empty()) {
    return BadKey(key, "member");
  }
  *node = NodeId(id);
  return Status::Ok();
}

std::string ConfigKey() { return std::string(1, kConfigKind); }

std::string EncodeMemberRecord(std::string_view key, std::string_view member) {
  return EncodeRecord(key, member);
}

StatusOr<std::string_view> DecodeMemberRecord(std::string_view key, std::string_view bytes) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  return body;
}

std::string EncodeConfigRecord(const Membership& membership) {
  return EncodeRecord(ConfigKey(), EncodeMembership(membership));
}

StatusOr<Membership> DecodeConfigRecord(std::string_view bytes) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(ConfigKey(), bytes, &body));
  StatusOr<Membership> membership = DecodeMembership(body);
  if (!membership.ok()) {
    return BadRecord(ConfigKey(), "holds no configuration: " + membership.status().message());
  }
  return membership;
}

}  // namespace raftkv::store
