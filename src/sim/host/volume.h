// Describes a data directory, and what the simulator knows of it but the product does not.
#pragma once

#include "sim/judges/checker.h"
#include "sim/machine/disk.h"

namespace raftkv::sim {

class Cluster;

// Holds the truth about one database. It moves with the volume.
struct Truth {
  int site = 0;                 // where it was made
  bool must_not_found = false;  // it was made unasked while there was a backup
  Cluster* cluster = nullptr;   // null until it has run
  uint64_t run = 0;  // identifies the last process that used it; 0 after damage, or in a copy
  Shadow log;        // when that process ended
  SimDisk::Copy older_copy;
  bool may_be_only_voter_in_copy = false;

  bool is_rotten = false;         // bits have flipped, or files are gone
  bool has_lost_tail = false;     // it has gone back in time
  bool may_refuse_start = false;  // because of what it has lost since its last start
  bool had_read_error = false;    // the member may rightly believe that it is damaged
  bool is_given_up = false;       // by `member heal` or `member remove`
  bool is_being_removed = false;  // `member remove` was run, but may be lost
  bool keeps_revisions = false;   // a `recover` has asked for that
  uint64_t aborts_after_member_heal = 0;

  bool is_damaged() const { return is_rotten || has_lost_tail; }
};

// Holds a data directory that is not mounted.
struct Volume {
  SimDisk::Copy files;
  Truth truth;
  uint64_t unsynced_losses = 0;  // as in SimNode
};

}  // namespace raftkv::sim
