// Holds what one node has found out about its whole cluster, for `raftkvctl recover`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "start/facts.h"

namespace raftkv::start {

// Clients wait while an operator does, so the backup gets only this long to respond.
inline constexpr int64_t kSurveyBackupPatienceMs = 2000;

struct Survey {
  std::vector<Peer> nodes;  // at each address that the asked node knows, itself first
  Urls expected = {};       // of the members, if no node has data
  std::string backup_place = {};
  // As from BackupsOfCluster. Missing if it was not read.
  std::optional<StatusOr<std::vector<backup::Series>>> backups = {};
  bool is_restoring = false;  // by a flag or an earlier choice
  // The URL of a member that has lately begun to go on alone. It responds to nobody until it has restarted.
  std::string going_alone = {};
  uint64_t random = 0;
  std::vector<ClusterMember> in_flags = {};
  Urls outsiders = {};  // of nodes that wait to be added, and may have been removed on purpose
};

// Holds the nodes that have one history.
struct Side {
  std::vector<const Peer*> nodes;
  const Peer* best =
      nullptr;  // all nodes choose the same one, so two operators can't make two clusters
  const Peer* witness = nullptr;  // has a majority; the leader if that responds

  bool Has(const Peer& node) const;
  std::vector<std::string> Names() const;
};

// Returns the data that the node could go on with, or null.
const Standing* UsableData(const Peer& node);
inline bool Responds(const Peer& node) { return node.standing || node.waiting; }
inline bool IsHeldByBackup(const Peer& node) {
  return node.standing && node.standing->is_held_by_backup();
}
std::string NameOf(const Peer& node);
const Urls& OwnUrlsOf(const Peer& node);  // of one that responds
bool IsBetterSurvivor(const Standing& a, const Standing& b);
// Returns the series of a history that has replaced the member's, or has begun beside it, unless its cluster
// has run since it saw that series. A survivor can't catch up from such a series.
const backup::Series* FindLaterHistory(const Survey& survey, const Standing& data);
std::vector<Side> FindSides(const Survey& survey);
// Returns whether enough of the side's members run to elect a leader.
bool MayElect(const Side& side);
// Returns the peer URLs of the side's members that don't respond.
Urls SilentMembers(const Survey& survey, const Side& side);

}  // namespace raftkv::start
