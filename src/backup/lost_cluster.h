// Finds and restores the backup of a cluster that has lost all its data, for --restore-if-empty.
// Nobody watches that, so whatever is in doubt is an error, which names the flag that settles it.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "backup/place/place.h"
#include "common/formats/moment.h"
#include "common/ids/cluster_history.h"
#include "common/status.h"

namespace raftkv::store {
struct RestoreOptions;
}

namespace raftkv::backup {

struct RebuildOptions;

// Holds what the flags say about the cluster.
struct LostCluster {
  ClusterId cluster;
  std::set<std::string> peer_urls;
  std::string history;  // a series' name, or how a history's id begins; may be empty
  PastPoint to;
};

struct LostBackup {
  std::set<std::string> series;  // to restore from; empty if the cluster has no backup
  // These two are those of the newest series.
  HistoryId history;
  std::set<std::string> peer_urls;  // without those of removed members

  std::string version;     // changes whenever a cluster writes to these series or their relatives
  int64_t written_ms = 0;  // when that last happened, by the writer's clock
  int64_t pause_ms = 0;    // how much longer than its lag the writer may be silent while idle

  std::set<std::string> listed = {};  // all series in the place, of any cluster
};

// Changes nothing in the place.
StatusOr<LostBackup> FindLostBackup(Place* place, const LostCluster& lost);

struct RestoredMoment {
  HistoryId history;  // equal on two members only if they have the same entry of the same series
  std::string description;
};

// Makes the database of `restore`, which must name the directories of all members.
StatusOr<RestoredMoment> RestoreLostBackup(Place* place, const LostBackup& found,
                                           const PastPoint& to, RebuildOptions rebuild,
                                           store::RestoreOptions restore);

}  // namespace raftkv::backup
