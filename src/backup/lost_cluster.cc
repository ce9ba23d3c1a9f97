#include "backup/lost_cluster.h"

#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "backup/histories.h"
#include "backup/ownership.h"
#include "backup/rebuild.h"
#include "common/events/events.h"
#include "common/identity.h"
#include "store/snapshot/restore.h"

namespace raftkv::backup {
namespace {

using SeriesList = std::vector<const Series*>;

// For a series whose own mark can't be read. See Pace in planner.h.
constexpr int64_t kIdlePauseMaxMs = 60'000;

// The advice of the other files in this folder names raftkvctl's flags, and takes several lines.
Status ErrInDoubt(const std::string& advice) {
  return {Code::kFailedPrecondition,
          absl::StrReplaceAll(advice, {{"--history or --series", "--restore-history"},
                                       {"--history", "--restore-history"},
                                       {"--series", "--restore-history"},
                                       {"\n ", ""}})};
}

SeriesList Those(const std::vector<Series>& all, const std::function<bool(const Series&)>& fits) {
  SeriesList those;
  for (const Series& series : all) {
    if (fits(series)) those.push_back(&series);
  }
  return those;
}

SeriesList WithRelatives(const std::vector<Series>& all, const SeriesList& some) {
  return Those(all, [&](const Series& series) {
    return std::ranges::any_of(some, [&](const Series* one) { return AreRelated(*one, series); });
  });
}

bool HasUnknownOwner(const Series& series) { return series.label.peer_urls.empty(); }

// The time decides only among series of which none has replaced another.
const Series* NewestOf(const SeriesList& some) {
  return std::ranges::max(some, {}, [&some](const Series* series) {
    const auto replaces = [series](const Series* other) { return other->Supersedes(*series); };
    return std::pair(std::ranges::none_of(some, replaces), series->LastTimeMs());
  });
}

// Names and tokens repeat between clusters, so only addresses count.
bool RanHere(const Series& series, const LostCluster& lost) {
  return std::ranges::any_of(series.label.peer_urls, [&](const std::string& url) {
    const bool is_default = AddressOf(url) == kDefaultAddress;
    const std::set<std::string>& owner = series.label.owner;
    if (!owner.empty() && !owner.contains(AddressOf(url))) return false;
    return lost.peer_urls.contains(url) && (!is_default || HasOrHadClusterId(series, lost.cluster));
  });
}

StatusOr<SeriesList> ChosenByFlag(const std::vector<Series>& all, const std::string& flag) {
  SeriesList named = Those(all, [&flag](const Series& series) {
    return series.name == flag ||
           (!series.id().none() && absl::StartsWithIgnoreCase(HistoryIdText(series.id()), flag));
  });
  const auto is_same = [&named](const Series* each) { return AreOfOneHistory(*each, *named[0]); };
  if (!named.empty() && std::ranges::all_of(named, is_same)) return named;
  return ErrInDoubt(fmt::format(
      "--restore-history {} fits {} of the backups:{}", flag, named.empty() ? "none" : "several",
      all.empty() ? " there are none"
                  : ListChoices(LastOfEachLog(Those(all, &Series::HasOrHadCopy)))));
}

StatusOr<SeriesList> ChosenByAddress(const std::vector<Series>& all, const LostCluster& lost) {
  // Relatives count, because the cluster may have moved away and gone on.
  SeriesList chosen =
      WithRelatives(all, Those(all, [&](const Series& each) { return RanHere(each, lost); }));
  // But a relative that has run elsewhere while this cluster ran here is a clone, or its original.
  std::erase_if(chosen, [&](const Series* other) {
    const auto ran_beside = [&](const Series& own) {
      const bool is_source =
          IsAncestor(*other, own) && !IsRollbackOf(own.label.history, other->id());
      return RanHere(own, lost) && own.label.known.contains(other->name) && !is_source &&
             !own.label.inherited.contains(other->name) &&
             !other->label.inherited.contains(own.name);
    };
    return !RanHere(*other, lost) && std::ranges::any_of(all, ran_beside);
  });
  if (!chosen.empty() && RanHere(*NewestOf(chosen), lost)) return chosen;
  // Both its addresses and its id may have changed.
  if (chosen.empty()) chosen = Those(all, std::not_fn(HasUnknownOwner));
  if (chosen.empty()) return chosen;
  return ErrInDoubt(
      "the backup may be another cluster's, because its members had other addresses or names. If "
      "it is, give this cluster its own --backup-to. To restore it, give all members one of these "
      "flags:" +
      ListChoices(LastOfEachLog(chosen)));
}

// Returns why `series`, which is not chosen, may have writes that `newest` lacks, or "".
std::string DoubtAbout(const Series& series, const Series* newest, const LostCluster& lost) {
  if (MayBeHalfCopied(series, newest))
    return "series " + series.name +
           ", which has no intact mark. If it is being copied, wait for that";
  if (newest != nullptr && newest->Supersedes(series)) return "";
  if (!series.latest || HasUnknownOwner(series)) {
    if (!series.HasOrHadCopy() && !series.is_locked()) return "";
    // Not even the cluster id in its name rules it out, because that changes with the members.
    const bool is_older =
        newest != nullptr && !MayBeNewer(series, *newest) &&
        (series.BeganMs() < newest->BeganMs() ||
         (series.mark_name.number > 0 && series.LastTimeMs() < newest->LastTimeMs()));
    return is_older
               ? ""
               : DescribeSeries(series) + ". Check --backup-key-file and --backup-old-key-file";
  }
  if (series.HasOrHadCopy()) return "";
  const bool has_more =
      newest == nullptr
          ? series.latest->revision > 1 || RanHere(series, lost)
          : (RanHere(series, lost) || AreRelated(series, *newest)) &&
                (series.Supersedes(*newest) || series.LastTimeMs() > newest->LastTimeMs()) &&
                (!newest->latest || series.latest->revision > newest->latest->revision);
  return has_more ? "series " + series.name +
                        ", which can't be restored, because its first full copy was never finished"
                  : "";
}

Status CheckNothingIsHidden(const std::vector<Series>& every, const SeriesList& chosen,
                            const Series* newest, const LostCluster& lost) {
  if (newest != nullptr && (!lost.to.is_newest() || lost.history == newest->name))
    return Status::Ok();
  for (const Series& series : every) {
    const std::string doubt = DoubtAbout(series, newest, lost);
    const bool is_chosen = std::ranges::count(chosen, series.name, &Series::name) > 0;
    if (doubt.empty() || (is_chosen && !MayBeHalfCopied(series, newest))) continue;
    return ErrInDoubt(
        "the newest data may be in " + doubt +
        (newest == nullptr
             ? ". To begin empty, choose another --backup-to"
             : ". To restore an older state instead, give all members --restore-history " +
                   newest->name));
  }
  return Status::Ok();
}

// A flag that was left in the config file must not undo all that was written since it was used.
Status CheckNotRestoredBefore(const std::vector<Series>& all, const Series& source, Index index,
                              const PastPoint& to, ClusterId cluster) {
  for (const Series& later : all) {
    if (!IsAncestor(source, later) ||
        (later.LastTimeMs() < source.LastTimeMs() && !later.Supersedes(source)) ||
        (HaveOtherOwners(source, later) && source.label.known.contains(later.name)) ||
        (!SharePeerUrl(source, later) && !HasOrHadClusterId(later, cluster)))
      continue;
    // Another moment than last time is a new wish. Older versions did not record theirs.
    const auto& ancestors = later.label.history.ancestors;
    const auto branch = std::ranges::find_if(ancestors, [&source](const HistoryBranch& each) {
      return each.cluster == source.cluster && (each.id.none() || each.id == source.id());
    });
    if (!to.is_newest() && branch != ancestors.end() && branch->position.index != index) continue;
    return ErrInDoubt(
        "this history was restored before, and the cluster has gone on since: " +
        DescribeSeries(later) +
        ". Remove --restore-to and --restore-history to get its newest state. To go back once "
        "more, choose another --restore-to, or use raftkvctl backup restore");
  }
  return Status::Ok();
}

}  // namespace

StatusOr<LostBackup> FindLostBackup(Place* place, const LostCluster& lost) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Series> every, ReadOtherOutlines(place, /*own=*/""));
  std::vector<Series> all = every;
  std::erase_if(all, std::not_fn(&Series::HasOrHadCopy));
  RAFTKV_ASSIGN_OR_RETURN(const SeriesList chosen, lost.history.empty()
                                                       ? ChosenByAddress(all, lost)
                                                       : ChosenByFlag(all, lost.history));
  const Series* const newest = chosen.empty() ? nullptr : NewestOf(chosen);
  RAFTKV_RETURN_IF_ERROR(CheckNothingIsHidden(every, chosen, newest, lost));
  LostBackup found;
  for (const Series& series : every) found.listed.insert(series.name);
  if (newest == nullptr) {
    if (lost.to.is_newest()) return found;
    return ErrInDoubt("--restore-to is set, but " + place->name() +
                      " has no backup of this cluster");
  }
  // Files of changes may be newer than what the outline says.
  RAFTKV_ASSIGN_OR_RETURN(const Series whole, ReadSeries(place, newest->name));
  found.history = newest->id();
  found.peer_urls = newest->label.MemberUrls();
  found.version = std::to_string(whole.end().value());
  for (const Series* series : chosen) found.series.insert(series->name);
  for (const Series* series : WithRelatives(every, chosen)) {
    if (!found.series.contains(series->name) && !RanHere(*series, lost)) continue;
    found.version += fmt::format(" {}@{}", series->name, series->LastTimeMs());
    if (series->LastTimeMs() < found.written_ms) continue;
    found.written_ms = series->LastTimeMs();
    found.pause_ms = place->is_bucket() ? kIdlePauseMaxMs : 0;
    if (series->latest) found.pause_ms = static_cast<int64_t>(series->latest->quiet_ms);
  }
  return found;
}

StatusOr<RestoredMoment> RestoreLostBackup(Place* place, const LostBackup& found,
                                           const PastPoint& to, RebuildOptions rebuild,
                                           store::RestoreOptions restore) {
  RAFTKV_ASSIGN_OR_RETURN(std::vector<Series> catalog, ReadCatalog(place));
  const std::vector<Series> all = catalog;
  std::erase_if(catalog, [&](const Series& each) { return !found.series.contains(each.name); });
  if (catalog.size() != found.series.size()) return ErrInDoubt("a series has just disappeared");
  rebuild.revision_flag = "--restore-to";
  const auto state =
      Rebuild(place, catalog, {to.time_ms, to.revision}, rebuild, [](const std::string& warning) {
        LogEvent(EventKind::kBackup, LogLevel::kWarning, "{}", warning);
      });
  if (!state.ok()) return ErrInDoubt(state.status().message());
  const Series& series = (*state)->series();
  const Index index = (*state)->state().applied().position.index;
  RAFTKV_RETURN_IF_ERROR(CheckNotRestoredBefore(all, series, index, to, restore.identity.cluster));

  const std::string entry = fmt::format("entry {} of series {}", index.value(), series.name);
  const HistoryId founders = FoundedHistory(restore.identity.cluster, restore.directories).id;
  restore.history = HistoryId(Digest64(entry + HistoryIdText(founders)));
  // An adopted history may have got its id only after the restored moment.
  if (!series.id().none() && series.label.history.origin != HistoryOrigin::kAdopted)
    restore.source_history = series.label.history;
  RestoredMoment moment{restore.history,
                        "the state of " + Describe((*state)->last_moment()) + ", " + entry};
  RAFTKV_ASSIGN_OR_RETURN(const auto snapshot, (*state)->ToSnapshot());
  RAFTKV_RETURN_IF_ERROR(store::RestoreFrom(snapshot.get(), restore));
  return moment;
}

}  // namespace raftkv::backup
