// Says how the series in a place are related: which belong to one history, and which descend from
// which. The cluster id in a series' name can't tell, because it is derived from flags.
//
// History ids decide where there are any. Series of older versions have none, and a copied data
// directory has that of the original, so the notes in the calendars are compared too.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/place/place.h"
#include "common/status.h"

namespace raftkv::backup {

bool HasOrHadClusterId(const Series& series, ClusterId cluster);
bool SharePeerUrl(const Series& a, const Series& b);
// This is proved only if both have ids.
bool AreOfOneHistory(const Series& a, const Series& b);
// Returns whether the cluster of `later` came from that of `earlier` by restores or recoveries.
bool IsAncestor(const Series& earlier, const Series& later);
// Returns whether both go back to the same first start.
bool AreRelated(const Series& a, const Series& b);
// Returns whether the log of `later` went through all of `earlier`. They must be related.
bool LeadsTo(const Series& earlier, const Series& later);
// Stands in for LeadsTo if a series of the same history is locked. It can only exclude, by files of changes.
bool MayLeadTo(const Series& locked, const Series& later);
// Returns whether a series that can't be read may hold later writes of the cluster of `other`.
bool MayBeNewer(const Series& unreadable, const Series& other);
// Returns whether `series` has files, but no mark, and may be newer than
// `newest`, which may be null. That is how a backup looks while it is being copied.
bool MayBeHalfCopied(const Series& series, const Series* newest);

// Returns whether `other` has entries that `own` lacks because of a rollback which nobody has accepted.
bool WasLeftUnasked(const Series& other, const Series& own);

// Returns whether both are stretches of one log, so that a revision means the same in them.
bool AreOfOneLog(const Series& a, const Series& b);
// Returns the time since which the cluster of `own` has had nothing in common with `other`.
std::optional<int64_t> PartedAtMs(const Series& own, const Series& other);

// Returns one line with the series' history, members, span and last revision.
std::string DescribeSeries(const Series& series);
// Returns the flag with which raftkvctl takes `series` rather than `others`.
std::string FlagToChoose(const Series& series, const std::vector<const Series*>& others);
// Returns the last series of each log in `all`.
std::vector<const Series*> LastOfEachLog(const std::vector<const Series*>& all);
// Returns a line for each series, with its flag and its description. Each begins with a newline.
std::string ListChoices(const std::vector<const Series*>& choices);

// Returns the last series of each log in `all` that may be of the lost cluster of a node with these flags: it
// has that cluster id, or shares a peer URL. The one that was written last comes first.
std::vector<Series> FindBackupsOf(const std::vector<Series>& all, ClusterId cluster_of_flags,
                                  const std::vector<std::string>& peer_urls);

// Describes a series that could be mistaken for the cluster's own.
struct ForeignSeries {
  std::string name;
  std::string description;
  std::string flag;  // that chooses it
  // It may hold the data that this cluster is meant to have.
  bool may_be_lost_data = false;
  bool may_be_own_past = false;  // it is locked, and nothing speaks against that
  bool is_of_copy = false;       // it began with the same data directory, which was copied or moved
  bool has_same_owner = false;
};

// Finds the series that have the cluster id or a peer URL of `own`, but are neither of its log nor
// of an ancestor.
std::vector<ForeignSeries> FindForeignSeries(const Series& own, const std::vector<Series>& others);

}  // namespace raftkv::backup
