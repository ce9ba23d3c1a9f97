// Judges how the user's program did in a run.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "torture/options.h"
#include "torture/program/traffic.h"
#include "torture/reports/transcript.h"

namespace raftkv::torture {

struct ProgramReport {
  ProgramUse use;
  uint64_t successes = 0;        // how often it exited with 0 by itself
  bool has_ended_early = false;  // by itself, before the faults were over
  bool has_passed_check = false;
  std::string failure;                  // how the program or the check failed; empty if neither did
  std::string trouble;                  // why one of them could not be run to its end
  std::map<Fault, std::string> misses;  // why a fault last had no effect
  std::vector<TranscriptLine> transcript;
};

// Returns why a program that did this gives the fault nothing to strike; empty if it does.
std::string MissingTarget(Fault fault, const ProgramUse& use);

// Removes the faults that had no target and were not asked for by name. Returns a line for each.
std::vector<std::string> LeaveOutFaultsWithoutTarget(const ProgramUse& use, Options* options);

// Returns why the run does not show that the program is right. `missing` are the enabled faults
// that never took effect.
std::vector<std::string> ProgramNotProven(const ProgramReport& program, const Options& options,
                                          const std::vector<Fault>& missing);

}  // namespace raftkv::torture
