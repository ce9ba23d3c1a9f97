#include "torture/judges/lease_judge.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

namespace raftkv::torture {
namespace {

constexpr size_t kWrongMax = 10;

std::string Seconds(int64_t ns) { return fmt::format("{:.3f} s", static_cast<double>(ns) / 1e9); }

std::string Name(int64_t lease) { return "lease " + std::to_string(lease); }

class LeaseJudge {
 public:
  LeaseJudge(const StoreHistory& history, const std::string& prefix) {
    size_t begin = 0;
    while (begin < history.events.size()) {
      size_t end = begin;
      const int64_t revision = history.events[begin].now->mod_revision;
      while (end < history.events.size() && history.events[end].now->mod_revision == revision) {
        ++end;
      }
      for (size_t i = begin; i < end; ++i) {
        if (history.events[i].now->key.starts_with(prefix)) Play(history.events[i]);
      }
      CheckWhole(revision);
      begin = end;
    }
  }

  void Judge(LeaseRecord lease) {
    const auto deleted = deleted_.find(lease.id);
    if (deleted != deleted_.end()) {
      lease.losses.push_back({deleted->second->seen_ns, Describe(*deleted->second)});
    }
    if (lease.promises.empty() || lease.losses.empty()) return;
    const LeaseRecord::Promise& promise =
        *std::max_element(lease.promises.begin(), lease.promises.end(),
                          [](const auto& a, const auto& b) { return a.until_ns < b.until_ns; });
    const LeaseRecord::Loss& loss =
        *std::min_element(lease.losses.begin(), lease.losses.end(),
                          [](const auto& a, const auto& b) { return a.seen_ns < b.seen_ns; });
    if (loss.seen_ns < std::min(promise.until_ns, lease.revoked_ns)) {
      Wrong(Name(lease.id) + " ended at least " + Seconds(promise.until_ns - loss.seen_ns) +
            " early: a " + promise.by + " that was sent at " + Seconds(promise.asked_ns) +
            " promised it until " + Seconds(promise.until_ns) + ", but at " +
            Seconds(loss.seen_ns) + " came: " + loss.what);
    }
    if (lease.revoked_ns == check::kNever) {
      verdict_.latest_end_ns = std::max(verdict_.latest_end_ns, loss.seen_ns - promise.until_ns);
    }
  }

  LeaseVerdict Take() { return std::move(verdict_); }

 private:
  void Wrong(const std::string& what) {
    if (verdict_.wrong.size() < kWrongMax) verdict_.wrong.push_back(what);
  }

  void Play(const Event& event) {
    const SeenVersion& now = *event.now;
    const int64_t before = LeaseOf(now.key);
    if (before != 0) keys_[before].erase(now.key);
    if (!now.is_delete) {
      lease_of_[now.key] = now.lease;
      if (now.lease != 0) keys_[now.lease].insert(now.key);
      if (now.lease != 0 && deleted_.contains(now.lease)) {
        Wrong(Describe(*event.now) + " has " + Name(now.lease) + ", which was over");
      }
      return;
    }
    lease_of_.erase(now.key);
    if (before == 0) {
      Wrong(Describe(*event.now) + " came, though the key had no lease and nobody deleted it");
    } else {
      deleted_.emplace(before, event.now);
      ended_.insert(before);
    }
  }

  // All keys of a lease go in one revision.
  void CheckWhole(int64_t revision) {
    for (const int64_t lease : ended_) {
      const std::set<std::string>& left = keys_[lease];
      if (!left.empty()) {
        Wrong(Name(lease) + " ended at revision " + std::to_string(revision) + " and left " +
              check::Quote(*left.begin()));
      }
      keys_.erase(lease);
    }
    ended_.clear();
  }

  int64_t LeaseOf(const std::string& key) const {
    const auto found = lease_of_.find(key);
    return found == lease_of_.end() ? 0 : found->second;
  }

  LeaseVerdict verdict_;
  std::map<std::string, int64_t> lease_of_;        // of the keys that exist
  std::map<int64_t, std::set<std::string>> keys_;  // by lease
  std::map<int64_t, const SeenVersion*> deleted_;  // by lease: the first of its keys that went
  std::set<int64_t> ended_;                        // leases, in this revision
};

}  // namespace

LeaseVerdict JudgeLeases(const StoreHistory& history, const std::string& prefix,
                         const std::vector<LeaseRecord>& leases) {
  LeaseJudge judge(history, prefix);
  for (const LeaseRecord& lease : leases) judge.Judge(lease);
  return judge.Take();
}

}  // namespace raftkv::torture
