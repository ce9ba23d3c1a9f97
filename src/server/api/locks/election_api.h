// Serves etcd's Election service.
#pragma once

#include "election.pb.h"
#include "server/api/locks/waiting_call.h"
#include "server/api/request_context.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class ElectionApi {
 public:
  // Keeps `parts`, which must outlive this object and its calls.
  explicit ElectionApi(const QueueParts* parts) : parts_(parts) {}

  void Campaign(StreamCall* call);
  void Proclaim(v3electionpb::ProclaimRequest request, const RequestContext& context,
                Done<v3electionpb::ProclaimResponse> done);
  void Leader(v3electionpb::LeaderRequest request, const RequestContext& context,
              Done<v3electionpb::LeaderResponse> done);
  // Sends the leader's key and value when the call comes and whenever they have changed. If several
  // changes come in quick succession, it may send only the last.
  void Observe(StreamCall* call);
  void Resign(v3electionpb::ResignRequest request, const RequestContext& context,
              Done<v3electionpb::ResignResponse> done);

 private:
  const QueueParts* const parts_;
};

}  // namespace raftkv::server
