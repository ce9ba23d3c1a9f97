#include "backup/lost_cluster.h"

#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "backup/histories.h"
#include "backup/rebuild.h"
#include "common/identity.h"
#include "common/log.h"
#include "store/snapshot/restore.h"

namespace raftkv::backup {
namespace {

using SeriesList = std::vector<const Series*>;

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

int64_t NamedMs(const Series* series) {
  return ParseSeriesName(series->name).value_or(SeriesName()).began_ms;
}

int64_t WrittenMs(const Series* series) {
  return series->latest ? series->latest->time_ms() : NamedMs(series);
}

// Names and tokens repeat between clusters, so only addresses count.
bool RanHere(const Series& series, const LostCluster& lost) {
  return std::ranges::any_of(series.label.peer_urls, [&](const std::string& url) {
    // Every single node has this address by default.
    const bool is_default = url.ends_with("//127.0.0.1:2380") || url.ends_with("//localhost:2380");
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
  if (!chosen.empty() && RanHere(*std::ranges::max(chosen, {}, WrittenMs), lost)) return chosen;
  if (chosen.empty()) {
    Series here;
    here.label.peer_urls = lost.peer_urls;
    chosen = Those(all, [&](const Series& each) {
      return !HasUnknownOwner(each) &&
             (HasOrHadClusterId(each, lost.cluster) || SharePeerUrl(each, here));
    });
  }
  if (chosen.empty()) return chosen;
  return ErrInDoubt(
      "the backup may be another cluster's, because its members had other addresses or names. If "
      "it is, give this cluster its own --backup-to. To restore it, give all members one of these "
      "flags:" +
      ListChoices(LastOfEachLog(chosen)));
}

// Not even the cluster id in its name rules such a series out, because that changes with the members.
Status CheckNothingIsHidden(const std::vector<Series>& all, const Series* newest,
                            const LostCluster& lost) {
  for (const Series* hidden : Those(all, HasUnknownOwner)) {
    std::string way_out = "If it is another cluster's, give this one its own --backup-to";
    if (newest != nullptr) {
      const bool is_ruled_out = lost.to != PastPoint() || lost.history == newest->name;
      if (is_ruled_out || NamedMs(hidden) < NamedMs(newest)) continue;
      way_out =
          "To restore an older state instead, give all members --restore-history " + newest->name;
    }
    return ErrInDoubt("the newest data may be in " + DescribeSeries(*hidden) +
                      ". Check --backup-key-file. " + way_out);
  }
  return Status::Ok();
}

// A flag that was left in the config file must not undo all that was written since it was used.
Status CheckNotRestoredBefore(const std::vector<Series>& all, const Series& source, Index index,
                              ClusterId cluster) {
  for (const Series& later : all) {
    const bool began_there =
        std::ranges::any_of(later.label.history.ancestors, [&](const HistoryBranch& branch) {
          return !branch.is_recovery && branch.cluster == source.cluster &&
                 branch.position.index == index && (branch.id.none() || branch.id == source.id());
        });
    if (!began_there || !IsAncestor(source, later) ||
        (!SharePeerUrl(source, later) && !HasOrHadClusterId(later, cluster)))
      continue;
    return ErrInDoubt("this moment was restored before, and the cluster has gone on since: " +
                      DescribeSeries(later) +
                      ". Remove --restore-to and --restore-history to get its newest state. To go "
                      "back once more, use raftkvctl backup restore");
  }
  return Status::Ok();
}

}  // namespace

StatusOr<LostBackup> FindLostBackup(Place* place, const LostCluster& lost) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Series> all, ReadOutlines(place));
  RAFTKV_ASSIGN_OR_RETURN(const SeriesList chosen, lost.history.empty()
                                                       ? ChosenByAddress(all, lost)
                                                       : ChosenByFlag(all, lost.history));
  const Series* const newest = chosen.empty() ? nullptr : std::ranges::max(chosen, {}, WrittenMs);
  RAFTKV_RETURN_IF_ERROR(CheckNothingIsHidden(all, newest, lost));
  if (newest == nullptr) {
    if (lost.to == PastPoint()) return LostBackup();
    return ErrInDoubt("--restore-to is set, but " + place->name() +
                      " has no backup of this cluster");
  }
  // Files of changes may be newer than what the outline says.
  RAFTKV_ASSIGN_OR_RETURN(const Series whole, ReadSeries(place, newest->name));
  LostBackup found{{}, newest->id(), newest->label.peer_urls, std::to_string(whole.end().value())};
  for (const Series* series : chosen) found.series.insert(series->name);
  for (const Series* series : WithRelatives(all, chosen)) {
    if (!found.series.contains(series->name) && !RanHere(*series, lost)) continue;
    found.version += fmt::format(" {}@{}", series->name, WrittenMs(series));
    if (WrittenMs(series) < found.written_ms) continue;
    found.written_ms = WrittenMs(series);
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
  const auto state = Rebuild(place, catalog, {to.time_ms, to.revision}, rebuild,
                             [](const std::string& warning) { LogWarning("{}", warning); });
  if (!state.ok()) return ErrInDoubt(state.status().message());
  const Series& series = (*state)->series();
  const Index index = (*state)->state().applied().position.index;
  RAFTKV_RETURN_IF_ERROR(CheckNotRestoredBefore(all, series, index, restore.identity.cluster));

  const std::string entry = fmt::format("entry {} of series {}", index.value(), series.name);
  const HistoryId founders = FoundedHistory(restore.identity.cluster, restore.directories).id;
  restore.history = HistoryId(Digest64(entry + HistoryIdText(founders)));
  RestoredMoment moment{restore.history,
                        "the state of " + Describe((*state)->last_moment()) + ", " + entry};
  RAFTKV_ASSIGN_OR_RETURN(const auto snapshot, (*state)->ToSnapshot());
  RAFTKV_RETURN_IF_ERROR(store::RestoreFrom(snapshot.get(), restore).status());
  return moment;
}

}  // namespace raftkv::backup
