// Defines the subcommands watch, lease, lock and elect.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/cli/cli11.h"
#include "common/formats/quantities.h"
#include "tools/ctl/lease_commands.h"
#include "tools/ctl/locks/lock_commands.h"
#include "tools/ctl/subcommands.h"
#include "tools/ctl/undo/moments.h"
#include "tools/ctl/watch_command.h"
#include "tools/support/stop_on_signal.h"

namespace raftkv::tools::ctl {
namespace {

struct CoordinationCli : Subcommands {
  explicit CoordinationCli(CLI::App* app) {
    AddWatch(app);
    AddLease(app);
    AddLocks(app);
  }

  // The arguments of the subcommands.
  WatchFlags watch;
  // The words of `watch`. The position of -- says which are keys and which are the command.
  std::optional<std::string> watch_first;
  std::optional<std::string> watch_second;
  std::vector<std::string> watch_others;
  int64_t ttl = 0;
  int64_t lock_ttl = 10;
  int64_t elect_ttl = 60;
  std::string lease;
  bool keys = false;
  bool once = false;
  bool listen = false;
  std::string contended;  // the name of a lock or an election
  std::string proposal;
  std::vector<std::string> locked_command;

  void AddWatch(CLI::App* app);
  void AddLease(CLI::App* app);
  void AddLocks(CLI::App* app);

  int RunWatchWords(const Context& context) const;
  // Runs `run` with the lease id, or says what is wrong with it.
  int WithLease(const Context& context, const std::function<int(int64_t)>& run) const;
};

void CoordinationCli::AddWatch(CLI::App* app) {
  CLI::App* command =
      Add(app, "watch", {.topic = HelpTopic::kKeys, .only_reads = true},
          "Print changes as they happen, or run a command for each. When a node fails, the watch "
          "goes on at the next endpoint without losing a change",
          "raftkvctl watch --prefix config/ --rev 100\n"
          "  raftkvctl watch config/log-level -- sh -c 'echo \"$ETCD_WATCH_EVENT_TYPE "
          "$ETCD_WATCH_KEY $ETCD_WATCH_VALUE\"'",
          [this](const Context& context) { return RunWatchWords(context); });
  command->add_option("key", watch_first, "The key, or where the range starts")->required();
  command->add_option("range_end", watch_second, "Where the range ends (not included)");
  command->add_option("command", watch_others,
                      "The command to run for each change; put it after --");
  AddWatchOptions(command, &watch);
}

int CoordinationCli::RunWatchWords(const Context& context) const {
  std::vector<std::string> given = {*watch_first};
  if (watch_second) given.push_back(*watch_second);
  given.insert(given.end(), watch_others.begin(), watch_others.end());
  const auto command_start =
      given.end() - static_cast<ptrdiff_t>(std::min(context.after_dashes, given.size()));
  const std::vector<std::string> keys_given(given.begin(), command_start);
  if (keys_given.empty() || keys_given.size() > 2) {
    return UsageError(context.output,
                      "watch: give a key, maybe the end of a range, and a command behind --");
  }
  WatchFlags flags = watch;
  flags.keys.key = keys_given[0];
  if (keys_given.size() == 2) flags.keys.range_end = keys_given[1];
  StatusOr<etcdserverpb::WatchCreateRequest> request = ToWatch(flags, context.words);
  if (!request.ok()) return UsageError(context.output, "watch: " + request.status().message());
  const WatchTimes form = context.json ? WatchTimes::kJson : WatchTimes::kText;
  const auto run = [&] {
    return RunWatch(context.client, context.output, *request, {command_start, given.end()},
                    flags.times ? form : WatchTimes::kNone);
  };
  if (!flags.at) return run();
  if (const Status whole = CheckAtIsWhole(flags.at->text, flags.keys); !whole.ok()) {
    return UsageError(context.output, "watch: " + whole.message());
  }
  return WithRevisionAt(context.client, context.output, "watch", *flags.at, [&](int64_t revision) {
    request->set_start_revision(revision + 1);
    return run();
  });
}

int CoordinationCli::WithLease(const Context& context,
                               const std::function<int(int64_t)>& run) const {
  const StatusOr<int64_t> id = ParseLeaseId(lease);
  if (!id.ok()) return UsageError(context.output, id.status().message());
  return run(*id);
}

void CoordinationCli::AddLease(CLI::App* app) {
  CLI::App* group =
      AddGroup(app, "lease", {.topic = HelpTopic::kLeases},
               "Manage leases, whose keys are deleted when nobody renews the lease in time",
               "raftkvctl lease grant 60");
  Add(group, "grant", "Make a lease; 'put --lease ID' attaches keys to it",
      "raftkvctl lease grant 60",
      [this](const Context& c) { return RunLeaseGrant(c.client, c.output, ttl); })
      ->add_option("ttl", ttl, "How many seconds it lasts without being renewed")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->required();
  Add(group, "list", {.only_reads = true}, "List the leases", "raftkvctl lease list",
      [](const Context& c) { return RunLeaseList(c.client, c.output); });
  CLI::App* revoke =
      Add(group, "revoke", "End a lease, and delete its keys",
          "raftkvctl lease revoke 694d81417acd4b07", [this](const Context& c) {
            return WithLease(c, [&](int64_t id) { return RunLeaseRevoke(c.client, c.output, id); });
          });
  CLI::App* timetolive =
      Add(group, "timetolive", {.only_reads = true}, "Show how much time a lease has left",
          "raftkvctl lease timetolive 694d81417acd4b07 --keys", [this](const Context& c) {
            return WithLease(
                c, [&](int64_t id) { return RunLeaseTimeToLive(c.client, c.output, id, keys); });
          });
  timetolive->add_flag("--keys", keys, "Also name the keys that are attached");
  CLI::App* keep_alive =
      Add(group, "keep-alive", "Renew a lease again and again, until it is gone",
          "raftkvctl lease keep-alive 694d81417acd4b07", [this](const Context& c) {
            return WithLease(
                c, [&](int64_t id) { return RunLeaseKeepAlive(c.client, c.output, id, once); });
          });
  keep_alive->add_flag("--once", once, "Renew it once; fail if there is no such lease");
  for (CLI::App* command : {revoke, timetolive, keep_alive}) {
    command->add_option("id", lease, "The lease's id, hexadecimal")->required();
  }
}

void CoordinationCli::AddLocks(CLI::App* app) {
  CLI::App* lock = Add(
      app, "lock", {.topic = HelpTopic::kLeases},
      "Acquire a lock, and hold it until Ctrl-C or while a command runs. Returns that command's "
      "exit code. If the lock is lost because no node could be reached for the TTL, the command is "
      "terminated",
      "raftkvctl lock nightly-backup -- /usr/local/bin/backup --all", [this](const Context& c) {
        const StopOnSignal signals;
        return RunLock(c.client, c.output, contended, locked_command, lock_ttl, signals.token());
      });
  lock->add_option("name", contended, "The lock's name")->required();
  lock->add_option("command", locked_command,
                   "The command to run while holding the lock; put it after -- if it has options");
  lock->add_option("--ttl", lock_ttl, "Seconds until the lock is free again if this machine fails")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->capture_default_str();
  CLI::App* elect =
      Add(app, "elect", {.topic = HelpTopic::kLeases},
          "Wait to be elected leader, and lead until Ctrl-C; or see who leads",
          "raftkvctl elect scheduler \"$(hostname)\"\n  raftkvctl elect --listen scheduler",
          [this](const Context& c) {
            if (listen) return RunElectListen(c.client, c.output, contended);
            if (proposal.empty()) {
              return UsageError(c.output, "elect: give a value to propose, or --listen");
            }
            const StopOnSignal signals;
            return RunElect(c.client, c.output, contended, proposal, elect_ttl, signals.token());
          });
  elect->add_option("name", contended, "The election's name")->required();
  elect->add_option("proposal", proposal,
                    "The value that others see while this candidate is the leader");
  elect->add_flag("-l,--listen", listen, "Print who leads, each time it changes");
  elect->add_option("--ttl", elect_ttl, "Seconds until another may lead if this machine fails")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->capture_default_str();
}

}  // namespace

std::unique_ptr<Subcommands> AddCoordinationCommands(CLI::App* app) {
  return std::make_unique<CoordinationCli>(app);
}

}  // namespace raftkv::tools::ctl
