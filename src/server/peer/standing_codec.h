// Translates between what nodes tell each other on a bad day (start/facts.h) and the messages for it.
#pragma once

#include <string>

#include "raft.pb.h"
#include "start/facts.h"

namespace raftkv::server {

peer::v1::StandingResponse EncodeStanding(const start::Standing& standing, int64_t wall_ms);
start::Standing DecodeStanding(const peer::v1::StandingResponse& message);

// These also take a node that waits, and what its Desk tells.
peer::v1::StandingResponse EncodeAnswer(const start::Peer& answer, int64_t wall_ms);
void DecodeAnswer(const peer::v1::StandingResponse& message, start::Peer* peer);

void SetHistory(uint64_t cluster, const std::string& encoded, start::Standing* standing);
// Makes two spellings of one URL equal.
start::Urls CanonicalUrls(const google::protobuf::RepeatedPtrField<std::string>& texts);

}  // namespace raftkv::server
