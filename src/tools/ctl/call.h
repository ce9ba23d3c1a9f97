// Helps the subcommands to bind a request to a stub's method, and to report how a call ended.
#pragma once

#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "rpc.grpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

template <typename Service, typename Request, typename Response>
using Method = grpc::Status (Service::Stub::*)(grpc::ClientContext*, const Request&, Response*);

// Returns a function that calls `method` once with `request` and writes the answer to `response`.
// Both must outlive the function.
template <typename Service, typename Request, typename Response>
Client::Rpc Bind(Method<Service, Request, Response> method, const Request& request,
                 Response* response) {
  return [method, &request, response](const std::shared_ptr<grpc::Channel>& channel,
                                      grpc::ClientContext* context) {
    typename Service::Stub stub(channel);
    // Discards what an earlier attempt left behind when it failed half-way.
    response->Clear();
    return (stub.*method)(context, request, response);
  };
}

// Returns kOutcomeUnknown for a write that may have been applied, and kUnavailable for a call that
// has failed.
Status CallStatus(const CallResult& result);

// Make a call with Client::Read or Client::Write, and return its response or its CallStatus.
template <typename Service, typename Request, typename Response>
StatusOr<Response> CallRead(Client* client, Method<Service, Request, Response> method,
                            const Request& request) {
  Response response;
  RAFTKV_RETURN_IF_ERROR(CallStatus(client->Read(Bind<Service>(method, request, &response))));
  return response;
}
template <typename Service, typename Request, typename Response>
StatusOr<Response> CallWrite(Client* client, Method<Service, Request, Response> method,
                             const Request& request) {
  Response response;
  RAFTKV_RETURN_IF_ERROR(CallStatus(client->Write(Bind<Service>(method, request, &response))));
  return response;
}

// Prints "raftkvctl: COMMAND: MESSAGE" as an error, and returns `code`.
int Fail(const Output& output, const char* command, const std::string& message,
         int code = kExitFailed);

// Prints the result of a command for which Printer has no function, in the format that was asked for.
void PrintResult(const Output& output, const nlohmann::ordered_json& json,
                 const std::string& text = "");

// Returns the exit code for a call's result. If the call did not succeed, prints why.
int Report(const CallResult& result, const char* command, const Output& output);
int Report(const Status& status, const char* command, const Output& output);

// Prints what the printer's `format` makes of the response and `more`, or why there is no response.
// Returns the exit code.
template <typename Response, typename Format, typename... More>
int PrintResponse(const Output& output, const char* command, const StatusOr<Response>& response,
                  Format format, const More&... more) {
  if (response.ok()) *output.out << (output.printer->*format)(*response, more...);
  return Report(response.status(), command, output);
}

// Asks one endpoint for its status, once.
CallResult AskStatus(Client* client, const std::string& endpoint,
                     etcdserverpb::StatusResponse* response);

// Asks for the member list as the leader knows it now. In the response, `islearner` is set for every
// member without a vote. The server leaves it unset for standbys, so that etcd's clients keep using them.
CallResult ListMembers(Client* client, etcdserverpb::MemberListResponse* response);

// Returns the client's endpoints or, with `cluster`, those that the members advertise. After an
// error, prints it and returns none.
std::vector<std::string> ChooseEndpoints(Client* client, const Output& output, bool cluster,
                                         const char* command);

}  // namespace raftkv::tools::ctl
