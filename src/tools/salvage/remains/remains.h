// Reads whatever is readable of one copy of a store, and notes where something may be missing.
//
// RocksDB and bbolt give up at the first damaged block, so this folder reads their files itself.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/ids/cluster_history.h"
#include "raft/acknowledged.h"
#include "tools/dump/read/backup_input.h"
#include "tools/dump/report.h"
#include "tools/salvage/remains/log_remains.h"
#include "tools/salvage/remains/state_remains.h"

namespace raftkv::tools::dump {

struct Remains {
  Remains(std::string given, const std::string& folder)
      : path(std::move(given)), scratch(folder), log(folder) {}

  // Adds a remark for the user, such as that a file is damaged. It need not mean that anything is lost.
  void Note(const std::string& what) {
    notes.push_back({what, {{"type", "note"}, {"what", what}}});
  }

  std::string path;
  std::string scratch;
  std::vector<std::pair<std::string, Json>> notes;

  // Whose copy this is, as far as that is known.
  bool is_etcd = false;
  ClusterHistory history;
  NodeId node;
  std::set<NodeId> etcd_members;
  std::vector<ClusterId> former_clusters;
  // Bytes that clients can't know, and that are the same whenever this copy is read; or none.
  std::string secret;

  // The newest state, and then earlier ones that the files still hold.
  std::vector<std::unique_ptr<StateRemains>> states;
  bool is_applied_current = false;  // the newest state's applied record is known to be its own

  LogRemains log;
  raft::AckBounds acknowledged;  // by the fence
  bool has_fence = false;
  Index reach;  // the last entry in its own log or state
  // If not empty, says why the log may have gone on beyond its last readable entry.
  std::string end_doubt;
};

// Each of these reads `remains->path`. Damage is no error.
Status ReadNodeRemains(Remains* remains);
Status ReadEtcdDirectoryRemains(Remains* remains);
Status ReadEtcdFileRemains(Remains* remains);
Status ReadSnapshotRemains(Remains* remains);
// This one fails if the state can't be restored.
Status ReadBackupRemains(const BackupChoice& choice, Remains* remains);

}  // namespace raftkv::tools::dump
