#include "torture/options.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <map>
#include <random>

#include <CLI/CLI.hpp>

#include "common/cli/parse.h"
#include "common/formats/quantities.h"
#include "common/text.h"
#include "tools/client/client.h"
#include "torture/foreign/start_command.h"

namespace raftkv::torture {
namespace {

constexpr int kExitBadOptions = 2;
// The default preload is reached by a run of a minute. Shorter ones get their share, so that the
// data is rewritten no faster.
constexpr double kPreloadDefault = 8 << 20;
constexpr double kPreloadDefaultSeconds = 60;
constexpr uint64_t kPreloadedKeysMax = 10'000'000;  // this program keeps 48 bytes for each
constexpr uint64_t kValueBytesMin = 16;             // a value begins with its version
constexpr uint64_t kValueBytesMax = 1 << 20;

const std::map<Fault, std::string> kFaultNames = {{Fault::kKill, "kill"},
                                                  {Fault::kPause, "pause"},
                                                  {Fault::kCut, "cut"},
                                                  {Fault::kDelay, "delay"},
                                                  {Fault::kPower, "power"},
                                                  {Fault::kClock, "clock"},
                                                  {Fault::kDisk, "disk"},
                                                  {Fault::kWipe, "wipe"},
                                                  {Fault::kSlow, "slow"},
                                                  {Fault::kHang, "hang"},
                                                  {Fault::kThin, "thin"},
                                                  {Fault::kLostResponse, "lost-response"},
                                                  {Fault::kPauseProgram, "pause-program"},
                                                  {Fault::kStaleWatch, "stale-watch"},
                                                  {Fault::kKillProgram, "kill-program"}};

// A run is not proven unless each of its faults has occurred, and a short one has no time for all.
bool IsPartOfAll(Fault fault, const Options& options) {
  constexpr double kLongRunSeconds = 120;
  if (StrikesProgram(fault)) return !options.command.empty();
  return fault <= Fault::kWipe || options.seconds >= kLongRunSeconds;
}

// An error for people; empty when all is well.
std::string ReadFaults(const std::string& list, Options* options) {
  if (list == "none") return "";
  for (size_t start = 0; start <= list.size();) {
    const size_t end = std::min(list.find(',', start), list.size());
    const std::string word = list.substr(start, end - start);
    start = end + 1;
    bool known = word == "all";
    for (const auto& [fault, name] : kFaultNames) {
      const bool is_meant = word == name || (word == "all" && IsPartOfAll(fault, *options)) ||
                            (word == "program" && StrikesProgram(fault));
      if (!is_meant) continue;
      if (StrikesProgram(fault) && options->command.empty()) {
        return "--faults " + word + ": name the program to test after --";
      }
      options->faults.insert(fault);
      if (word == name) options->named.insert(fault);
      known = true;
    }
    if (!known) return "--faults: there is no fault '" + word + "'";
  }
  return "";
}

// An error for people; empty when all is well.
std::string ReadValueSizes(const std::string& text, ValueSizes* sizes) {
  const size_t dash = text.find('-');
  const std::optional<uint64_t> least = ParseSize(text.substr(0, dash));
  const std::optional<uint64_t> most =
      dash == std::string::npos ? least : ParseSize(text.substr(dash + 1));
  if (!least || !most || *least < kValueBytesMin || *least > *most || *most > kValueBytesMax) {
    return "--value-bytes: a size from 16 to 1MiB, or a range such as 100B-64KiB";
  }
  *sizes = {*least, *most};
  return "";
}

void AddProgramFlags(CLI::App* app, Options* options) {
  app->add_option("--check", options->check,
                  "A shell command that checks the result after COMMAND has ended; it must exit "
                  "with 0 if the result is correct");
  app->add_option("--copies", options->copies, "How many copies of COMMAND run at once")
      ->capture_default_str();
  app->add_flag("--repeat", options->repeat,
                "Start COMMAND again whenever it exits with 0, instead of ending the run");
  app->add_option("--rounds", options->rounds,
                  "End a run with COMMAND before --seconds, once each fault has taken effect this "
                  "often");
}

// Leaves most of the machine to the user's program, unless flags ask for more.
void LightenLoad(const CLI::App& app, Options* options) {
  if (app.count("--clients") == 0) options->clients = 4;
  if (app.count("--rate") == 0) options->rate = 40;
  if (app.count("--watchers") == 0) options->watchers = 1;
  if (app.count("--lease-holders") == 0) options->lease_holders = 1;
  if (app.count("--restores") == 0) options->no_backup = true;
}

// An error for people; empty when all is well.
std::string CheckProgramFlags(const CLI::App& app, const Options& options) {
  if (options.command.empty()) {
    for (const std::string flag : {"--check", "--copies", "--repeat", "--rounds"}) {
      if (app.count(flag) > 0) return flag + ": name the program to test after --";
    }
    return "";
  }
  if (options.secure) return "--secure: not with a COMMAND, whose calls must be read to aim faults";
  if (!options.endpoints.empty()) {
    return "--endpoints: not with a COMMAND, whose faults need a cluster of their own";
  }
  if (options.compare) return "--compare: not with a COMMAND; run it once for each --system";
  if (options.copies < 1 || options.copies > 64) return "--copies: from 1 to 64";
  if (app.count("--rounds") > 0 && (options.rounds < 1 || options.faults.empty())) {
    return "--rounds: at least 1, and not with --faults none";
  }
  if (app.count("--check") > 0 && options.check.empty()) return "--check: the command is empty";
  return "";
}

std::string Check(const Options& options) {
  if (options.nodes % 2 == 0 || options.nodes < 1 || options.nodes > 9) {
    return "--nodes: an odd number up to 9";
  }
  if (options.seconds < 1) return "--seconds: at least 1";
  if (options.clients < 1 || options.rate < 1) return "--clients and --rate: at least 1";
  if (options.watchers < 0 || options.lease_holders < 0 || options.lockers < 0) {
    return "--watchers, --lease-holders and --lockers: at least 0";
  }
  if (options.keys < options.groups()) {
    return "--keys: at least " + std::to_string(options.groups()) + " for --clients " +
           std::to_string(options.clients) +
           ", because the checker can handle only ten clients per key";
  }
  if (options.PreloadedKeys() > kPreloadedKeysMax) {
    return "--preload-bytes: that makes over ten million keys; lower it, or raise --value-bytes";
  }
  if (options.secure && !options.is_raftkv()) return "--secure: works only with raftkv";
  if (options.compare && options.is_raftkv()) {
    return "--compare: name the other system with --system etcd or --start";
  }
  if (options.lying_disk && !options.faults.contains(Fault::kPower)) {
    return "--lying-disk: only a power cut shows the lie (--faults power)";
  }
  return "";
}

}  // namespace

bool Options::HasNodeFlag(const std::string& name) const {
  return std::ranges::any_of(node_flags, [&name](const std::string& flag) {
    return flag == name || flag.starts_with(name + "=");
  });
}

int Options::RestoreCount() const {
  return restores > 0 ? restores : std::max(2, static_cast<int>(seconds / 10));
}

int Options::FullCopySeconds() const {
  // Several in a short run, not hundreds in a long one, and no more than 1 MiB a second.
  return std::max({3, static_cast<int>(seconds / 30), static_cast<int>(preload_bytes >> 20)});
}

uint64_t Options::PreloadedKeys() const {
  const auto least = static_cast<double>(value_bytes.least);
  const auto most = static_cast<double>(value_bytes.most);
  const double mean = least == most ? least : (most - least) / std::log(most / least);
  return static_cast<uint64_t>(std::ceil(static_cast<double>(preload_bytes) / mean));
}

std::string FaultName(Fault fault) { return kFaultNames.at(fault); }

std::vector<std::string> FaultNames(const std::set<Fault>& faults) {
  std::vector<std::string> names;
  for (const Fault fault : faults) names.push_back(FaultName(fault));
  return names;
}

std::string ReplayCommand(const Options& options) {
  std::string faults = options.faults.empty() ? "none" : Join(FaultNames(options.faults), ",");
  // Faults that found no target in a program are left out afterwards, but the seed has shuffled them too.
  if (!options.command.empty()) faults = ShellWord(options.faults_as_typed);
  std::string command = fmt::format(
      "raftkv-torture --seed {} --seconds {} --nodes {} --clients {} --keys {} --rate {} "
      "--watchers {} --lease-holders {} --lockers {} --faults {}",
      options.seed, static_cast<int>(options.seconds), options.nodes, options.clients, options.keys,
      options.rate, options.watchers, options.lease_holders, options.lockers, faults);
  command += fmt::format(" --preload-bytes {}", options.preload_bytes);
  if (options.preload_bytes > 0) {
    command +=
        fmt::format(" --value-bytes {}-{}", options.value_bytes.least, options.value_bytes.most);
  }
  if (options.system == "etcd") command += " --system etcd";
  if (options.system == "other") command += " --start " + ShellWord(options.start);
  if (options.is_raftkv() && !options.raftkvd.empty()) {
    command += " --raftkvd " + ShellWord(options.raftkvd);
  }
  if (!options.endpoints.empty()) command += " --endpoints " + Join(options.endpoints, ",");
  for (const std::string& flag : options.node_flags) command += " --node-flag=" + ShellWord(flag);
  if (options.ignore_progress) command += " --ignore-progress";
  if (options.secure) command += " --secure";
  if (options.lying_disk) command += " --lying-disk";
  if (options.no_backup) command += " --no-backup";
  if (options.restores > 0) command += " --restores " + std::to_string(options.restores);
  if (options.command.empty()) return command;
  if (options.copies > 1) command += " --copies " + std::to_string(options.copies);
  if (options.repeat) command += " --repeat";
  if (options.rounds > 0) command += " --rounds " + std::to_string(options.rounds);
  if (!options.check.empty()) command += " --check " + ShellWord(options.check);
  command += " --";
  for (const std::string& word : options.command) command += " " + ShellWord(word);
  return command;
}

ParsedOptions ParseOptions(int argc, char** argv) {
  ParsedOptions parsed;
  Options& o = parsed.options;
  CLI::App app(
      "raftkv-torture: runs a cluster on this machine under a random load, injects faults, and "
      "checks whether what the clients saw is linearizable. See docs/reference/raftkv-torture.md. "
      "With '-- COMMAND' after the flags, it also runs your program or test suite against that "
      "cluster, with RAFTKV_ENDPOINTS in its environment, and lightens its own load. See "
      "docs/use/crash-testing.md",
      "raftkv-torture");
  app.footer(
      "Exit codes: 0 all checks passed; 1 a check failed; 2 could not run; 3 inconclusive ('not "
      "proven'), for example because the machine was too slow or the checker could not decide; the "
      "report says why.");
  app.set_version_flag("--version", "raftkv-torture " RAFTKV_VERSION);
  std::string faults = "all";
  std::string endpoints;
  std::string value_bytes = "16B-32KiB";
  std::string preload_bytes;
  app.add_option("--seed", o.seed,
                 "Seed that determines the load and the faults; default: a random one");
  app.add_option("--seconds", o.seconds, "How long to inject faults")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->capture_default_str();
  app.add_option("--nodes", o.nodes, "Nodes to start")->capture_default_str();
  app.add_option("--clients", o.clients, "Number of clients; at most ten of them use the same keys")
      ->capture_default_str();
  app.add_option("--keys", o.keys,
                 "Number of keys in use at a time, divided among the groups of ten clients")
      ->capture_default_str();
  app.add_option("--rate", o.rate, "Operations per second, of all clients together")
      ->capture_default_str();
  app.add_option("--watchers", o.watchers, "Additional clients that watch the keys")
      ->capture_default_str();
  app.add_option("--lease-holders", o.lease_holders, "Additional clients that hold leases")
      ->capture_default_str();
  app.add_option("--lockers", o.lockers, "Additional clients that contend for a lock")
      ->capture_default_str();
  app.add_option("--preload-bytes", preload_bytes,
                 "How much data to put before the faults, rewrite during them, and check on every "
                 "member afterwards; default: 8MiB, less in a run below 60 seconds or on a nearly "
                 "full disk, and 0 with --endpoints or COMMAND")
      ->type_name("BYTES");
  app.add_option("--value-bytes", value_bytes,
                 "Size of the preloaded values, from 16 bytes to 1MiB; or a range of sizes, in "
                 "which most values are small")
      ->capture_default_str();
  app.add_flag("--ignore-progress", o.ignore_progress,
               "Don't check the progress notifications of watches, which etcd 3.4.23 gets wrong");
  app.add_option(
         "--faults", faults,
         "Faults to inject: 'all' that this machine allows, 'none', or a list of kill, pause, cut "
         "(network partition), delay, power, clock, disk (full disk), wipe, slow (slow disk), hang "
         "(hanging disk), thin (low bandwidth). In a run below 120 seconds, 'all' leaves out the "
         "last three. With COMMAND, there are also lost-response, pause-program, stale-watch and "
         "kill-program; 'program' means these four")
      ->capture_default_str();
  app.add_option("--dir", o.directory,
                 "Where to keep data and logs; default: a temporary directory, from which the "
                 "nodes' data is deleted if the run passes");
  app.add_option("--history", o.history,
                 "Where to write the operation history (docs/reference/raftkv-torture.md)");
  app.add_option("--report", o.report,
                 "Where to write the report; .txt, .json and .html are added");
  app.add_option("--raftkvd", o.raftkvd,
                 "Path of the raftkvd to test; default: the one in this program's directory");
  app.add_option("--node-flag,--raftkvd-flag", o.node_flags,
                 "A flag for every node, as --name=value");
  app.add_option("--endpoints", endpoints,
                 "Test a cluster that is already running at host:port,...; this runs only the "
                 "load, without faults");
  app.add_option("--check-time-s", o.check_seconds, "The time limit of the checker, and of --check")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->capture_default_str();
  app.add_option("--check-memory-mb", o.check_megabytes, "The memory limit of the checker")
      ->capture_default_str();
  app.add_flag("--secure", o.secure,
               "Use TLS and authentication: the load runs as an ordinary user, while users, roles "
               "and passwords change");
  app.add_flag("--lying-disk", o.lying_disk,
               "Make syncs do nothing, to show that the fault 'power' then fails the run");
  app.add_flag("--no-backup", o.no_backup,
               "Run raftkv's nodes without a continuous backup, and test no restores");
  app.add_option("--restores", o.restores,
                 "Number of random points to which the backup is restored after the run; default: "
                 "one for every 10 seconds of --seconds, and at least 2");
  app.add_option("--system", o.system, "The system to test; etcd is looked for in PATH")
      ->check(CLI::IsMember({"raftkv", "etcd"}))
      ->capture_default_str();
  app.add_option(
         "--start", o.start,
         "The shell command that starts a node of any other system. It may use {name} {data} "
         "{client_url} {client_port} {listen_peer_url} {listen_peer_port} {peer_url} {cluster} "
         "{state} {advertise_client_url}")
      ->excludes("--system", "--endpoints");
  app.add_flag("--compare", o.compare, "Run raftkv too, on the same seed, and show both reports")
      ->excludes("--endpoints", "--report", "--history");
  AddProgramFlags(&app, &o);
  // CLI11 would rewrite some of the command's words, such as [a,b].
  char** const end = argv + argc;
  char** const dashes = std::find(argv, end, std::string_view("--"));
  if (dashes != end) o.command.assign(dashes + 1, end);
  if (const auto code = cli::Parse(&app, static_cast<int>(dashes - argv), argv)) {
    parsed.exit_code = *code == 0 ? 0 : kExitBadOptions;
    return parsed;
  }
  if (app.count("--seed") == 0) o.seed = std::random_device()() % 1'000'000;
  if (!o.start.empty()) o.system = "other";
  if (o.system == "etcd") o.start = EtcdStartCommand();
  if (!o.command.empty()) LightenLoad(app, &o);
  std::string problem;
  if (dashes != end && o.command.empty()) problem = "name the program to test after --";
  if (!endpoints.empty()) {
    const auto list = tools::ctl::ParseEndpoints(endpoints);
    if (list.ok()) {
      o.endpoints = *list;
    } else {
      problem = list.status().message();
    }
    if (app.count("--faults") == 0) faults = "none";
    if (faults != "none") problem = "--faults: none are made in a cluster that is there";
    if (o.secure) problem = "--secure: not with a cluster that is there";
  }
  if (app.count("--restores") > 0) {
    if (o.restores < 1) problem = "--restores: at least 1; for none, use --no-backup";
    if (o.no_backup || !endpoints.empty() || !(o.is_raftkv() || o.compare)) {
      problem =
          "--restores: only raftkv's nodes that this program starts keep a backup, and not "
          "with --no-backup";
    }
  }
  o.is_preload_given = app.count("--preload-bytes") > 0;
  if (o.is_preload_given) {
    const std::optional<uint64_t> bytes = ParseSize(preload_bytes);
    if (!bytes) problem = "--preload-bytes: a size such as 64MiB, or 0 for none";
    o.preload_bytes = bytes.value_or(0);
  } else if (endpoints.empty() && o.command.empty()) {
    o.preload_bytes = static_cast<uint64_t>(
        kPreloadDefault * std::clamp(o.seconds / kPreloadDefaultSeconds, 0.0, 1.0));
  }
  if (problem.empty() && app.count("--value-bytes") > 0 && o.preload_bytes == 0) {
    problem = "--value-bytes: it is for preloaded data, so give --preload-bytes above 0";
  }
  if (problem.empty()) problem = ReadValueSizes(value_bytes, &o.value_bytes);
  o.faults_as_typed = faults;
  if (problem.empty()) problem = ReadFaults(faults, &o);
  if (problem.empty()) problem = CheckProgramFlags(app, o);
  if (problem.empty()) problem = Check(o);
  if (!problem.empty()) {
    std::fprintf(stderr, "raftkv-torture: %s\n", problem.c_str());
    parsed.exit_code = kExitBadOptions;
  }
  return parsed;
}

}  // namespace raftkv::torture
