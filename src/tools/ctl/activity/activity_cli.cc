// Defines the command line of slow, clients, usage, locks and events, and adds those of
// client_control.h.
#include <functional>

#include "common/cli/cli11.h"
#include "tools/ctl/activity/client_control.h"
#include "tools/ctl/activity/reports.h"

namespace raftkv::tools::ctl {
namespace {

class ActivityCommands final : public Subcommands {
 public:
  explicit ActivityCommands(CLI::App* app) : control_(this, app) {
    CLI::App* const slow =
        Add(app, "slow", {.topic = HelpTopic::kDiagnostics, .only_reads = true},
            "List the recent slow requests: who sent them, and where the time went",
            "raftkvctl slow --since 10m",
            WithArguments([this](const Context& context) { return RunSlow(context, since_ms_); }));
    cli::AddTimeOption(slow, "--since", &since_ms_, "Only from this time on");

    Add(app, "clients", {.topic = HelpTopic::kDiagnostics, .only_reads = true},
        "List the connections, calls, bytes and watches of each client", "raftkvctl clients",
        RunClients);

    CLI::App* const usage =
        Add(app, "usage", {.topic = HelpTopic::kDiagnostics, .only_reads = true},
            "Show which prefixes use the most space, and get the most reads and writes",
            "raftkvctl usage /registry/",
            WithArguments(std::bind_front(&ActivityCommands::ShowUsage, this)));
    usage->add_option("prefix,--prefix", prefix_, "Only keys with this prefix");
    usage->add_option("--depth", depth_, "How many levels of prefixes to show")
        ->check(CLI::Range(1, 20))
        ->capture_default_str();
    usage->add_option("--top", top_, "How many of the largest and of the busiest prefixes to show")
        ->check(CLI::Range(1, 10'000))
        ->capture_default_str();
    cli::AddTimeOption(usage, "--since", &since_ms_,
                       "Count the traffic from this time on, at most an hour ago")
        ->default_str("1h");

    Add(app, "locks", {.topic = HelpTopic::kDiagnostics, .only_reads = true},
        "Show who holds each lock or leads each election, and who waits", "raftkvctl locks jobs/",
        WithArguments([this](const Context& context) { return RunLocks(context, prefix_); }))
        ->add_option("prefix", prefix_, "Only locks whose names have this prefix");

    events_.AddFlags(
        Add(app, "events", {.topic = HelpTopic::kDiagnostics, .only_reads = true},
            "Show the events of all members in one timeline: elections, health problems, alarms, "
            "repairs, backups",
            "raftkvctl events --since 1h",
            WithArguments([this](const Context& context) { return RunEvents(context, events_); })));
  }

 private:
  Runner WithArguments(Runner run) {
    return [this, run = std::move(run)](const Context& context) {
      const Status valid = ReadArguments(context.words);
      return valid.ok() ? run(context) : UsageError(context.output, valid.message());
    };
  }

  Status ReadArguments(WordEncoding words) {
    RAFTKV_ASSIGN_OR_RETURN(prefix_, DecodeWord(prefix_, words));
    return events_.Check();
  }

  int ShowUsage(const Context& context) const {
    raftkvpb::SpaceRequest request;
    request.set_prefix(prefix_);
    request.set_depth(depth_);
    request.set_top(top_);
    return RunUsage(context, request, since_ms_);
  }

  int64_t since_ms_ = 0;
  std::string prefix_;
  uint32_t depth_ = 3;
  uint32_t top_ = 10;
  EventFilter events_;
  ClientControl control_;
};

}  // namespace

std::unique_ptr<Subcommands> AddActivityCommands(CLI::App* app) {
  return std::make_unique<ActivityCommands>(app);
}

}  // namespace raftkv::tools::ctl
