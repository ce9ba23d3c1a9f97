#include "sim/judges/loss_judge.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/judges/backup_judge.h"

namespace raftkv::sim {
namespace {

// A member looks for the nodes that it has left behind every five seconds, and each look may take two.
constexpr uint64_t kNoticeWithinUs = 15 * kSecond;

// The operator of a recovery has agreed that there are two clusters if the others still run.
bool WasRecoveredBeside(const Cluster* own, const Cluster* other) {
  std::set<const Cluster*> line;
  for (; other != nullptr; other = other->parent) line.insert(other);
  for (; own != nullptr && !line.contains(own); own = own->parent) {
    if (own->is_recovered) return true;
  }
  return false;
}

}  // namespace

void LossJudge::NoteWhoIsCutOff() {
  for (const auto& host : world_->hosts) {
    if (host->is_cut_off) cut_off_at_[host.get()] = world_->now();
  }
  world_->At(100 * kMillisecond, [this] { NoteWhoIsCutOff(); });
}

bool LossJudge::HasLongReached(const Host& host, const Host& other) const {
  return std::ranges::all_of(std::array{&host, &other}, [this](const Host* each) {
    const auto cut_off = cut_off_at_.find(each);
    const uint64_t since =
        std::max(each->runs_since, cut_off == cut_off_at_.end() ? 0 : cut_off->second);
    return each->runs() && since + kNoticeWithinUs < world_->now();
  });
}

void LossJudge::OnStarted(const Host& host) {
  std::set<uint64_t>& backed_up = backed_up_at_start_[&host] = {};
  for (const auto& [id, write] : owed_) {
    // A working cluster outlives a mistaken recovery.
    const bool has_run_beside = WasRecoveredBeside(write.cluster, host.cluster()) &&
                                served_at_[host.cluster()] > write.cluster->begun_at;
    if (write.site == host.site() && world_->backups->CanRestore(id) && !has_run_beside &&
        !WasRecoveredBeside(host.cluster(), write.cluster)) {
      backed_up.insert(id);
    }
  }
  // A member that rejoins running ones goes by what they have found.
  for (const auto& other : world_->hosts) {
    if (other.get() == &host || !other->runs() || other->cluster() != host.cluster() ||
        host.is_cut_off || other->is_cut_off)
      continue;
    const std::set<uint64_t>& theirs = backed_up_at_start_[other.get()];
    std::erase_if(backed_up, [&theirs](uint64_t id) { return !theirs.contains(id); });
  }
}

void LossJudge::OnAcknowledged(const Host& host, uint64_t write) {
  // Other faults keep nodes from knowing.
  if (!world_->plan().HasOnly(Fault::kMishap) || !host.runs()) return;
  if (!std::exchange(is_watching_, true)) NoteWhoIsCutOff();
  const Cluster* const own = host.cluster();
  if (own->site != host.site()) return;
  for (const auto& [id, owed] : owed_) {
    if (owed.site != host.site() || given_up_.contains(owed.cluster) ||
        own->checker.writes().contains(id)) {
      continue;
    }
    if (backed_up_at_start_[&host].contains(id)) {
      throw Violation(fmt::format("{} serves without write {}, which the backup had at its start",
                                  host.name(), id));
    }
    if (owed.at + kNoticeWithinUs > world_->now()) continue;
    for (const auto& other : world_->hosts) {
      if (other->site() != host.site() || !HasLongReached(host, *other) ||
          other->cluster()->root != own->root) {
        continue;
      }
      const auto& theirs = other->cluster()->checker.writes();
      if (theirs.contains(id) && theirs.at(id).index <= other->node.core().commit()) {
        throw Violation(fmt::format("{} serves without write {}, which {} has", host.name(), id,
                                    other->name()));
      }
    }
  }
  served_at_[own] = world_->now();
  owed_[write] = {host.site(), own, world_->now()};
}

void LossJudge::GiveUp(int site, const std::function<bool(uint64_t, const Write&)>& is_meant) {
  std::erase_if(owed_, [&](const auto& each) {
    return each.second.site == site && is_meant(each.first, each.second);
  });
}

void LossJudge::GiveUpAllSoFar(int site) {
  GiveUp(site, [](uint64_t, const Write&) { return true; });
}

void LossJudge::GiveUpAllButBackup(int site, const Cluster* restored) {
  GiveUp(site, [&](uint64_t id, const Write&) {
    return !world_->backups->CanRestore(id) ||
           (restored != nullptr && !restored->checker.writes().contains(id));
  });
}

void LossJudge::OnGoingAlone(const Truth& survivor) {
  const auto& writes = survivor.cluster->checker.writes();
  GiveUp(survivor.site, [&](uint64_t id, const Write& write) {
    if (write.cluster != survivor.cluster) return !writes.contains(id);
    return !writes.contains(id) || !survivor.log.Holds(writes.at(id));
  });
}

void LossJudge::OnAgreed(int site, const start::Choice& choice) {
  const Host* kept = nullptr;
  for (const auto& host : world_->hosts) {
    const bool is_kept =
        host->site() == site && std::ranges::contains(choice.kept(), host->flags.name);
    if (is_kept && host->truth() != nullptr && host->truth()->cluster != nullptr) kept = host.get();
  }
  if (choice.name() == "restore" && choice.is_default()) return GiveUpAllButBackup(site);
  if (kept == nullptr) return GiveUpAllSoFar(site);
  // Whatever the kept member has stays owed.
  const Cluster* const cluster = kept->truth()->cluster;
  const Index commit = kept->runs() ? kept->node.core().commit() : Index();
  GiveUp(site, [&](uint64_t id, const Write&) {
    return !cluster->checker.writes().contains(id) ||
           cluster->checker.writes().at(id).index > commit;
  });
  for (const auto& host : world_->hosts) {
    if (host->site() == site && host->runs() && host->cluster() != cluster &&
        std::ranges::contains(choice.gives_up(), "history " + HistoryIdText(host->history_id()))) {
      GiveUpHistory(host->cluster());
    }
  }
}

}  // namespace raftkv::sim
