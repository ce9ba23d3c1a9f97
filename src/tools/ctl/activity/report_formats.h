// Formats the answers of the Activity service.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "activity.pb.h"

namespace raftkv::tools::ctl {

// Unlike protobuf's own JSON, this keeps numbers as numbers, as etcdctl does. Bytes are in base64,
// and readable in a second field whose name ends with _text.
nlohmann::ordered_json MessageJson(const google::protobuf::Message& message);

// Returns one value as MessageJson has it. `index` is -1 for a field that is not repeated.
nlohmann::ordered_json FieldJson(const google::protobuf::Message& message,
                                 const google::protobuf::FieldDescriptor* field, int index = -1);

// Returns a text such as "alice@10.0.0.7:41234".
std::string ClientText(const raftkvpb::ClientName& client);

// Returns three lines, without a final newline.
std::string SlowRequestText(const std::string& member, const raftkvpb::SlowRequest& slow);

}  // namespace raftkv::tools::ctl
