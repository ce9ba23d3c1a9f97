// Fills the disks of three members until one raises the NOSPACE alarm, deletes most keys, and demands
// that the alarm ends and every member gets the space back. Often one disk is smaller than the others.
// With every fourth seed, the disks fill with the history of long keys that were deleted at once.
// Compacting it writes more deletion markers than the reserve can hold.
//
// The members share one log in memory. Raft and the log's files are not part of this.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "common/rng.h"
#include "sim/cluster.h"
#include "sim/filling/filling_member.h"
#include "store/records/command.h"

namespace raftkv::sim::filling {

class FillingCluster {
 public:
  FillingCluster(const Plan& plan, bool trace);

  // Throws Violation or Stuck.
  RunSummary Run();
  const RunSummary& summary() const { return summary_; }

 private:
  void Append(store::CommandType type, const google::protobuf::MessageLite& request);
  void Tick();
  bool HasAlarm() const;
  std::string RandomBytes(size_t size);
  // These two return about how much of the disk they take.
  uint64_t Put();
  uint64_t PutAndDelete();
  void Fill();
  void DeleteMost();
  void AwaitSpace();

  Rng rng_;
  const bool trace_;
  const bool has_long_history_;
  const size_t brief_key_bytes_;  // of the keys in that history
  const uint32_t large_percent_ =
      rng_.Percent(50) ? 0 : rng_.Below(101);  // of values, for blob files
  std::deque<FillingMember> members_;
  std::vector<Entry> log_;
  int64_t revision_ = 1;
  std::vector<uint64_t> group_bytes_;  // of the live values in each range of keys
  RunSummary summary_;
};

}  // namespace raftkv::sim::filling
