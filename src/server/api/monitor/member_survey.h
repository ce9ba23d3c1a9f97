// Asks all other members the same question at once, in the name of a user.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include <google/protobuf/message.h>

#include "rpc.pb.h"
#include "server/net/dialer.h"

namespace raftkv::server {

// Thread-safe. Its functions block for up to a second.
struct MemberSurvey {
  const Dialer& dialer;
  std::string token;
  uint64_t self = 0;
  std::vector<etcdserverpb::Member> members;  // including this one

  // Calls `ask` with the index of each other member, each on a thread of its own.
  void ForOthers(const std::function<void(size_t)>& ask) const;

  // Returns why there is no answer, or "". `answerer` returns the id in the response's header.
  std::string Ask(size_t index, const char* method, const google::protobuf::Message& request,
                  google::protobuf::Message* response,
                  const std::function<uint64_t()>& answerer) const;
};

}  // namespace raftkv::server
