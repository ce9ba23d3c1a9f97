#include "server/api/monitor/member_survey.h"

#include <fmt/core.h>

#include <chrono>
#include <optional>
#include <thread>

#include "common/errors/reason.h"
#include "common/formats/terminal.h"

namespace raftkv::server {

void MemberSurvey::ForOthers(const std::function<void(size_t)>& ask) const {
  std::vector<std::jthread> questions;
  for (size_t index = 0; index < members.size(); ++index) {
    if (members[index].id() != self) questions.emplace_back(ask, index);
  }
}

std::string MemberSurvey::Ask(size_t index, const char* method,
                              const google::protobuf::Message& request,
                              google::protobuf::Message* response,
                              const std::function<uint64_t()>& answerer) const {
  // A stopping node waits for this, and has less than two seconds.
  constexpr std::chrono::milliseconds kTimeout{1000};
  if (members[index].clienturls().empty()) return "it has never started";
  const std::optional<Url> known = client.peer_url_of(NodeId(members[index].id()));
  const std::string url = known ? known->ToString() : "its peer URL";
  const Status status = client.Ask(
      members[index], {method, request, response, kTimeout, token_for, /*is_repeatable=*/true});
  if (!status.ok()) {
    // gRPC's errors are long chains that end with the cause.
    const std::string chain = ": " + status.message();
    const bool is_of_grpc = status.code() == Code::kOutcomeUnknown;
    return "no report from " + url + chain.substr(is_of_grpc ? chain.rfind(": ") : 0) +
           (status.code() == Code::kUnimplemented ? "; its version is too old for this" : "");
  }
  if (answerer() != members[index].id())
    return "another member answers at " + url + "; check the peer URLs";
  return "";
}

raftkvpb::MissingMember MemberSurvey::Missing(size_t index, const std::string& error) const {
  const etcdserverpb::Member& member = members[index];
  raftkvpb::MissingMember missing;
  missing.set_member(member.name().empty() ? fmt::format("{:x}", member.id())
                                           : EscapeControls(member.name()));
  missing.set_error(EscapeControls(error));
  return missing;
}

}  // namespace raftkv::server
