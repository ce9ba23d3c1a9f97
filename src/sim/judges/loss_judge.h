// Checks that no client is served less than was acknowledged, unless an operator has agreed to that loss.
//
// A node can act only on what it can know. So a write counts against it if the backup had the write when the
// node started, or if the node has long been able to reach a member that has it.
#pragma once

#include <map>
#include <set>

#include "sim/cluster.h"
#include "start/choices.h"

namespace raftkv::sim {

// Writes are known by their request ids.
class LossJudge {
 public:
  explicit LossJudge(World* world) : world_(world) {}

  // Throws Violation if `host` should not have served.
  void OnAcknowledged(const Host& host, uint64_t write);
  void OnStarted(const Host& host);
  // Gives up what the choice says that it loses, and no more.
  void OnAgreed(int site, const start::Choice& choice);
  // Gives up what the survivor lacks so far.
  void OnGoingAlone(const Truth& survivor);
  // For the commands and flags that name no loss. The second is --restore-if-empty.
  void GiveUpAllSoFar(int site);
  void GiveUpAllButBackup(int site, const Cluster* restored = nullptr);
  // Also gives up what that history acknowledges until its members have left it.
  void GiveUpHistory(const Cluster* cluster) { given_up_.insert(cluster); }

 private:
  struct Write {
    int site = 0;
    const Cluster* cluster = nullptr;
    uint64_t at = 0;
  };

  void GiveUp(int site, const std::function<bool(uint64_t, const Write&)>& is_meant);
  void NoteWhoIsCutOff();
  bool HasLongReached(const Host& host, const Host& other) const;

  World* const world_;
  std::map<uint64_t, Write> owed_;
  std::set<const Cluster*> given_up_;
  std::map<const Cluster*, uint64_t> served_at_;
  std::map<const Host*, std::set<uint64_t>> backed_up_at_start_;
  std::map<const Host*, uint64_t> cut_off_at_;
  bool is_watching_ = false;
};

}  // namespace raftkv::sim
