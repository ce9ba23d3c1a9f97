// Compares leases, users and roles by what clients can see of them, for states that don't come from
// one log.
#pragma once

#include <functional>
#include <string>

#include "common/status.h"
#include "store/engine/engine.h"

namespace raftkv::tools::dump {

// Calls `on_difference` with a sentence about each, which calls the two A and B.
Status CompareLeasesAndAccounts(store::Engine* a, store::Engine* b,
                                const std::function<void(const std::string&)>& on_difference);

}  // namespace raftkv::tools::dump
