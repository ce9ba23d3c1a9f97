// Runs raftkv and another system on one seed, and puts the reports side by side (--compare).
#pragma once

#include "torture/options.h"

namespace raftkv::torture {

// Runs one system after the other, prints a table, and writes compare.html. Returns the worse of
// the two exit codes. It forks, so call it before any thread is started.
int CompareSystems(Options options);

}  // namespace raftkv::torture
