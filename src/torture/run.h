// Carries out one run, from the first node's start to the report.
#pragma once

#include "common/status.h"
#include "torture/options.h"

namespace raftkv::torture {

inline constexpr int kExitCouldNotRun = 2;
inline constexpr int kExitNotProven = 3;

// Creates the run's directory, a temporary one if none is given, and stores its absolute path.
Status MakeDirectory(Options* options);

// Carries out the run, and prints its progress and the report. Returns the program's exit code.
int Run(Options options);

}  // namespace raftkv::torture
