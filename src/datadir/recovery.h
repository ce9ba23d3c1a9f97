// Recovers a node's state from its open database, and checks it against what the node has promised.
#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "common/ids/cluster_history.h"
#include "common/status.h"
#include "common/types.h"
#include "datadir/former_clusters.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/records/log_summary.h"
#include "wal/fence.h"
#include "wal/log_store.h"
#include "wal/start_check.h"

namespace raftkv::datadir {

struct RecoveryOptions {
  std::string data_dir;
  rocksdb::Env* env = nullptr;  // for the fence; as in store::EngineOptions
  std::stop_token stop;         // interrupts reading the log; the result is then kCancelled
};

struct Recovered {
  std::unique_ptr<wal::LogStore> log_store;
  std::unique_ptr<wal::Fence> fence;  // null before BeginRun
  std::unique_ptr<store::KvStore> kv_store;
  wal::RecoveredLog log;
  wal::StartVerdict verdict;
  bool found_fence = false;
  bool is_contradicted = false;  // as in raft::Core, when the last run ended
  ClusterHistory history;
  bool has_learned_history = false;  // it is not in raft_meta yet, so BeginRun stores it
  // What members have published, in the applied state and then in the committed log.
  std::vector<etcdserverpb::Member> published;
  uint32_t restored_level = 0;  // see ReadRestoredLevel
  FormerClusters former;
  // The fence is of a former cluster. Its promises were made to that one, so BeginRun replaces it.
  bool has_former_fence = false;
  store::LogSummary summary;

  // Returns the last entry that is known to be committed. A start applies the log up to there.
  Index ReplayTo() const;
  // Returns the state from which the core starts. Call it after BeginRun.
  raft::PersistentState StartingState() const;
};

// Reads and checks the log, the applied state and the fence, and changes nothing. Errors say what
// to do. kCorruption means damage; kFailedPrecondition means that this member was removed.
StatusOr<Recovered> Recover(store::Engine* engine, const RecoveryOptions& options);

// Records the start of the node in the fence. If only the fence remembers the node's last vote,
// writes it back to the log. Also merges the small tables that many starts leave behind. `now_us`
// is in microseconds since 1970.
Status BeginRun(store::Engine* engine, const RecoveryOptions& options, uint64_t now_us,
                Recovered* recovered);

}  // namespace raftkv::datadir
