// Says which series belong to a cluster, and whether they hold more than its log.
//
// A copy of a data directory has the ids and the log of the original. Only the addresses at which it runs
// tell them apart, so a series belongs to the cluster at those addresses.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>
#include "backup/catalog.h"
#include "raft/lineage.h"

namespace raftkv::backup {

// Returns a peer URL without its scheme, because turning TLS on does not move a cluster.
std::string AddressOf(const std::string& peer_url);
// Every single node has this address by default, so it does not show that two clusters are the same.
inline constexpr const char* kDefaultAddress = "127.0.0.1:2380";

// Describes where a cluster runs, as one member sees it.
struct Site {
  Site() = default;
  // `own_urls` are those in the member's flags, which a copy has changed.
  Site(const Membership& members, NodeId self, const std::vector<std::string>& own_urls);

  std::set<std::string> addresses;     // of the voters
  std::set<std::string> peer_urls;     // for Label
  std::set<std::string> removed_urls;  // for Label
  bool has_moved = false;              // the membership has none of `addresses`
  std::set<std::string> series;        // those that the member has seen its cluster write from here
};

// Returns the names of the series that belong to the cluster at `site`, in any of its histories.
std::set<std::string> OwnedBy(const Site& site, const std::vector<Series>& all);

// Returns whether both name their owners, and those differ.
bool HaveOtherOwners(const Series& a, const Series& b);

struct OwnLog {
  ClusterHistory history;
  Site site;
  raft::LogOutline outline;
  Index last;
  Index last_write;  // no client has written after it
  Index applied;
  int64_t revision = 0;  // at `applied`, or later
};

// Returns whether `log` has all that was committed in `series`, which must be of the same history.
bool HoldsAllOf(const OwnLog& log, const Series& series);

// Describes the series that hold committed entries which a log lacks.
struct NewerBackup {
  std::vector<Series> series;  // the newest first
  int64_t revision = 0;        // the highest
  Index end = {};              // the last entry of those series that continue the log
  bool has_forked = false;     // the log has committed other entries than one of those
  bool is_owned = true;        // if not, the log is that of a clone, or of a cluster that has moved
  bool has_successor = false;  // a restore or a recovery has replaced the log's history
  bool has_all_writes = true;  // that clients have made in the log

  std::string Describe() const;
};

// Goes by ancestry and position, and passes over the series beside which the cluster has run before.
std::optional<NewerBackup> FindNewerBackup(const OwnLog& log, const std::vector<Series>& all);

}  // namespace raftkv::backup
