// Implements `raftkvctl doctor --disk DIR`, which says whether a disk is fit for a node's data.
// Needs no cluster. Each function returns the exit code.
#pragma once

#include <cstdint>
#include <string>

#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Measures the disk for a few seconds, and prints what to expect of it.
int RunDiskDoctor(const std::string& directory, const Output& output, bool as_json);

// Writes until the power fails, and prints the number of each write that the disk has confirmed.
int RunPullThePlug(const std::string& directory, const Output& output);

// Checks that the writes up to number `confirmed` are there. If so, it removes their file.
int RunCheckAfterPowerCut(const std::string& directory, uint64_t confirmed, const Output& output,
                          bool as_json);

}  // namespace raftkv::tools::ctl
