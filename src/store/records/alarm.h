// Encodes and decodes the key of an alarm that is raised: "w" member id(8) type(1). Its record has
// no body (EncodeEmptyRecord in mvcc.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"
#include "common/types.h"

namespace raftkv::store {

// Returns the key of an alarm. `type` is etcdserverpb.AlarmType.
std::string AlarmKey(NodeId member, uint8_t type);
Status DecodeAlarmKey(std::string_view key, NodeId* member, uint8_t* type);

}  // namespace raftkv::store
