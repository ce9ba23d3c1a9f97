#include "backup/ownership.h"
#include <absl/strings/str_replace.h>
#include <fmt/core.h>
#include <algorithm>
#include "backup/histories.h"
#include "common/mutation.h"

namespace raftkv::backup {
namespace {

bool Overlap(const std::set<std::string>& a, const std::set<std::string>& b) {
  return std::ranges::find_first_of(a, b) != a.end();
}

bool IsWrittenAt(const Site& site, const Series& series) {
  if (site.series.contains(series.name) || Mutated(Mutation::kCloneOwnsSeries)) return true;
  if (series.is_locked()) return false;
  if (!series.label.owner.empty()) return Overlap(series.label.owner, site.addresses);
  // Older versions recorded the membership, wherever they ran.
  return !site.has_moved &&
         (series.label.peer_urls.empty() || Overlap(site.peer_urls, series.label.peer_urls));
}

// A rollback keeps the log, so its series can be compared entry by entry.
bool IsOfSameLog(const OwnLog& log, const Series& series) {
  // The names of its marks tell how far it goes, even without the key.
  if (!series.has_label) return log.site.series.contains(series.name);
  return series.id() == log.history.id || IsRollbackOf(series.label.history, log.history.id);
}

// Holds what the marks of a log's own series say.
struct OwnPast {
  std::set<std::string> series;
  std::set<std::string> known;
  int64_t written_ms = 0;
};

OwnPast ReadOwnPast(const OwnLog& log, const std::vector<Series>& all,
                    const std::set<std::string>& owned) {
  OwnPast past;
  for (const Series& series : all) {
    const Label& label = series.label;
    if (series.id() != log.history.id || !owned.contains(series.name)) continue;
    past.series.insert(series.name);
    if (raft::HaveForked(log.outline, {label.lineage, series.committed()})) continue;
    past.written_ms = std::max(past.written_ms, series.LastTimeMs());
    for (const auto& [name, marks] : label.known) {
      if (marks > 0) past.known.insert(name);
    }
    if (label.owner.empty())
      past.known.insert(label.diverged_from.begin(), label.diverged_from.end());
  }
  return past;
}

bool IsSuccessor(const Series& series, const OwnLog& log, const OwnPast& past) {
  if (Mutated(Mutation::kSupersededServes)) return false;
  if (DescendsFrom(series.label.history, log.history.id)) {
    // Older versions did not record which series they knew, so only the time can tell. Their
    // recovered clones list the original's addresses beside their own.
    return !series.label.owner.empty() ||
           (series.LastTimeMs() > past.written_ms &&
            std::ranges::includes(log.site.peer_urls, series.label.peer_urls));
  }
  // It may also have replaced this history by going back to a common ancestor.
  return !DescendsFrom(log.history, series.id()) &&
         std::ranges::any_of(past.series,
                             [&](const auto& own) { return series.label.known.contains(own); });
}

bool HasWritesOf(const Series& series, const OwnLog& log) {
  const bool differs = raft::DifferAt(log.outline.lineage, series.label.lineage, log.last_write);
  if (IsOfSameLog(log, series)) return log.last_write <= series.last() && !differs;
  const HistoryBranch* const branch = BranchOff(series.label.history, log.history.id);
  if (branch == nullptr || log.last_write > branch->position.index) return false;
  if (FindRecovery(series.label.history, log.history)) return !differs;
  // A restore has begun a new log since, so only the terms can be compared.
  const auto written_in = log.outline.lineage.At(log.last_write);
  return !branch->is_rollback && (!written_in || written_in->term <= branch->position.term);
}

int64_t RevisionOf(const Series& series) { return series.latest ? series.latest->revision : 1; }

}  // namespace

std::string AddressOf(const std::string& peer_url) {
  const std::string url = absl::StrReplaceAll(peer_url, {{"//localhost:", "//127.0.0.1:"}});
  return url.substr(url.rfind('/') + 1);
}

Site::Site(const Membership& members, NodeId self, const std::vector<std::string>& own_urls)
    : peer_urls(PeerUrlsOf(members)), removed_urls(peer_urls) {
  for (const std::string& url : own_urls) addresses.insert(AddressOf(url));
  std::set<std::string> recorded;
  for (const NodeId id : members.All()) {
    const auto info = members.info.find(id);
    if (info == members.info.end()) {
      // The first version kept the addresses only in the flags.
      if (members.voters.size() > 1) addresses.insert(fmt::format("{:x}", id.value()));
      continue;
    }
    for (const std::string& url : info->second.peer_urls) {
      removed_urls.erase(url);
      recorded.insert(AddressOf(url));
      // A standby goes on with the cluster's backup when it takes over.
      const bool may_lead = members.IsVoter(id) || !info->second.site.empty();
      if (id != self && may_lead) addresses.insert(AddressOf(url));
    }
  }
  has_moved = !recorded.empty() && !Overlap(recorded, addresses);
  if (!has_moved) return;
  peer_urls = {own_urls.begin(), own_urls.end()};
  removed_urls.clear();
}

std::set<std::string> OwnedBy(const Site& site, const std::vector<Series>& all) {
  std::set<std::string> owned;
  for (const Series& series : all) {
    if (!IsWrittenAt(site, series)) continue;
    owned.insert(series.name);
    owned.insert(series.label.inherited.begin(), series.label.inherited.end());
  }
  return owned;
}

bool HaveOtherOwners(const Series& a, const Series& b) {
  return !a.label.owner.empty() && !b.label.owner.empty() &&
         !Overlap(a.label.owner, b.label.owner) && !a.label.inherited.contains(b.name) &&
         !b.label.inherited.contains(a.name);
}

bool HoldsAllOf(const OwnLog& log, const Series& series) {
  const Index end = series.committed();
  return series.last() <= log.last &&
         !raft::DifferAt(log.outline.lineage, series.label.lineage, end) &&
         (log.applied < end || log.revision >= RevisionOf(series));
}

std::string NewerBackup::Describe() const {
  return fmt::format("series {} ({})", series.front().name, DescribeSeries(series.front()));
}

std::optional<NewerBackup> FindNewerBackup(const OwnLog& log, const std::vector<Series>& all) {
  if (log.history.id.none()) return std::nullopt;
  const std::set<std::string> owned = OwnedBy(log.site, all);
  const OwnPast past = ReadOwnPast(log, all, owned);
  // A cluster that has a backup of its own is never judged by a clone's.
  const bool is_new_here = past.series.empty() && log.site.series.empty();
  NewerBackup newer{.is_owned = false};
  for (const Series& series : all) {
    if (past.known.contains(series.name)) continue;
    const bool is_owned =
        owned.contains(series.name) || Overlap(series.label.inherited, past.series);
    if (IsOfSameLog(log, series)) {
      if ((!is_owned && !is_new_here) || HoldsAllOf(log, series) ||
          Mutated(Mutation::kRollbackUnnoticed))
        continue;
      newer.end = std::max(newer.end, series.last());
      newer.has_forked = newer.has_forked ||
                         raft::HaveForked(log.outline, {series.label.lineage, series.committed()});
    } else {
      if (!is_owned || !IsSuccessor(series, log, past)) continue;
      newer.has_successor = true;
    }
    newer.series.push_back(series);
    newer.revision = std::max(newer.revision, RevisionOf(series));
    newer.is_owned = newer.is_owned || is_owned;
    newer.has_all_writes = newer.has_all_writes && HasWritesOf(series, log);
  }
  if (newer.series.empty()) return std::nullopt;
  std::ranges::stable_sort(newer.series, std::greater(), [](const Series& series) {
    return std::pair(series.label.history.ancestors.size(), series.committed());
  });
  return newer;
}

}  // namespace raftkv::backup
