// Simulates an administrator who changes users, roles and rights.
#pragma once

#include <cstddef>
#include <string>

#include "common/rng.h"
#include "sim/clients/requests.h"
#include "sim/world.h"

namespace raftkv::sim {

// The number of users in whose names clients write. It is small, so that several clients share each
// user.
inline constexpr size_t kUsers = 3;
std::string UserName(size_t number);

class RightsClient {
 public:
  // The arguments must outlive the client.
  RightsClient(World* world, Requests* requests) : world_(world), requests_(requests) {}

  // Creates the users if there are none, and otherwise makes one random change. Returns false, and
  // sends nothing, if no leader is running.
  bool ChangeRights(Rng* rng);

 private:
  World* const world_;
  Requests* const requests_;
};

}  // namespace raftkv::sim
