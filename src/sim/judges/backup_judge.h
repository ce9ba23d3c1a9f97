// Holds the backup storage that all machines share, and checks its files against the committed logs.
// With Fault::kBackup, the storage fails now and then.
#pragma once

#include <map>
#include <set>
#include <string>

#include "sim/cluster.h"
#include "sim/recovery/memory_place.h"

namespace raftkv::sim {

// The functions, and those of the storage, throw Violation. Writes are known by their request ids.
class BackupJudge {
 public:
  explicit BackupJudge(World* world);

  MemoryPlace* place() { return &place_; }
  void SetReachable(bool is_reachable) { is_reachable_ = is_reachable; }

  // Checks that a member may delete its log up to `index`.
  void OnCut(const Host& host, Index index) const;
  // Checks that a backup has once ended with the last write of a restored state.
  void OnRestored(const Host& host, uint64_t last_write) const;
  // Returns the last write that has become restorable at a site, or 0.
  uint64_t LastShipped(int site) { return last_shipped_[site]; }
  bool HasEverySeriesHadCopy() const;
  bool CanRestore(uint64_t write) const;
  // Returns whether the backup still lacks a write of the cluster.
  bool IsBehind(const Cluster& cluster) const;

 private:
  struct Series {
    const Cluster* cluster = nullptr;
    HistoryId history;
    int site = 0;
    Index begin;  // of its first mark; a full copy will replace the entries up to there
    Index end;    // of its files of changes
    std::map<std::string, std::pair<Index, Index>> changes;  // the first and last entry, by path
    std::map<std::string, Index> copies;
    uint64_t last_write = 0;  // that could ever be restored from it
    bool had_copy = false;
    std::set<NodeId> voters;  // when a mark was last uploaded

    // Returns the last entry that can be restored, or none.
    Index Reach() const;
  };

  bool Fails(uint64_t percent) const;
  Status FinishUpload(const std::string& path, const std::string& bytes);
  void CheckUpload(const Host& host, const std::string& path, const std::string& bytes);
  void Store(const std::string& path, const std::string& bytes);
  void OnRemoved(const std::string& path);
  void CheckOwner(const std::string& path);

  World* const world_;
  MemoryPlace place_;
  bool is_reachable_ = true;
  std::map<std::string, int> sites_;  // that began the series
  std::map<std::string, Series> series_;
  std::map<int, uint64_t> last_shipped_;  // by site
  std::set<uint64_t> ever_last_;
};

}  // namespace raftkv::sim
