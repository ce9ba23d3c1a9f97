// Writes responses whose keys or events are encoded apart as JSON, without holding all of it.
#pragma once

#include <google/protobuf/message.h>

#include <vector>

#include "common/encoded_message.h"
#include "server/http/long_text.h"

namespace raftkv::server {

// Returns the JSON of a response. `lists` are those of store::EncodedKeys. Changes `rest`,
// which has the other fields.
LongText ResponseAsJson(google::protobuf::Message* rest, std::vector<EncodedMessage> lists);

// Returns a stream's line for a WatchResponse whose head has all fields but the events.
LongText EventsAsJsonLine(EncodedMessage message);

}  // namespace raftkv::server
