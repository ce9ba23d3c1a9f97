// Reads the requests of the JSON gateway.
#pragma once

#include <google/protobuf/message.h>

#include <string>

#include "common/status.h"
#include "server/admission/call_memory.h"

namespace raftkv::server {

// Reads one JSON object into `request`. Returns kInvalidArgument, with the name of the field, for a
// value that the field can't have. Unknown fields are skipped as in etcd, because clients send some;
// but a name that differs from a field's only in case or underscores means that field.
// The request counts in `memory`, which may refuse it with "too many requests".
Status ParseJsonRequest(const std::string& text, google::protobuf::Message* request,
                        CallMemory* memory);

}  // namespace raftkv::server
