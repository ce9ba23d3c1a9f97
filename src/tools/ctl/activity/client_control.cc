#include "tools/ctl/activity/client_control.h"

#include <fmt/core.h>

#include <functional>
#include <vector>

#include "activity.grpc.pb.h"
#include "common/cli/cli11.h"
#include "common/formats/quantities.h"
#include "common/formats/terminal.h"
#include "common/net/canonical_host.h"
#include "common/utf8.h"
#include "rules.grpc.pb.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/call.h"
#include "tools/support/columns.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using raftkvpb::ClientLimit;

constexpr char kLoginFirst[] = "to log in, put --user before the command";

const char* ClientKindName(ClientLimit::Kind kind) {
  if (kind == ClientLimit::USER) return "user";
  return kind == ClientLimit::CERTIFICATE ? "certificate" : "address";
}

// Returns 0 for a flag that was not given.
StatusOr<uint64_t> ReadRate(const char* flag, const std::optional<std::string>& text,
                            const char* example) {
  if (!text) return uint64_t{0};
  std::string_view amount = *text;
  if (amount.ends_with("/s")) amount.remove_suffix(2);
  const std::optional<uint64_t> rate = ParseSize(amount);
  if (rate.value_or(0) > 0) return *rate;
  return InvalidArgument(
      fmt::format("{}: '{}' is no whole number from 1 up, such as {}. For no limit, leave it out",
                  flag, EscapeControls(*text), example));
}

int ReportControl(const CallResult& result, const char* command, const Output& output) {
  if (result.verdict == Verdict::kDone) return kExitOk;
  if (result.code == grpc::StatusCode::UNIMPLEMENTED)
    return Fail(output, command, result.endpoint + " is etcd, which can't do that");
  if (result.code == grpc::StatusCode::PERMISSION_DENIED)
    return Fail(output, command, result.error + "; this needs the role root");
  return Report(result, command, output);
}

int ChangeLimit(const Subcommands::Context& context, const ClientLimit& limit, bool removes) {
  raftkvpb::RuleChange change;
  *change.mutable_rule()->mutable_client_limit() = limit;
  change.set_remove(removes);
  raftkvpb::RuleChangeResponse response;
  const CallResult result = context.client->Write(
      Bind<raftkvpb::Rules>(&raftkvpb::Rules::Stub::Change, change, &response));
  const int code = ReportControl(result, removes ? "limit remove" : "limit set", context.output);
  if (code != kExitOk) return code;
  const std::string client =
      fmt::format("the {} {}", ClientKindName(limit.kind()), EscapeControls(limit.name()));
  if (context.json) {
    *context.output.out << MessageJson(change).dump() << "\n";
  } else if (removes) {
    *context.output.out << "removed the limit on " << client << "\n";
  } else {
    *context.output.out << client << " is limited to " << RatesText(limit) << " at each member\n";
  }
  return kExitOk;
}

int ListLimits(const Subcommands::Context& context) {
  const raftkvpb::LimitsRequest request;
  raftkvpb::LimitsResponse response;
  const CallResult result = context.client->Read(
      Bind<raftkvpb::Activity>(&raftkvpb::Activity::Stub::Limits, request, &response));
  if (const int code = ReportControl(result, "limit list", context.output); code != kExitOk)
    return code;
  std::vector<std::vector<std::string>> rows = {{"KIND", "NAME", "REQUESTS/S", "BYTES/S"}};
  for (const ClientLimit& limit : response.limits()) {
    const uint64_t requests = limit.requests_per_second();
    const uint64_t bytes = limit.bytes_per_second();
    rows.push_back({ClientKindName(limit.kind()), limit.name(),
                    requests == 0 ? "-" : std::to_string(requests),
                    bytes == 0 ? "-" : HumanBytes(bytes)});
  }
  if (context.json) {
    const nlohmann::ordered_json limits = {{"limits", MessageJson(response)["limits"]}};
    *context.output.out << limits.dump() << "\n";
  } else {
    *context.output.out << (rows.size() == 1 ? "no limits\n" : EscapedTable(rows));
  }
  return kExitOk;
}

std::string DisconnectText(const raftkvpb::DisconnectResponse& response,
                           const ClientLimit& client) {
  std::string text;
  uint64_t total = 0;
  for (const raftkvpb::ClosedConnections& closed : response.closed()) {
    text += fmt::format("{}: closed {} connection{}\n", EscapeControls(closed.member()),
                        closed.connections(), closed.connections() == 1 ? "" : "s");
    total += closed.connections();
  }
  if (total == 0) return text + "'raftkvctl clients' shows who is connected.\n";
  return text + fmt::format(
                    "Clients usually reconnect. To slow this one down, use 'raftkvctl limit set "
                    "--{} {} --requests N'.\n",
                    ClientKindName(client.kind()), EscapeControls(client.name()));
}

}  // namespace

std::string RatesText(const ClientLimit& limit) {
  std::string text;
  if (limit.requests_per_second() > 0)
    text = fmt::format("{} requests/s", limit.requests_per_second());
  if (limit.bytes_per_second() > 0)
    text += (text.empty() ? "" : " and ") + HumanBytes(limit.bytes_per_second()) + "/s";
  return text;
}

ClientControl::ClientControl(Subcommands* commands, CLI::App* app) {
  constexpr CommandTraits kTraits{.topic = HelpTopic::kDiagnostics, .order = 1};
  AddClientFlags(commands->Add(
      app, "disconnect", kTraits,
      "Close a client's connections at all members. Clients usually reconnect; see 'limit'",
      "raftkvctl disconnect --address 10.0.0.7",
      std::bind_front(&ClientControl::Disconnect, this)));

  constexpr char kExample[] = "raftkvctl limit set --user batch --requests 100 --bytes 1MB";
  CLI::App* const limit =
      AddGroup(app, "limit", kTraits, "Limit a client's rate of requests and bytes", kExample);
  CLI::App* const set = commands->Add(
      limit, "set", "Set or replace a client's rate limit, which each member enforces separately",
      kExample, std::bind_front(&ClientControl::SetLimit, this));
  AddClientFlags(set);
  set->add_option("--requests", requests_, "Requests per second (default: no limit)");
  set->add_option("--bytes", bytes_,
                  "Bytes of requests and responses per second, such as 10MB (default: no limit)");
  commands->Add(limit, "list", {.only_reads = true}, "List the limits", "raftkvctl limit list",
                ListLimits);
  AddClientFlags(commands->Add(limit, "remove", "Remove a client's limit",
                               "raftkvctl limit remove --user batch",
                               std::bind_front(&ClientControl::RemoveLimit, this)));
}

void ClientControl::AddClientFlags(CLI::App* command) {
  command->add_option("--user", user_, std::string("The client's user; ") + kLoginFirst);
  command->add_option("--certificate", certificate_, "The common name in the client's certificate");
  command->add_option("--address", address_, "The client's IP address");
}

StatusOr<ClientLimit> ClientControl::ReadClient() const {
  const int given = (user_ ? 1 : 0) + (certificate_ ? 1 : 0) + (address_ ? 1 : 0);
  // The message must not repeat what may be a password.
  if (user_ && (given > 1 || user_->contains(':'))) {
    return InvalidArgument(
        std::string("here --user names the client, in place of --certificate or --address; ") +
        kLoginFirst);
  }
  if (given != 1)
    return InvalidArgument("name the client with one of --user, --certificate and --address");
  ClientLimit client;
  if (address_) {
    client.set_kind(ClientLimit::ADDRESS);
    const std::optional<std::string> host = CanonicalHost(*address_);
    if (!host) {
      return InvalidArgument("--address: '" + EscapeControls(*address_) +
                             "' is no IP address; give one without a port, such as 10.0.0.7. "
                             "'raftkvctl clients' lists them");
    }
    client.set_name(*host);
    return client;
  }
  const std::string& name = user_ ? *user_ : *certificate_;
  if (name.empty() || AsProtoText(name) != name)
    return InvalidArgument("the client's name is empty, or is not UTF-8");
  client.set_kind(user_ ? ClientLimit::USER : ClientLimit::CERTIFICATE);
  client.set_name(name);
  return client;
}

int ClientControl::Disconnect(const Context& context) const {
  const StatusOr<ClientLimit> client = ReadClient();
  if (!client.ok()) return UsageError(context.output, client.status().message());
  raftkvpb::DisconnectRequest request;
  request.set_kind(client->kind());
  request.set_name(client->name());
  raftkvpb::DisconnectResponse response;
  const CallResult result = context.client->Change(
      Bind<raftkvpb::Activity>(&raftkvpb::Activity::Stub::Disconnect, request, &response));
  if (const int code = ReportControl(result, "disconnect", context.output); code != kExitOk)
    return code;
  if (context.json) {
    nlohmann::ordered_json json = MessageJson(response);
    json.erase("header");
    *context.output.out << json.dump() << "\n";
  } else {
    *context.output.out << DisconnectText(response, *client);
  }
  context.output.out->flush();
  for (const raftkvpb::MissingMember& missing : response.missing()) {
    Fail(context.output, "disconnect",
         "the client may still be connected to " + missing.member() + ": " + missing.error());
  }
  return response.missing().empty() ? kExitOk : kExitFailed;
}

int ClientControl::SetLimit(const Context& context) const {
  const auto read = [this]() -> StatusOr<ClientLimit> {
    RAFTKV_ASSIGN_OR_RETURN(ClientLimit limit, ReadClient());
    if (!requests_ && !bytes_) return InvalidArgument("give --requests, --bytes or both");
    RAFTKV_ASSIGN_OR_RETURN(const uint64_t requests, ReadRate("--requests", requests_, "100"));
    RAFTKV_ASSIGN_OR_RETURN(const uint64_t bytes, ReadRate("--bytes", bytes_, "10MB"));
    limit.set_requests_per_second(requests);
    limit.set_bytes_per_second(bytes);
    return limit;
  };
  const StatusOr<ClientLimit> wanted = read();
  if (!wanted.ok()) return UsageError(context.output, wanted.status().message());
  return ChangeLimit(context, *wanted, /*removes=*/false);
}

int ClientControl::RemoveLimit(const Context& context) const {
  const StatusOr<ClientLimit> client = ReadClient();
  if (!client.ok()) return UsageError(context.output, client.status().message());
  return ChangeLimit(context, *client, /*removes=*/true);
}

}  // namespace raftkv::tools::ctl
