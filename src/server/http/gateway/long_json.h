// Writes responses whose keys or events are encoded apart as JSON, without holding all of it.
#pragma once

#include <google/protobuf/message.h>

#include <vector>

#include "common/encoded_message.h"
#include "server/api/response.h"
#include "server/http/long_text.h"
#include "server/http/piece_queue.h"

namespace raftkv::server {

// Takes a response, and returns what makes its HTTP answer. Making JSON may take long, and the thread that
// finishes a call may be Raft's, or have a scan's turn.
PieceQueue::Make AnswerLater(AnyResponse* response);

// Returns a stream's line for a WatchResponse whose head has all fields but the events.
LongText EventsAsJsonLine(EncodedMessage message);

}  // namespace raftkv::server
