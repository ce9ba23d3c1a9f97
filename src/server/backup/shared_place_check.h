// Finds out whether a follower's --backup-to is the storage that the leader writes to. Equal flags
// don't prove that: a path, or an endpoint on loopback, can lead to another disk on each machine.
#pragma once

#include <chrono>
#include <string>

#include "backup/catalog.h"
#include "backup/place/place.h"
#include "common/status.h"
#include "common/types.h"

namespace raftkv::server {

// Not thread-safe.
class SharedPlaceCheck {
 public:
  using Clock = std::chrono::steady_clock;

  // What the leader has shipped must show in a listed mark within `patience`.
  SharedPlaceCheck(backup::Place* place, Clock::duration patience)
      : place_(place), patience_(patience) {}

  // `stored` has the marks that this member finds of the leader's series, which the leader says has a
  // full copy and reaches `shipped`. Returns kNotFound if the place is not the leader's.
  Status Judge(const backup::Series& stored, Index shipped, Clock::time_point now);

 private:
  // Holds what the leader said at an earlier look.
  struct Claim {
    std::string series;
    Index shipped;
    Clock::time_point at;
  };

  backup::Place* const place_;
  const Clock::duration patience_;
  Claim claim_;
};

}  // namespace raftkv::server
