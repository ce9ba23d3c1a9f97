#include "torture/reports/report.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>

#include <nlohmann/json.hpp>

#include "common/text.h"
#include "tools/support/text.h"
#include "torture/reports/wording.h"

namespace raftkv::torture {
namespace {

using Json = nlohmann::ordered_json;

constexpr size_t kErrorsMax = 6;
// Of the operations that --rate asks for, so many must come while nothing is broken.
constexpr double kCalmRateMin = 0.25;

std::string VerdictName(const Report& report) {
  if (!report.checked) return "NOT CHECKED";
  switch (report.check.verdict) {
    case check::Verdict::kOk:
      return "OK";
    case check::Verdict::kIllegal:
      return "ILLEGAL";
    case check::Verdict::kUnknown:
      break;
  }
  return "UNKNOWN";
}

struct FaultCount {
  uint64_t times = 0;
  uint64_t slowest_ms = 0;  // from the end of the fault to the first success
  uint64_t unserved = 0;
};

std::map<std::string, FaultCount> CountFaults(const Report& report) {
  std::map<std::string, FaultCount> counts;
  for (const FaultSpan& fault : report.faults) {
    FaultCount& count = counts[fault.name];
    ++count.times;
    if (fault.served_ns == 0) {
      ++count.unserved;
    } else {
      const auto ms = static_cast<uint64_t>((fault.served_ns - fault.end_ns) / 1'000'000);
      count.slowest_ms = std::max(count.slowest_ms, ms);
    }
  }
  return counts;
}

// Operations a second that succeeded while nothing was broken; 0: that was not measured.
double CalmRate(const Report& report) {
  return report.calm.seconds > 0 ? static_cast<double>(report.calm.ok) / report.calm.seconds : 0;
}

// The commonest reasons, without the ports and addresses that make one into many.
std::vector<std::pair<std::string, uint64_t>> CommonErrors(const Report& report) {
  std::map<std::string, uint64_t> merged;
  for (const auto& [error, count] : report.errors) merged[GeneralError(error)] += count;
  std::vector<std::pair<std::string, uint64_t>> list(merged.begin(), merged.end());
  std::stable_sort(list.begin(), list.end(),
                   [](const auto& a, const auto& b) { return a.second > b.second; });
  if (list.size() > kErrorsMax) {
    uint64_t others = 0;
    for (size_t i = kErrorsMax; i < list.size(); ++i) others += list[i].second;
    list.resize(kErrorsMax);
    list.emplace_back("other errors, which the JSON report lists", others);
  }
  return list;
}

// Returns a count that lines up with those above it, such as "   1 time".
std::string TimesColumn(uint64_t count, int digits) {
  return fmt::format("{:{}} {}", count, digits, count == 1 ? "time" : "times");
}

uint64_t Acknowledged(const Report& report) {
  return report.writes.acknowledged + report.data.acknowledged;
}

bool HasStoreFailed(const Report& report) {
  return !report.problems.empty() ||
         (report.checked && report.check.verdict == check::Verdict::kIllegal);
}

bool HasProgramFailed(const Report& report) {
  return report.program && !report.program->failure.empty();
}

// Returns who is to blame for a failure; empty if nothing failed. The application is blamed only
// if the store has passed all its checks.
std::string Culprit(const Report& report) {
  if (HasStoreFailed(report)) return "store";
  if (!HasProgramFailed(report)) return "";
  const bool has_store_passed = report.checked && report.check.verdict == check::Verdict::kOk &&
                                report.streams.is_complete && report.hindrances.empty();
  return has_store_passed ? "application" : "unknown";
}

std::string ProgramLines(const Report& report) {
  if (!report.program) return "";
  const ProgramReport& program = *report.program;
  const ProgramUse& use = program.use;
  std::string out = fmt::format("program: {}, {}, {}, {}", Counted(use.calls, "call"),
                                Counted(use.writes, "committed write"),
                                Counted(use.leases, "lease"), Counted(use.watches, "watch stream"));
  if (program.successes > 0) out += "; exited with 0 " + Counted(program.successes, "time");
  out += program.has_passed_check ? "; the check passed\n" : "\n";
  if (HasStoreFailed(report)) {
    return out + "THE STORE FAILED, so the run says nothing about the application\n";
  }
  if (!HasProgramFailed(report)) return out;
  const std::string how = program.failure + (use.calls == 0 ? " before it called the store" : "");
  if (Culprit(report) == "application") {
    return out + "THE APPLICATION FAILED: " + how + ", and the store passed its checks\n";
  }
  return out + "CAUSE UNKNOWN: " + how +
         ", and the store's checks are incomplete: " + Join(NotProven(report), "; ") + "\n";
}

Json ProgramJson(const Report& report) {
  const ProgramReport& program = *report.program;
  Json timeline = Json::array();
  for (const TranscriptLine& line : program.transcript) {
    timeline.push_back({{"at_ns", line.at_ns}, {"source", line.source}, {"text", line.text}});
  }
  return {{"command", report.options.command},
          {"calls", program.use.calls},
          {"writes", program.use.writes},
          {"leases", program.use.leases},
          {"watches", program.use.watches},
          {"successes", program.successes},
          {"check_passed", program.has_passed_check},
          {"failure", program.failure},
          {"timeline", std::move(timeline)}};
}

// Whether no more can be lost than were found.
bool AreAllWritesChecked(const Report& report) {
  return report.streams.is_complete && report.data.is_checked && !HasStoreFailed(report);
}

// Nothing if none was found, but that does not prove that none was lost.
std::optional<uint64_t> LostWrites(const Report& report) {
  if (report.program && !report.program->use.interference.empty()) return std::nullopt;
  const uint64_t lost = report.writes.lost + report.data.lost;
  return lost > 0 || AreAllWritesChecked(report) ? std::optional(lost) : std::nullopt;
}

std::string WritesLine(const Report& report) {
  const std::string acknowledged = Counted(Acknowledged(report), "acknowledged write");
  const std::optional<uint64_t> lost = LostWrites(report);
  if (!lost) return acknowledged + "; the run could not tell whether any was lost\n";
  return fmt::format("{}, {}{} lost\n", acknowledged, *lost > 0 ? "at least " : "", *lost);
}

std::string DataLines(const Report& report) {
  const DataReport& data = report.data;
  std::string out;
  if (data.keys > 0) {
    out += fmt::format("preloaded: {} in {}, then {}; {}\n", tools::HumanBytes(data.bytes),
                       Counted(data.keys, "key"), Counted(data.acknowledged - data.keys, "rewrite"),
                       data.lost > 0     ? Counted(data.lost, "value") + " lost or damaged"
                       : data.is_checked ? "all whole and right at every endpoint"
                                         : "not read back");
  }
  const StoreActivity& store = report.store;
  std::vector<std::string> counts;
  if (store.flushes) {
    counts.push_back(fmt::format("{} flush{}", *store.flushes, *store.flushes == 1 ? "" : "es"));
  }
  if (store.merges) counts.push_back(Counted(*store.merges, "merge"));
  if (store.blob_files) counts.push_back(Counted(*store.blob_files, "blob file"));
  if (store.snapshots) counts.push_back(Counted(*store.snapshots, "snapshot"));
  if (!counts.empty()) out += "the nodes' stores, under load: " + Join(counts, ", ") + "\n";
  return out;
}

Json NumberOrNull(const std::optional<uint64_t>& count) { return count ? Json(*count) : Json(); }

}  // namespace

std::vector<std::string> NotProven(const Report& report) {
  if (report.program && !report.program->use.interference.empty()) {
    return {"the store can't be judged beside this program, because " +
            report.program->use.interference};
  }
  std::vector<std::string> why;
  if (!report.checked || report.check.verdict == check::Verdict::kUnknown) {
    why.emplace_back("the checker could not decide");
  }
  if (!report.streams.is_complete) {
    why.emplace_back("watches and leases were not judged to the end");
  }
  if (report.options.lockers > 0 && report.streams.locks == 0) {
    why.emplace_back("nobody got the lock: if the system has no locks, use --lockers 0");
  }
  if (report.interrupted) why.emplace_back("the run was interrupted");
  why.insert(why.end(), report.hindrances.begin(), report.hindrances.end());
  if (const std::string less = WhyLess(report.machine); !less.empty()) why.push_back(less);
  if (const double rate = CalmRate(report); rate > 0 && rate < kCalmRateMin * report.options.rate) {
    why.push_back(fmt::format(
        "the nodes were asked {} a second, and not {}: take fewer "
        "--nodes or --clients, or a lower --rate",
        Counted(static_cast<uint64_t>(std::llround(rate)), "time"), report.options.rate));
  }
  const std::map<std::string, FaultCount> counts = CountFaults(report);
  std::vector<Fault> missing;
  for (const Fault fault : report.options.faults) {
    const auto count = counts.find(FaultName(fault));
    if (count == counts.end()) {
      missing.push_back(fault);
    } else if (count->second.times < static_cast<uint64_t>(report.options.rounds)) {
      why.push_back(fmt::format("{} took effect in only {} of {} rounds: raise --seconds",
                                count->first, count->second.times, report.options.rounds));
    }
  }
  if (!report.program) {
    for (const Fault fault : missing) {
      why.push_back("no " + FaultName(fault) + " fault came up: raise --seconds");
    }
  } else if (!report.interrupted) {
    const std::vector<std::string> more =
        ProgramNotProven(*report.program, report.options, missing);
    why.insert(why.end(), more.begin(), more.end());
  }
  // All was synced each time: a node that syncs nothing would have come out of it as well.
  if (counts.contains(FaultName(Fault::kPower)) && report.power.changes == 0) {
    why.emplace_back("no power cut took anything back: raise --seconds or --rate");
  }
  if (report.backup.is_kept && report.backup.revisions + report.backup.times == 0) {
    why.emplace_back("the backup was restored to no moment");
  }
  return why;
}

int ExitCode(const Report& report) {
  if (HasStoreFailed(report) || HasProgramFailed(report)) return 1;
  return NotProven(report).empty() ? 0 : 3;
}

std::string OutcomeName(const Report& report) {
  const int code = ExitCode(report);
  return code == 0 ? "PASS" : code == 1 ? "FAIL" : "NOT PROVEN";
}

uint32_t Percentile(std::vector<uint32_t> latencies_us, double p) {
  if (latencies_us.empty()) return 0;
  const size_t at = std::min(latencies_us.size() - 1,
                             static_cast<size_t>(p * static_cast<double>(latencies_us.size())));
  std::nth_element(latencies_us.begin(), latencies_us.begin() + static_cast<long>(at),
                   latencies_us.end());
  return latencies_us[at];
}

Totals TotalsOf(const std::vector<Second>& timeline) {
  Totals totals;
  std::vector<uint32_t> all;
  for (const Second& second : timeline) {
    totals.ok += second.ok;
    totals.failed += second.failed;
    totals.unknown += second.unknown;
    all.insert(all.end(), second.latencies_us.begin(), second.latencies_us.end());
  }
  totals.p50_us = Percentile(all, 0.5);
  totals.p99_us = Percentile(all, 0.99);
  totals.max_us = Percentile(all, 1);
  return totals;
}

std::string TextReport(const Report& report) {
  const Totals totals = TotalsOf(report.timeline);
  std::string out = WritesLine(report);
  out +=
      fmt::format("raftkv-torture: {}, seed {}, {:.0f} s, {}, {}, {}\n", report.options.system,
                  report.options.seed, report.seconds, Counted(report.options.nodes, "node"),
                  Counted(report.options.clients, "client"), Counted(report.options.keys, "key"));
  out += DataLines(report);
  out += fmt::format("operations: {} succeeded, {} refused, {} without an answer\n", totals.ok,
                     totals.failed, totals.unknown);
  if (totals.ok > 0) {
    out += fmt::format(
        "latency of those that succeeded: half within {:.1f} ms, 99% within {:.1f} ms, "
        "slowest {:.1f} ms\n",
        totals.p50_us / 1000.0, totals.p99_us / 1000.0, totals.max_us / 1000.0);
  }
  for (const auto& [error, count] : CommonErrors(report)) {
    out += TimesColumn(count, 8) + ": " + error + "\n";
  }
  for (const auto& [name, count] : CountFaults(report)) {
    const auto is_of_program = [&wanted = name](Fault fault) {
      return StrikesProgram(fault) && FaultName(fault) == wanted;
    };
    if (std::ranges::any_of(report.options.faults, is_of_program)) {
      out += "fault " + name + " took effect " + Counted(count.times, "time") + "\n";
      continue;
    }
    out += fmt::format("fault {:<6} {}; ", name, TimesColumn(count.times, 4));
    if (count.unserved == count.times) {
      out += "not served again before the run ended";
    } else {
      out += fmt::format("served again within {} ms", count.slowest_ms);
      if (count.unserved > 0) {
        out += ", but " + Counted(count.unserved, "time") + " not before the run ended";
      }
    }
    out += "\n";
  }
  if (report.options.faults.contains(Fault::kPower)) {
    out += fmt::format("power cuts took back {} of {}, and left {}\n",
                       Counted(report.power.changes, "unsynced change"),
                       Counted(report.power.files, "file"), report.power.kept);
  }
  if (report.options.faults.contains(Fault::kDisk)) {
    out += "full disks ended a node " + Counted(report.ended_by_full_disk, "time") + "\n";
  }
  for (const std::string& left_out : report.left_out) out += "left out: " + left_out + "\n";
  out += fmt::format("leaders: {}\n", report.leaders.size());
  if (report.calm.seconds > 0) {
    out += fmt::format(
        "machine: links late for {:.1f}% of the time, processors busy for {:.0f}%; {} "
        "a second while nothing was broken\n",
        report.machine.links_late * 100, report.machine.processors_busy * 100,
        Counted(static_cast<uint64_t>(std::llround(CalmRate(report))), "operation"));
  }
  out += fmt::format("checker: {}, {} in {} of keys, {:.1f} s", VerdictName(report),
                     Counted(report.operations, "operation"), Counted(report.check.groups, "group"),
                     report.check_seconds);
  if (!report.check.why.empty()) out += " (" + report.check.why + ")";
  out += "\n";
  const StreamReport& streams = report.streams;
  out +=
      fmt::format("watches: {}, which got {}\n", streams.watches, Counted(streams.events, "event"));
  out += fmt::format(
      "leases: {}, promised {}; the latest was seen to end {:.1f} s after its last promise\n",
      streams.leases, Counted(streams.promises, "time"),
      static_cast<double>(streams.latest_end_ns) / 1e9);
  out += "locks: held and checked " + Counted(streams.locks, "time") + "\n";
  const BackupReport& backup = report.backup;
  if (backup.is_kept) {
    out += fmt::format("backup: restored to {} and {}, {} of them with wrong clocks\n",
                       Counted(backup.revisions, "revision"), Counted(backup.times, "time"),
                       backup.loose_times);
  }
  if (!backup.why_not.empty()) out += "backup: none, because " + backup.why_not + "\n";
  for (const std::string& gap : backup.gaps) out += "backup: a gap of " + gap + "\n";
  out += "history: " + report.history + "\n";
  for (const std::string& problem : report.problems) out += "PROBLEM: " + problem + "\n";
  out += ProgramLines(report);
  const int code = ExitCode(report);
  out += code == 0   ? "PASS\n"
         : code == 1 ? "FAIL; again: " + ReplayCommand(report.options) + "\n"
                     : "NOT PROVEN: " + Join(NotProven(report), "; ") + "\n";
  return out;
}

std::string TimelineText(const Report& report) {
  if (!report.program) return "";
  std::string out = "\ntimeline:\n";
  for (const TranscriptLine& line : report.program->transcript) out += FormatLine(line) + "\n";
  return out;
}

std::string JsonReport(const Report& report) {
  const Totals totals = TotalsOf(report.timeline);
  Json out;
  out["writes"] = {{"acknowledged", Acknowledged(report)},
                   {"lost", NumberOrNull(LostWrites(report))}};
  out["system"] = report.options.system;
  out["outcome"] = OutcomeName(report);
  out["seed"] = report.options.seed;
  out["seconds"] = report.seconds;
  out["replay"] = ReplayCommand(report.options);
  out["exit_code"] = ExitCode(report);
  out["verdict"] = VerdictName(report);
  out["why"] = report.check.why;
  out["problems"] = report.problems;
  out["not_proven"] = NotProven(report);
  out["enabled"] = FaultNames(report.options.faults);
  out["left_out"] = report.left_out;
  out["operations"] = {{"ok", totals.ok}, {"failed", totals.failed}, {"unknown", totals.unknown}};
  out["preloaded"] = {{"keys", report.data.keys},
                      {"bytes", report.data.bytes},
                      {"rewrites", report.data.acknowledged - report.data.keys},
                      {"lost", report.data.lost},
                      {"read_back", report.data.is_checked}};
  out["store"] = {{"flushes", NumberOrNull(report.store.flushes)},
                  {"merges", NumberOrNull(report.store.merges)},
                  {"blob_files", NumberOrNull(report.store.blob_files)},
                  {"snapshots", NumberOrNull(report.store.snapshots)}};
  out["latency_us"] = {{"p50", totals.p50_us}, {"p99", totals.p99_us}, {"max", totals.max_us}};
  out["watches"] = {{"watches", report.streams.watches}, {"events", report.streams.events}};
  out["leases"] = {{"leases", report.streams.leases},
                   {"promises", report.streams.promises},
                   {"latest_end_ns", report.streams.latest_end_ns}};
  out["locks"] = report.streams.locks;
  out["backup"] = {{"kept", report.backup.is_kept},
                   {"why_not", report.backup.why_not},
                   {"revisions", report.backup.revisions},
                   {"times", report.backup.times},
                   {"times_with_wrong_clocks", report.backup.loose_times},
                   {"gaps", report.backup.gaps}};
  out["errors"] = report.errors;
  out["machine"] = {{"links_late", report.machine.links_late},
                    {"processors_busy", report.machine.processors_busy},
                    {"calm_operations_per_second", CalmRate(report)}};
  out["power"] = {{"taken_back", report.power.changes},
                  {"files", report.power.files},
                  {"kept", report.power.kept}};
  out["ended_by_full_disk"] = report.ended_by_full_disk;
  out["history"] = report.history;
  out["faults"] = Json::array();
  for (const FaultSpan& fault : report.faults) {
    out["faults"].push_back({{"name", fault.name},
                             {"what", fault.what},
                             {"begin_ns", fault.begin_ns},
                             {"end_ns", fault.end_ns},
                             {"served_ns", fault.served_ns}});
  }
  out["leaders"] = Json::array();
  for (const LeaderChange& change : report.leaders) {
    out["leaders"].push_back(
        {{"at_ns", change.at_ns}, {"leader", change.leader}, {"term", change.term}});
  }
  out["timeline"] = Json::array();
  for (const Second& second : report.timeline) {
    out["timeline"].push_back({{"ok", second.ok},
                               {"failed", second.failed},
                               {"unknown", second.unknown},
                               {"p50_us", Percentile(second.latencies_us, 0.5)},
                               {"p99_us", Percentile(second.latencies_us, 0.99)},
                               {"max_us", Percentile(second.latencies_us, 1)}});
  }
  if (report.program) {
    out["failed"] = Culprit(report).empty() ? Json() : Json(Culprit(report));
    out["program"] = ProgramJson(report);
  }
  // The end of a node's log is cut at any byte, and errors are whatever a node answered.
  return out.dump(1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace raftkv::torture
