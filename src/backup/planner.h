// Decides when the leader writes a full copy and when it reads the backup back, and whether the backup
// may be called restorable. It has no threads and no clock.
#pragma once

#include <cstdint>

#include "common/types.h"

namespace raftkv::backup {

// Says how often things are done. A bucket charges for each request, so it is asked less often.
struct Pace {
  Pace(uint64_t lag_ms, uint64_t retention_ms, uint64_t check_every_ms, bool is_bucket);

  uint64_t round_ms;
  uint64_t quiet_ms;      // see ShipperOptions
  uint64_t pass_ms;       // of the Caretaker
  uint64_t idle_pass_ms;  // if nothing has changed since the last
  uint64_t retry_ms;      // after a pass or a trial has failed
  uint64_t trial_ms;      // of a follower, whether it can write
  uint64_t grace_ms;      // see CaretakerOptions
};

// Plans the work of one term. Times are those of any steady clock. Not thread-safe.
class Planner {
 public:
  explicit Planner(const Pace& pace) : pace_(pace) {}

  // Reports that a file may be missing or altered.
  void OnSuspicion() { ++events_.suspicions; }
  void AskForPass() { ++events_.requests; }
  // Asks for a copy of a state that is not older than this call. `ticket` must grow.
  void AskForCopy(uint64_t ticket) { asked_ = ticket; }

  // Returns whether to begin a copy now. If so, OnCopyEnd must follow.
  bool BeginCopy(bool is_due, uint64_t now_ms);
  enum class CopyEnd { kWritten, kFailed, kCancelled };
  void OnCopyEnd(CopyEnd end, uint64_t now_ms);

  // Returns whether to begin a pass over a series that ends at `end`. If so, OnVerdict and then
  // OnPassEnd must follow.
  bool BeginPass(Index end, uint64_t now_ms);
  enum class Verdict { kWhole, kDamaged, kUnknown };
  void OnVerdict(Verdict verdict, uint64_t now_ms);
  void OnPassEnd() { is_passing_ = false; }

  bool is_copying() const { return is_copying_; }
  bool has_failed_copy() const { return failed_copies_ > 0; }
  bool has_unread_copy() const { return events_.copies != judged_.copies; }
  // Returns whether nothing speaks against restoring from the newest copy.
  bool is_trusted() const { return !is_damaged_ && events_.suspicions == judged_.suspicions; }
  // Returns whether somebody waits for the next verdict.
  bool is_urgent() const { return !is_trusted() || events_.ticket > judged_.ticket; }
  // Returns whether the running pass should end, so that such a verdict can follow.
  bool is_pass_outdated() const { return is_urgent() && events_ != seen_; }
  // These return the last ticket that a copy was begun for, and the last whose copy was judged.
  uint64_t begun_ticket() const { return begun_; }
  uint64_t ticket_of_pass() const { return seen_.ticket; }

 private:
  // Counts what calls for a pass. A verdict covers only what had happened when its pass began.
  struct Events {
    uint64_t suspicions = 0;
    uint64_t copies = 0;
    uint64_t requests = 0;
    uint64_t ticket = 0;  // of the last copy that was written

    bool operator==(const Events&) const = default;
  };

  Pace pace_;
  Events events_;
  Events seen_;
  Events judged_;
  uint64_t asked_ = 0;
  uint64_t begun_ = 0;
  uint64_t tried_ = 0;

  bool is_copying_ = false;
  bool is_damaged_ = false;
  bool needs_repair_ = false;
  int failed_copies_ = 0;  // in a row
  int repairs_ = 0;        // since the backup was last whole
  uint64_t next_copy_ms_ = 0;

  bool is_passing_ = false;
  Index passed_end_;
  uint64_t next_pass_ms_ = 0;
  uint64_t next_idle_pass_ms_ = 0;
};

}  // namespace raftkv::backup
