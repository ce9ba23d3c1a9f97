#include "backup/histories.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "backup/ownership.h"
#include "common/formats/moment.h"
#include "common/mutation.h"
#include "store/records/calendar_notes.h"

namespace raftkv::backup {
namespace {

bool HaveIds(const Series& a, const Series& b) { return !a.id().none() && !b.id().none(); }

bool IsUnreadable(const Series& series) { return !series.has_label && series.calendar.empty(); }

bool HaveSameFirstNote(const Series& a, const Series& b) {
  return !a.calendar.empty() && !b.calendar.empty() &&
         store::NotesOf(a.calendar).front() == store::NotesOf(b.calendar).front();
}

std::optional<store::AppliedNote> FirstNoteOnlyIn(const Series& series, const Series& other) {
  const std::vector<store::AppliedNote> known = store::NotesOf(other.calendar);
  for (const store::AppliedNote& note : store::NotesOf(series.calendar)) {
    if (std::ranges::count(known, note) == 0) return note;
  }
  return std::nullopt;
}

bool HasAncestor(const Series& series, HistoryId id, ClusterId cluster) {
  return std::ranges::any_of(series.label.history.ancestors, [&](const HistoryBranch& branch) {
    return branch.id == id && branch.cluster == cluster;
  });
}

// Counts the restores and recoveries that have kept the cluster id. Older versions made none.
ptrdiff_t BranchesWithinCluster(const Series& series) {
  return std::ranges::count(series.label.history.ancestors, series.cluster,
                            &HistoryBranch::cluster);
}

}  // namespace

// A recovery changes the cluster id, but not the flags.
bool HasOrHadClusterId(const Series& series, ClusterId cluster) {
  return series.cluster == cluster ||
         std::ranges::count(series.label.history.ancestors, cluster, &HistoryBranch::cluster) > 0;
}

bool SharePeerUrl(const Series& a, const Series& b) {
  return std::ranges::find_first_of(a.label.peer_urls, b.label.peer_urls) !=
         a.label.peer_urls.end();
}

bool AreOfOneHistory(const Series& a, const Series& b) {
  if (a.name == b.name) return true;
  if (HaveIds(a, b)) return a.id() == b.id();
  return a.cluster == b.cluster && HaveSameFirstNote(a, b) &&
         BranchesWithinCluster(a) == BranchesWithinCluster(b) &&
         (SharePeerUrl(a, b) || a.label.peer_urls.empty() || b.label.peer_urls.empty());
}

bool IsAncestor(const Series& earlier, const Series& later) {
  if (AreOfOneHistory(earlier, later)) return false;
  if (!earlier.id().none() && HasAncestor(later, earlier.id(), earlier.cluster)) return true;
  if (!HaveSameFirstNote(earlier, later)) return false;
  if (earlier.id().none()) {
    // Older versions did not record their restores, which always changed the cluster id.
    return (earlier.cluster != later.cluster && earlier.BeganMs() <= later.BeganMs()) ||
           BranchesWithinCluster(earlier) < BranchesWithinCluster(later);
  }
  // `later` was restored to a moment at which `earlier` had no id yet.
  return HasAncestor(later, HistoryId(), earlier.cluster) &&
         !HasAncestor(earlier, HistoryId(), earlier.cluster);
}

bool AreRelated(const Series& a, const Series& b) {
  if (AreOfOneHistory(a, b) || IsAncestor(a, b) || IsAncestor(b, a)) return true;
  return !a.label.history.ancestors.empty() && !b.label.history.ancestors.empty() &&
         HaveSameFirstNote(a, b);
}

bool LeadsTo(const Series& earlier, const Series& later) {
  if (AreOfOneHistory(earlier, later) && HaveOtherOwners(earlier, later)) return false;
  if (raft::DifferAt(earlier.label.lineage, later.label.lineage, earlier.last())) return false;
  if (earlier.last() > later.last() || earlier.label.diverged_from.contains(later.name) ||
      later.label.diverged_from.contains(earlier.name) || !HaveSameFirstNote(earlier, later)) {
    return false;
  }
  const std::vector<store::AppliedNote> notes = store::NotesOf(later.calendar);
  if (notes.size() < store::kPeriodsMax && FirstNoteOnlyIn(earlier, later)) return false;
  // An old copy of a directory notes its start at an entry that the original had long passed. Only
  // files of changes count here, because marks also cover entries without commands.
  const std::optional<store::AppliedNote> next = FirstNoteOnlyIn(later, earlier);
  return !next || next->note.after_index >= earlier.end();
}

bool MayLeadTo(const Series& locked, const Series& later) {
  return locked.end() <= later.end() && !later.label.diverged_from.contains(locked.name);
}

bool MayBeNewer(const Series& unreadable, const Series& other) {
  // A restore may have changed the id. But a series that ran beside `other` is a stranger's.
  if (!HasOrHadClusterId(other, unreadable.cluster)) {
    constexpr int64_t kRoundingMs = 1000;
    return unreadable.BeganMs() + kRoundingMs > other.LastTimeMs();
  }
  if (unreadable.LastTimeMs() >= other.LastTimeMs()) return true;
  // The names of format 1 don't tell when a series ended.
  return unreadable.mark_name.number == 0 && other.mark_name.number == 0 &&
         (unreadable.BeganMs() >= other.BeganMs() ||
          (unreadable.cluster == other.cluster && unreadable.end() > other.end()));
}

bool MayBeHalfCopied(const Series& series, const Series* newest) {
  // Without a whole series beside it, one that has a full copy is restored as far as it goes.
  if (series.HasOrHadCopy() && (series.has_label || newest == nullptr || !newest->has_label))
    return false;
  if (series.latest || series.is_locked() || Mutated(Mutation::kHalfBackupIgnored)) return false;
  if (newest == nullptr) return true;
  // A leader that dies before its first mark leaves such a series too, but the next one has seen it.
  const Label& label = newest->label;
  if (label.known.contains(series.name) || label.inherited.contains(series.name)) return false;
  const bool is_stranger = !series.calendar.empty() && !HaveSameFirstNote(series, *newest) &&
                           !HasOrHadClusterId(*newest, series.cluster);
  return !is_stranger && (!label.owner.empty() || series.BeganMs() >= newest->BeganMs());
}

bool WasLeftUnasked(const Series& other, const Series& own) {
  const std::vector<HistoryBranch>& ancestors = own.label.history.ancestors;
  if (ancestors.empty() || !ancestors.front().is_rollback || own.label.is_accepted ||
      other.id() == own.id())
    return false;
  const HistoryBranch& parent = ancestors.front();
  return other.id() == parent.id ? !LeadsTo(other, own)
                                 : HasAncestor(other, parent.id, parent.cluster);
}

bool AreOfOneLog(const Series& a, const Series& b) {
  // The only voter keeps its log when it is recovered.
  const auto goes_on = [](const Series& earlier, const Series& later) {
    const bool is_recovered = earlier.cluster == later.cluster && IsAncestor(earlier, later) &&
                              FindRecovery(later.label.history, earlier.label.history);
    return (is_recovered || AreOfOneHistory(earlier, later)) && LeadsTo(earlier, later);
  };
  return a.name == b.name || goes_on(a, b) || goes_on(b, a);
}

std::optional<int64_t> PartedAtMs(const Series& own, const Series& other) {
  const std::optional<store::AppliedNote> first = FirstNoteOnlyIn(own, other);
  if (!first) return std::nullopt;
  return static_cast<int64_t>(first->clock_ms) + first->note.offset_ms;
}

std::string DescribeSeries(const Series& series) {
  if (IsUnreadable(series)) {
    return "series " + series.name + ", which can't be read: " + series.latest_fault.message();
  }
  std::string text = DescribeHistory(series.label.history);
  if (!series.label.peer_urls.empty()) text += ", members";
  for (const std::string& url : series.label.MemberUrls()) text += " " + url;
  if (!series.copies.empty() && !series.calendar.empty()) {
    text += ", from " + FormatMoment(series.MomentOf(series.copies.front()).time_ms);
  }
  if (series.latest) text += " to " + Describe({series.latest->time_ms(), series.latest->revision});
  return text;
}

std::string FlagToChoose(const Series& series, const std::vector<const Series*>& others) {
  const bool is_id_enough =
      !series.id().none() && std::ranges::none_of(others, [&series](const Series* other) {
        return (AreOfOneHistory(series, *other) ||
                IsRollbackOf(other->label.history, series.id())) &&
               !AreOfOneLog(series, *other);
      });
  return is_id_enough ? "--history " + HistoryIdText(series.id()) : "--series " + series.name;
}

std::vector<const Series*> LastOfEachLog(const std::vector<const Series*>& all) {
  // One that can't be restored yet must not hide one that can.
  const auto rank = [](const Series* series) {
    return std::pair(series->HasOrHadCopy(), series->last());
  };
  std::vector<const Series*> last;
  for (const Series* series : all) {
    const auto same = std::ranges::find_if(
        last, [series](const Series* other) { return AreOfOneLog(*series, *other); });
    if (same == last.end()) {
      last.push_back(series);
    } else if (rank(series) > rank(*same)) {
      *same = series;
    }
  }
  return last;
}

std::string ListChoices(const std::vector<const Series*>& choices) {
  std::string text;
  for (const Series* series : choices) {
    text += fmt::format("\n  {}  ({})", FlagToChoose(*series, choices), DescribeSeries(*series));
  }
  return text;
}

std::vector<Series> FindBackupsOf(const std::vector<Series>& all, ClusterId cluster_of_flags,
                                  const std::vector<std::string>& peer_urls) {
  Series node;
  node.label.peer_urls.insert(peer_urls.begin(), peer_urls.end());
  std::vector<const Series*> found;
  for (const Series& series : all) {
    if (!series.HasOrHadCopy() && Mutated(Mutation::kHalfBackupIgnored)) continue;
    // A series under another key shows only its cluster id. Other clusters may share the place.
    if (HasOrHadClusterId(series, cluster_of_flags) || SharePeerUrl(series, node)) {
      found.push_back(&series);
    }
  }
  std::vector<Series> last;
  for (const Series* series : LastOfEachLog(found)) last.push_back(*series);
  std::ranges::stable_sort(last, std::greater(), &Series::LastTimeMs);
  // Clocks may be wrong, so a series that has replaced others comes before them.
  std::ranges::stable_partition(last, [&found](const Series& series) {
    return std::ranges::none_of(found,
                                [&](const Series* other) { return other->Supersedes(series); });
  });
  return last;
}

std::vector<ForeignSeries> FindForeignSeries(const Series& own, const std::vector<Series>& others) {
  std::vector<ForeignSeries> found;
  for (const Series& other : others) {
    const bool is_of_copy =
        (HaveIds(own, other) && !AreDifferent(own.label.history, {}, other.label.history, {}));
    const bool has_our_address = SharePeerUrl(other, own) && !HaveOtherOwners(other, own);
    const bool is_elsewhere =
        is_of_copy && !has_our_address && !own.label.inherited.contains(other.name);
    if (!other.HasOrHadCopy() && !is_elsewhere && !other.label.diverged_from.contains(own.name))
      continue;
    if (other.cluster != own.cluster && !SharePeerUrl(other, own)) continue;
    const bool was_left = WasLeftUnasked(other, own);
    if (!is_elsewhere && !was_left && (AreOfOneLog(other, own) || IsAncestor(other, own))) continue;
    // Whoever restored or recovered this cluster has chosen among what was there before.
    const bool is_unchosen = was_left || own.label.history.ancestors.empty() ||
                             AreOfOneHistory(own, other) || IsAncestor(own, other);
    const bool was_given_up = has_our_address && other.id() != own.id() && own.Supersedes(other);
    found.push_back({other.name, DescribeSeries(other), FlagToChoose(other, {&own}),
                     has_our_address && HasOrHadClusterId(other, own.cluster) && is_unchosen,
                     other.is_locked() && MayLeadTo(other, own), is_of_copy && !was_given_up,
                     has_our_address});
  }
  return found;
}

}  // namespace raftkv::backup
