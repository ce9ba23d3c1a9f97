// raftkvctl: client and operator's tool. Also works against etcd, except for what is raftkv's own.
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/cli/cli11.h"
#include "common/cli/parse.h"
#include "common/formats/terminal.h"
#include "common/standard_streams.h"
#include "tls/resolver.h"
#include "tools/client/client.h"
#include "tools/client/grpc_log.h"
#include "tools/client/password.h"
#include "tools/client/tls_flags.h"
#include "tools/ctl/call.h"
#include "tools/ctl/commands.h"
#include "tools/ctl/members/member_choice.h"
#include "tools/ctl/printer.h"
#include "tools/ctl/requests.h"
#include "tools/ctl/subcommands.h"
#include "tools/ctl/txn_parser.h"
#include "tools/ctl/undo/moments.h"
#include "tools/support/decode_flags.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl {
namespace {

struct Flags {
  std::string endpoints = "127.0.0.1:2379";
  TlsFlags tls;
  LoginFlags login;
  std::string write_out = "simple";
  ClientOptions timeouts;
  bool hex = false;
  bool hex_input = false;
  bool cluster = false;
  DecodeFlags decode;
  PutFlags put;
  GetFlags get;
  DelFlags del;
  std::string compact_revision;
  std::optional<cli::GivenPoint> compact_at;
  bool compact_physical = false;
  std::string move_leader_to;
};

void AddGlobalOptions(CLI::App* app, Flags* flags) {
  app->add_option("--endpoints", flags->endpoints,
                  "Nodes to ask, host:port or https://host:port, separated by commas")
      ->envname("RAFTKVCTL_ENDPOINTS")
      ->capture_default_str();
  AddTlsOptions(app, &flags->tls);
  AddLoginOptions(app, &flags->login);
  app->add_option("-w,--write-out", flags->write_out, "simple, json or table")
      ->capture_default_str();
  AddDurationOption(
      app, "--command-timeout", &flags->timeouts.command_timeout,
      "Timeout for the whole command, including retries; for get, the timeout for each "
      "page of a range")
      ->default_str("5s");
  AddDurationOption(app, "--dial-timeout", &flags->timeouts.dial_timeout,
                    "Timeout for connecting to one endpoint")
      ->default_str("2s");
  app->add_flag("--hex", flags->hex, "Print keys and values as \\xNN (simple output)");
  app->add_flag("--hex-input", flags->hex_input,
                "Keys and values on the command line (and in txn) are hexadecimal");
  flags->decode.AddTo(app)->excludes("--hex");
  app->set_version_flag("--version", "raftkvctl " RAFTKV_VERSION);
  app->footer(
      "Exit codes: 0 done; 1 failed, nothing was changed; 2 wrong usage, nothing was sent;\n"
      "3 the outcome of a write is unknown: it may have been applied, or may still be.\n\n"
      "A write is retried until a response arrives or the timeout expires. A session ensures that\n"
      "it is applied only once. Put -- before an argument that starts with a dash.");
}

using Context = Subcommands::Context;

std::string ReadStandardInput() {
  return {std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>()};
}

// Calls `run` with the request, or prints what is wrong with it.
template <typename Request>
int WithRequest(const Context& c, const StatusOr<Request>& request,
                int (*run)(Client*, const Output&, const Request&)) {
  if (!request.ok()) return UsageError(c.output, request.status().message());
  return run(c.client, c.output, *request);
}

int Get(const Context& c, const Flags& flags) {
  const auto run = flags.get.stream && flags.write_out != "table" ? RunStreamedGet : RunGet;
  GetFlags timeless = flags.get;
  timeless.at.reset();
  StatusOr<etcdserverpb::RangeRequest> request = ToRange(timeless, c.words);
  if (!flags.get.at || !request.ok()) return WithRequest(c, request, run);
  if (const Status whole = CheckAtIsWhole(flags.get.at->text, flags.get.keys); !whole.ok()) {
    return UsageError(c.output, "get: " + whole.message());
  }
  return WithRevisionAt(c.client, c.output, "get", *flags.get.at, [&](int64_t revision) {
    request->set_revision(revision);
    return run(c.client, c.output, *request);
  });
}

int Compact(const Context& c, const Flags& flags) {
  const auto run = [&](int64_t revision) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(flags.compact_physical);
    return RunCompact(c.client, c.output, request);
  };
  if (flags.compact_at)
    return WithRevisionAt(c.client, c.output, "compact", *flags.compact_at, run);
  if (flags.compact_revision == "now") {
    // Any read tells the newest revision. That needs no clock, and works with etcd too. No rate limit
    // holds up this one, which is the health check.
    etcdserverpb::RangeRequest request;
    request.set_key("health");
    const auto response =
        CallRead<etcdserverpb::KV>(c.client, &etcdserverpb::KV::Stub::Range, request);
    return response.ok() ? run(response->header().revision())
                         : Report(response.status(), "compact", c.output);
  }
  int64_t revision = 0;
  if (!CLI::detail::lexical_cast(flags.compact_revision, revision)) {
    return UsageError(c.output, "compact: give a revision, 'now', or --at TIME");
  }
  return run(revision);
}

void AddKeyCommands(CLI::App* app, Flags* flags, Subcommands* commands) {
  CLI::App* put =
      commands->Add(app, "put", {.topic = HelpTopic::kKeys}, "Set a key",
                    "raftkvctl put greeting hello", [flags](const Context& c) {
                      return WithRequest(c, ToPut(flags->put, c.words, ReadStandardInput), RunPut);
                    });
  AddPutArguments(put, &flags->put);
  CLI::App* get =
      commands->Add(app, "get", {.topic = HelpTopic::kKeys, .only_reads = true},
                    "Read a key, a range or a prefix", "raftkvctl get --prefix config/ --limit 10",
                    [flags](const Context& c) { return Get(c, *flags); });
  AddGetArguments(get, &flags->get);
  CLI::App* del = commands->Add(
      app, "del", {.topic = HelpTopic::kKeys}, "Delete a key, a range or a prefix",
      "raftkvctl del --prefix config/ --prev-kv",
      [flags](const Context& c) { return WithRequest(c, ToDelete(flags->del, c.words), RunDel); });
  AddDelArguments(del, &flags->del);
  commands->Add(
      app, "txn", {.topic = HelpTopic::kKeys},
      "Run a transaction. Reads from standard input the comparisons, a blank line, the operations "
      "to run if all comparisons hold, a blank line, and the operations to run otherwise",
      "printf 'value(\"k\") = \"old\"\\n\\nput k new\\n\\nget k\\n' | raftkvctl txn",
      [](const Context& c) { return WithRequest(c, ParseTxn(std::cin, c.words), RunTxn); });
}

void AddClusterCommands(CLI::App* app, Flags* flags, Subcommands* commands) {
  const auto run_status = [flags](const Context& c) {
    return RunStatus(c.client, c.output, flags->cluster);
  };
  const auto run_health = [flags](const Context& c) {
    return RunHealth(c.client, c.output, flags->cluster);
  };
  CLI::App* status = commands->Add(app, "status", {.topic = HelpTopic::kHealth, .only_reads = true},
                                   "Show the status of each endpoint",
                                   "raftkvctl status --cluster -w table", run_status);
  CLI::App* health =
      commands->Add(app, "health", {.topic = HelpTopic::kHealth, .only_reads = true},
                    "Check whether each endpoint serves linearizable reads",
                    "raftkvctl health --endpoints 127.0.0.1:2379,127.0.0.1:22379", run_health);
  CLI::App* endpoint = AddGroup(app, "endpoint", {.topic = HelpTopic::kHealth},
                                "Run 'status' or 'health' under the names that etcdctl uses",
                                "raftkvctl endpoint status -w json");
  CLI::App* endpoint_status =
      commands->Add(endpoint, "status", {.only_reads = true},
                    "Show the status of each endpoint, like 'raftkvctl status'",
                    "raftkvctl endpoint status --cluster", run_status);
  CLI::App* endpoint_health =
      commands->Add(endpoint, "health", {.only_reads = true},
                    "Check the health of each endpoint, like 'raftkvctl health'",
                    "raftkvctl endpoint health --cluster", run_health);
  for (CLI::App* command : {status, health, endpoint_status, endpoint_health}) {
    command->add_flag("--cluster", flags->cluster, "Every member, not only --endpoints");
  }
  CLI::App* move_leader = commands->Add(
      app, "move-leader", {.topic = HelpTopic::kMembers}, "Hand leadership to another member",
      "raftkvctl move-leader n2", [flags](const Context& c) {
        return WithMember(c.client, c.output, "move-leader", flags->move_leader_to,
                          std::bind_front(RunMoveLeader, c.client, c.output));
      });
  move_leader->add_option("member", flags->move_leader_to, kMemberArgumentHelp)->required();
  CLI::App* compact = commands->Add(app, "compact", {.topic = HelpTopic::kHistory, .order = 1},
                                    "Discard the key history before a revision or a time",
                                    "raftkvctl compact 1000\n  raftkvctl compact --at '1h ago'",
                                    [flags](const Context& c) { return Compact(c, *flags); });
  compact->alias("compaction");
  CLI::Option* revision =
      compact->add_option("revision", flags->compact_revision,
                          "The oldest revision that stays readable; 'now' means the current one");
  cli::AddAtOption(compact, &flags->compact_at, "Keep the key history since this point")
      ->excludes(revision);
  compact->add_flag("--physical", flags->compact_physical,
                    "Wait until the old versions have been removed");
}

StatusOr<ClientOptions> ToClientOptions(const Flags& flags) {
  ClientOptions options = flags.timeouts;
  RAFTKV_RETURN_IF_ERROR(SetEndpoints(flags.endpoints, flags.tls, &options));
  RAFTKV_ASSIGN_OR_RETURN(options.login, MakeLogin(flags.login));
  options.explain_problems = true;
  return options;
}

// Returns the number of words behind the first --.
size_t WordsAfterDashes(int argc, char** argv) {
  char** const end = argv + argc;
  char** const dashes =
      std::find_if(argv, end, [](const char* word) { return std::string_view(word) == "--"; });
  return dashes == end ? 0 : static_cast<size_t>(end - dashes - 1);
}

std::vector<cli::Topic> Topics(const CLI::App& app) {
  std::vector<cli::Topic> topics = SubcommandTopics(app);
  topics.push_back(
      {"Connection",
       {"--endpoints", "--command-timeout", "--dial-timeout", "--user", "--password"}});
  topics.push_back({"TLS", {"--cacert", "--cert", "--key", "--insecure-*"}});
  topics.push_back(
      {"Input and output",
       {"--write-out", "--hex*", "--decode", "--show-secrets", "--descriptor-set", "--message"}});
  return topics;
}

int PrintVersion(const Flags& flags) {
  std::cout << (flags.write_out == "json" ? R"({"version":")" RAFTKV_VERSION R"("})"
                                          : "raftkvctl " RAFTKV_VERSION)
            << std::endl;
  return std::cout ? kExitOk : kExitFailed;
}

int RunGiven(const std::vector<std::unique_ptr<Subcommands>>& groups, const Context& context) {
  std::optional<int> code;
  for (const auto& group : groups) {
    if (!code) code = group->Run(context);
  }
  return code.value();  // parsing fails unless there is a subcommand
}

int Main(int argc, char** argv) {
  SilenceGrpc();
  Flags flags;
  CLI::App app("raftkvctl: read, change and inspect a raftkv cluster", "raftkvctl");
  app.fallthrough();  // the options below may also stand behind the command
  // Otherwise CLI11 2.7 refuses the argument `key` beside --key, since a config file would mix them up.
  app.option_defaults()->configurable(false);
  AddGlobalOptions(&app, &flags);
  std::vector<std::unique_ptr<Subcommands>> groups;
  Subcommands* const basic = groups.emplace_back(std::make_unique<Subcommands>()).get();
  AddKeyCommands(&app, &flags, basic);
  AddClusterCommands(&app, &flags, basic);
  for (const auto add :
       {AddUndoCommand, AddCoordinationCommands, AddAdminCommands, AddSiteCommands,
        AddRecoverCommands, AddUpgradeCommands, AddCertsCommands, AddAuthCommands, AddQuotaCommands,
        AddMonitorCommands, AddActivityCommands, AddMigrateCommand}) {
    groups.push_back(add(&app));
  }
  basic->Add(&app, "version", {.only_reads = true}, "Print the version of this program",
             "raftkvctl version", [&flags](const Context&) { return PrintVersion(flags); });
  app.require_subcommand(1);
  if (const auto code = cli::Parse(&app, argc, argv, Topics(app))) {
    // CLI11 has a number for every kind of mistake; scripts need only one.
    return *code == 0 ? kExitOk : kExitUsage;
  }
  const size_t after_dashes = WordsAfterDashes(argc, argv);
  if (flags.login.has_password() || std::ranges::any_of(groups, &Subcommands::has_password))
    HideArguments(argc, argv);
  const WordEncoding words = flags.hex_input ? WordEncoding::kHex : WordEncoding::kBytes;
  const bool is_json = flags.write_out == "json";
  const Output no_printer{nullptr, &std::cout, &std::cerr, is_json};
  // These need no client, and certs may be what creates this client's certificates.
  if (app.got_subcommand("certs") || app.got_subcommand("version"))
    return RunGiven(groups, {nullptr, no_printer, words, after_dashes, is_json});
  const StatusOr<ClientOptions> options = ToClientOptions(flags);
  if (!options.ok()) return UsageError(no_printer, options.status().message());
  if (const Status status = flags.decode.Prepare(); !status.ok()) {
    return UsageError(no_printer, status.message());
  }
  const bool labels = isatty(STDOUT_FILENO) != 0 && app.count("--write-out") == 0;
  const StatusOr<std::unique_ptr<Printer>> printer = NewPrinter(
      flags.write_out, {flags.hex, flags.get.print_value_only, labels, flags.decode.decoder()});
  if (!printer.ok()) return UsageError(no_printer, printer.status().message());
  Client client(*options, Clock::Real());
  const Output output{printer->get(), &std::cout, &std::cerr, is_json};
  const int code = RunGiven(groups, {&client, output, words, after_dashes, is_json});
  // A full disk or a closed pipe must not look like a result.
  std::cout.flush();
  if (!std::cout && code == kExitOk) {
    std::cerr << "raftkvctl: done, but the output could not be written\n";
    return OnlyReads(app) ? kExitFailed : kExitUnknown;
  }
  return code;
}

}  // namespace
}  // namespace raftkv::tools::ctl

int main(int argc, char** argv) {
  raftkv::OpenStandardStreams();
  raftkv::ProtectTerminal();
  raftkv::tls::UseSystemResolver();
  raftkv::tools::ShowProgressOnTerminal();
  return raftkv::tools::ctl::Main(argc, argv);
}
