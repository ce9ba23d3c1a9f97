// Holds what the table of calls (call_table.cc) declares about one call.
#pragma once

#include <string_view>
#include <vector>

#include "server/admission/call_class.h"

namespace raftkv::server {

struct RequestRules;

// A row combines these with |.
enum CallTrait : unsigned {
  kWhileStuck = 1,  // a stuck member serves every such call
  kRelayed = 2,     // other members may make it for a user, at the peer port
  // The member catches up with the cluster before it checks the call, because no command is checked
  // when it is applied.
  kLatestRights = 4,
  // Operators need the call most while a member catches up, so it is checked against whatever rights the
  // member knows.
  kKnownRights = 8,
  kBeforeReplay = 16,  // it must be able to show why a starting member takes long to replay its log
  kSerializable = 32,  // a query that is answered without asking the cluster
};

struct CallSpec {
  bool Has(CallTrait trait) const { return (traits & trait) != 0; }

  std::string_view path;  // as gRPC names it: "/etcdserverpb.KV/Put"; a literal
  CallClass kind = CallClass::kInspect;
  std::vector<std::string_view> gateway_paths = {};  // after /v3/: "kv/put"
  unsigned traits = 0;
  const RequestRules* rules = nullptr;  // who may make the call; null if the gate does not see it
};

}  // namespace raftkv::server
