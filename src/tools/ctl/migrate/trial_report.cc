#include "tools/ctl/migrate/trial_report.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

std::string ClusterText(const ClusterFacts& cluster) {
  return fmt::format("{}, read {}, page {}", HumanBytes(static_cast<uint64_t>(cluster.bytes)),
                     cluster.probes.Text(), cluster.pages.Text());
}

std::string ComparisonText(const TrialFacts& facts) {
  if (facts.equal_at == 0) return "not compared yet";
  return fmt::format("equal at revision {} (full comparisons: {})", facts.equal_at, facts.passes);
}

}  // namespace

void ReadTimes::Add(std::chrono::nanoseconds duration) {
  constexpr size_t kKept = 100;
  latest_.push_back(duration);
  if (latest_.size() > kKept) latest_.pop_front();
}

std::string ReadTimes::Text() const {
  if (latest_.empty()) return "not timed";
  std::vector sorted(latest_.begin(), latest_.end());
  std::ranges::sort(sorted);
  return fmt::format("{:.2f} ms",
                     std::chrono::duration<double, std::milli>(sorted[sorted.size() / 2]).count());
}

std::chrono::duration<double> TrialReport::Lag(int64_t newest, int64_t copied, Time now) {
  if (uncopied_.empty() || uncopied_.back().first < newest) uncopied_.emplace_back(newest, now);
  while (!uncopied_.empty() && uncopied_.front().first <= copied) uncopied_.pop_front();
  return now - (uncopied_.empty() ? now : uncopied_.front().second);
}

std::vector<std::string> TrialReport::Update(const TrialFacts& facts, Time now) {
  const bool is_way_back = direction_ == Direction::kToSource;
  const char* const name = is_way_back ? "source" : "target";
  const ClusterFacts& original = is_way_back ? facts.target : facts.source;
  const ClusterFacts& copy = is_way_back ? facts.source : facts.target;
  const std::chrono::duration<double> lag = Lag(original.revision, copy.revision, now);
  const std::string behind =
      fmt::format("{} revisions ({:.1f} s) behind",
                  std::max<int64_t>(original.revision - copy.revision, 0), lag.count());

  Trouble trouble = Trouble::kNone;
  std::vector<std::string> lines;
  if (const Status& failure = copy.status.ok() ? original.status : copy.status; !failure.ok()) {
    trouble = Trouble::kNoResponse;
    lines.push_back(fmt::format("warning: the {} may lack the writes after revision {}; {}", name,
                                copy.revision, failure.message()));
  } else if (lag > lag_max_) {
    trouble = Trouble::kLag;
    lines.push_back(fmt::format("warning: the {} is not keeping up: it is {}", name, behind));
  } else if (copy.quota_bytes > 0 && copy.bytes > copy.quota_bytes / 10 * 9) {
    trouble = Trouble::kQuota;
    lines.push_back(fmt::format("warning: the {} has used over 90% of its quota of {}", name,
                                HumanBytes(static_cast<uint64_t>(copy.quota_bytes))));
  }
  const bool is_compared = facts.equal_at > 0;
  if (trouble == trouble_ && is_compared == was_compared_ && now < next_report_) return {};
  trouble_ = trouble;
  was_compared_ = is_compared;
  next_report_ = now + interval_;
  if (trouble == Trouble::kNoResponse) return lines;
  lines.push_back(fmt::format("the {} is {}; {}; source: {}; target: {}", name, behind,
                              trouble == Trouble::kLag ? "not current" : ComparisonText(facts),
                              ClusterText(facts.source), ClusterText(facts.target)));
  return lines;
}

}  // namespace raftkv::tools::ctl
