// Helps the subcommands to bind a request to a stub's method, and to report how a call ended.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "rpc.grpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Returns a function that calls `method` once with `request` and writes the answer to `response`.
// Both must outlive the function.
template <typename Service, typename Request, typename Response>
Client::Rpc Bind(grpc::Status (Service::Stub::*method)(grpc::ClientContext*, const Request&,
                                                       Response*),
                 const Request& request, Response* response) {
  return [method, &request, response](const std::shared_ptr<grpc::Channel>& channel,
                                      grpc::ClientContext* context) {
    typename Service::Stub stub(channel);
    // Discards what an earlier attempt left behind when it failed half-way.
    response->Clear();
    return (stub.*method)(context, request, response);
  };
}

// Prints "raftkvctl: COMMAND: MESSAGE" as an error, and returns `code`.
int Fail(const Output& output, const char* command, const std::string& message,
         int code = kExitFailed);

// Returns the exit code for a call's result. If the call did not succeed, prints why.
int Report(const CallResult& result, const char* command, const Output& output);

// Asks one endpoint for its status, once.
CallResult AskStatus(Client* client, const std::string& endpoint,
                     etcdserverpb::StatusResponse* response);

// Asks for the member list as the leader knows it now.
CallResult ListMembers(Client* client, etcdserverpb::MemberListResponse* response);

// Returns the client's endpoints or, with `cluster`, those that the members advertise. After an
// error, prints it and returns none.
std::vector<std::string> ChooseEndpoints(Client* client, const Output& output, bool cluster,
                                         const char* command);

}  // namespace raftkv::tools::ctl
