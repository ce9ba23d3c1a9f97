// Asks all other members the same question at once, in the name of a user.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include <google/protobuf/message.h>

#include "activity.pb.h"
#include "rpc.pb.h"
#include "server/net/member_client.h"

namespace raftkv::server {

// Thread-safe. Its functions block for up to a second.
struct MemberSurvey {
  const MemberClient& client;
  decltype(MemberCall::token_for) token_for;
  uint64_t self = 0;
  std::vector<etcdserverpb::Member> members;  // including this one

  // Calls `ask` with the index of each other member, each on a thread of its own.
  void ForOthers(const std::function<void(size_t)>& ask) const;

  // Returns why there is no answer, or "". `answerer` returns the id in the response's header.
  std::string Ask(size_t index, const char* method, const google::protobuf::Message& request,
                  google::protobuf::Message* response,
                  const std::function<uint64_t()>& answerer) const;

  // Asks all others, and returns a response for each member. This member's is empty. That of one
  // that has not responded has only an entry in its list `missing`.
  template <typename Response>
  std::vector<Response> Collect(const char* method,
                                const google::protobuf::Message& request) const {
    std::vector<Response> parts(members.size());
    ForOthers([&](size_t index) {
      Response& part = parts[index];
      const std::string error =
          Ask(index, method, request, &part, [&part] { return part.header().member_id(); });
      if (error.empty()) return;
      part.Clear();
      *part.add_missing() = Missing(index, error);
    });
    return parts;
  }
  raftkvpb::MissingMember Missing(size_t index, const std::string& error) const;
};

}  // namespace raftkv::server
