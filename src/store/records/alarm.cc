#include "store/records/alarm.h"

#include "common/coding.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {

std::string AlarmKey(NodeId member, uint8_t type) {
  std::string out(1, kAlarmKind);
  AppendBigEndian64(&out, member.value());
  out.push_back(static_cast<char>(type));
  return out;
}

Status DecodeAlarmKey(std::string_view key, NodeId* member, uint8_t* type) {
  std::string_view rest = key;
  uint8_t kind = 0;
  uint64_t id = 0;
  if (!ConsumeByte(&rest, &kind) || kind != kAlarmKind || !ConsumeBigEndian64(&rest, &id) ||
      !ConsumeByte(&rest, type) || !rest.empty()) {
    return BadKey(key, "alarm");
  }
  *member = NodeId(id);
  return Status::Ok();
}

}  // namespace raftkv::store
