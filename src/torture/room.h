// Checks that the disk with the run's directory has room for the run.
#pragma once

#include <functional>
#include <string>

#include "common/status.h"
#include "torture/options.h"

namespace raftkv::torture {

// Returns an error that says what to do if nodes in `directory` would soon refuse writes.
Status CheckRoom(const std::string& directory);

// Shrinks the default preload to fit the disk, and says so. One that was asked for must fit.
Status FitPreload(Options* options, const std::function<void(const std::string&)>& say);

}  // namespace raftkv::torture
