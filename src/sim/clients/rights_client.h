// Simulates an administrator who changes users, roles and rights.
#pragma once

#include <cstddef>
#include <string>

#include "common/rng.h"
#include "sim/clients/requests.h"
#include "sim/host/hosts.h"

namespace raftkv::sim {

// The number of users in whose names clients write. It is small, so that several clients share each
// user.
inline constexpr size_t kUsers = 3;
std::string UserName(size_t number);

// Creates the users if there are none, and otherwise makes one random change.
void ChangeRights(Host* leader, Requests* requests, Rng* rng);

}  // namespace raftkv::sim
