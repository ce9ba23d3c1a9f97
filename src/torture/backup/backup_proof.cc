#include "torture/backup/backup_proof.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/formats/moment.h"
#include "common/rng.h"
#include "torture/clients/observer.h"
#include "torture/judges/restore_judge.h"

namespace raftkv::torture {
namespace {

constexpr int64_t kNsPerMs = 1'000'000;
// A backup whose end is this near to the present no longer goes by a wrong clock.
constexpr int64_t kNearPresentMs = 2000;

// Holds a revision or a time, and the series that has it.
struct PickedMoment {
  int64_t value = 0;
  std::string series;
};

// Picks evenly from what the spans hold between `low` and `high`; nothing if they hold nothing.
std::optional<PickedMoment> PickMoment(const std::vector<BackupSpan>& spans,
                                       int64_t BackupSpan::* from, int64_t BackupSpan::* to,
                                       int64_t low, int64_t high, Rng* rng) {
  std::optional<PickedMoment> picked;
  uint64_t total = 0;
  for (const BackupSpan& span : spans) {
    const int64_t first = std::max(span.*from, low);
    const int64_t last = std::min(span.*to, high);
    if (first > last) continue;
    const auto size = static_cast<uint64_t>(last - first + 1);
    total += size;
    const uint64_t draw = rng->Below(total);
    if (draw < size) picked = {first + static_cast<int64_t>(draw), span.series};
  }
  return picked;
}

std::vector<std::string> GapsBetween(const std::vector<BackupSpan>& spans) {
  std::vector<std::string> gaps;
  for (size_t i = 1; i < spans.size(); ++i) {
    const BackupSpan& before = spans[i - 1];
    if (spans[i].from_ms <= before.to_ms) continue;
    gaps.push_back(fmt::format("{} ms between revisions {} and {}", spans[i].from_ms - before.to_ms,
                               before.to_revision, spans[i].from_revision));
  }
  return gaps;
}

}  // namespace

BackupProof::BackupProof(Options options, BackupTools tools)
    : options_(std::move(options)),
      tools_(std::move(tools)),
      zero_ms_(NowMs() - NowNs() / kNsPerMs) {}

std::vector<std::string> BackupProof::NodeFlags() const {
  const std::pair<std::string, std::string> ours[] = {
      {"--backup-to", tools_.place()},
      {"--backup-lag", "1s"},
      {"--backup-full-every", std::to_string(options_.FullCopySeconds()) + "s"}};
  std::vector<std::string> flags = options_.node_flags;
  for (const auto& [name, value] : ours) {
    if (!options_.HasNodeFlag(name)) flags.push_back(name + "=" + value);
  }
  return flags;
}

Status BackupProof::WaitUntilItHas(int64_t revision, double seconds) const {
  return Until(seconds, [&]() -> Status {
    const int64_t asked_ms = NowMs();
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<BackupSpan> spans, tools_.List());
    if (spans.empty()) return {Code::kUnavailable, "the backup has no full copy"};
    const BackupSpan& last = spans.back();
    if (last.to_revision >= revision && last.to_ms >= asked_ms - kNearPresentMs &&
        last.to_ms <= NowMs() + kNearPresentMs) {
      return Status::Ok();
    }
    return {Code::kUnavailable,
            fmt::format("the backup ends at revision {} and {}, and not at revision {} and now",
                        last.to_revision, FormatMoment(last.to_ms), revision)};
  });
}

Status BackupProof::Judge(const RunRecord& run, BackupReport* report) const {
  RAFTKV_RETURN_IF_ERROR(tools_.Verify());
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<BackupSpan> spans, tools_.List());
  report->gaps = GapsBetween(spans);
  const auto compare = [&](const std::string& what, const std::vector<std::string>& flags,
                           const RevisionBounds& bounds) -> Status {
    RAFTKV_ASSIGN_OR_RETURN(const auto restored, tools_.Restore(flags, run.prefix));
    const std::string wrong = WrongWithRestore(run.history, bounds, restored);
    if (!wrong.empty()) {
      report->wrong.push_back("the restore of " + tools_.place() + " to " + what +
                              " is wrong: " + wrong);
    }
    return Status::Ok();
  };
  // The history ends with a write that was made after all others had ended.
  RAFTKV_RETURN_IF_ERROR(compare("its end", {}, {.least = run.history.last}));

  int64_t busy_until_ns = 0;
  for (const check::Operation& op : run.operations) {
    busy_until_ns = std::max(busy_until_ns, op.invoke_ns);
  }
  Rng rng(options_.seed * 1000117);
  for (int i = 0; i < options_.RestoreCount() && report->wrong.empty(); ++i) {
    const auto time = i % 2 == 0 ? std::nullopt
                                 : PickMoment(spans, &BackupSpan::from_ms, &BackupSpan::to_ms,
                                              zero_ms_, zero_ms_ + busy_until_ns / kNsPerMs, &rng);
    if (time) {
      const int64_t at_ns = (time->value - zero_ms_) * kNsPerMs;
      const int64_t slack_ns = SlackAt(run.faults, at_ns);
      const std::string to = fmt::format("@{}.{:03}", time->value / 1000, time->value % 1000);
      RAFTKV_RETURN_IF_ERROR(
          compare(fmt::format("{} ({:.3f} s into the run)", to, static_cast<double>(at_ns) / 1e9),
                  {"--to=" + to}, BoundsAt(run.operations, at_ns, slack_ns)));
      ++report->times;
      if (slack_ns > SlackAt({}, at_ns)) ++report->loose_times;
    } else if (const auto revision =
                   PickMoment(spans, &BackupSpan::from_revision, &BackupSpan::to_revision, 1,
                              run.history.last, &rng)) {
      // Two series may have the same revision, and raftkvctl then asks which is meant.
      const auto compare_at = [&](int64_t value) {
        const std::string to = std::to_string(value);
        return compare("revision " + to, {"--to=" + to, "--series=" + revision->series},
                       {value, value});
      };
      Status status = compare_at(revision->value);
      // Leases that end together make several revisions at once. raftkvctl names the one before.
      constexpr std::string_view kInstead = "use revision:";
      if (const size_t at = status.message().find(kInstead); at != std::string::npos) {
        status = compare_at(std::stoll(status.message().substr(at + kInstead.size())));
      }
      RAFTKV_RETURN_IF_ERROR(status);
      ++report->revisions;
    }
  }
  return Status::Ok();
}

}  // namespace raftkv::torture
