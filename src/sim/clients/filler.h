// Fills small disks until a member raises the NOSPACE alarm, and then deletes most keys. If the run has
// no other fault, the alarm must end and every member must get the space back.
//
// With every fourth seed, the disks fill with the history of long keys that were deleted at once.
// Compacting it writes more deletion markers than the reserve can hold.
#pragma once

#include <string>

#include "sim/cluster.h"

namespace raftkv::sim {

class Filler {
 public:
  Filler(World* world, const Hosts& hosts)
      : world_(world), hosts_(hosts), rng_(world->RngOf(Fault::kFilling)) {}

  // Begins, if the plan has this fault. It pauses while the world is calm.
  void Start();
  bool is_done() const { return rounds_ == world_->plan().of(Fault::kFilling); }

 private:
  enum class Phase : uint8_t { kFill, kDelete, kCompact, kAwaitSpace };

  void Tick();
  void ShrinkDisks();
  void Fill(Host* leader);
  void DeleteMost(Host* leader);
  void AwaitSpace(const Host& leader);
  void Delete(Host* leader, const std::string& folder);
  // Unless all writes of a phase succeed, the phase is repeated.
  void Write(Host* leader, std::string_view path, const google::protobuf::MessageLite& body);
  void Enter(Phase phase);

  World* const world_;
  const Hosts& hosts_;
  Rng& rng_;
  const bool is_judged_ = world_->plan().HasOnly(Fault::kFilling);
  const uint64_t reserve_bytes_ = world_->plan().flags.free_space_reserve_bytes;
  const uint64_t groups_ = rng_.Percent(50) ? 10 : 200;  // ranges of keys
  const uint64_t large_percent_ =
      rng_.Percent(50) ? 0 : rng_.Below(101);  // of values, for blob files
  const uint64_t small_disk_bytes_ = (is_judged_ ? rng_.Between(4, 8) : 3) * reserve_bytes_;
  // On a large disk merges are large too, and may be behind when something else takes the room.
  bool shrinks_ = rng_.Percent(40);
  uint64_t rounds_ = 0;
  Phase phase_ = Phase::kFill;
  uint64_t phase_began_ = 0;
  uint64_t sent_at_ = 0;
  uint64_t unconfirmed_ = 0;  // of the writes that were sent then
};

}  // namespace raftkv::sim
