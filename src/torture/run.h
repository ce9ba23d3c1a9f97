// One run, from the first node's start to the report.
#pragma once

#include "common/status.h"
#include "torture/options.h"

namespace raftkv::torture {

inline constexpr int kExitCouldNotRun = 2;

// Creates the run's directory, a temporary one if none is given, and stores its absolute path.
Status MakeDirectory(Options* options);

// Prints what happens and the report. The program's exit code.
int Run(Options options);

}  // namespace raftkv::torture
