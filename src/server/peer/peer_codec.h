// Converts the Raft core's messages to frames between peers, and back.
#pragma once

#include <string>
#include <vector>

#include "common/encoded_message.h"
#include "common/status.h"
#include "raft.pb.h"
#include "raft/message.h"

namespace raftkv::server {

// Adds a message to an encoded FrameBatch. Sender and receiver are not in it, because the stream's
// metadata has them.
void EncodeMessage(const raft::Message& message, EncodedMessage* batch);
// Adds a frame with commands that the leader is to propose. Large commands are not copied.
// `bound_to` is as in ReplicaIo::Forward.
void EncodeForward(std::vector<std::string> commands, EncodedMessage* batch, Term bound_to);
// Adds a frame that holds no Raft message.
void EncodeFrame(const peer::v1::Frame& frame, EncodedMessage* batch);

// Decodes a frame, and moves the payloads out of it. Returns kInvalidArgument if it holds no Raft
// message or an impossible one. Unknown entry kinds and entries with term 0 are refused here, so
// that the core need not handle them.
StatusOr<raft::Message> DecodeMessage(NodeId from, NodeId to, peer::v1::Frame* frame);

}  // namespace raftkv::server
