// Runs `raftkvctl recover`, and the commands that are shortcuts to one of its choices.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "start.pb.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

struct RecoverFlags {
  const char* command = "recover";
  std::vector<std::string> data_dirs;
  raftkvpb::RecoverRequest wish;  // for the survey
  // A choice that is carried out without a survey.
  std::optional<raftkvpb::Situation::Choice> fixed;
  std::string chosen;
  bool is_confirmed = false;
  bool is_dry_run = false;
};

// The node does the work, because only it has the certificates for the other members, and the backup's keys.
// Prints, and returns the exit code.
int RunRecover(const Output& output, const RecoverFlags& flags);

}  // namespace raftkv::tools::ctl
