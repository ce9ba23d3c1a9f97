// Recovers from a lost majority, a lost site or a rollback.
// Every function prints and returns the exit code.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "datadir/recover_request.h"
#include "datadir/rollback_choice.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

struct RecoverFlags {
  std::vector<std::string> data_dirs;
  datadir::RecoverRequest request;
  bool is_dry_run = false;
};

// Asks the best of the survivors in these directories to go on alone. The node does that itself,
// because only it has the certificates to ask the other members: at once, or at its next start.
int RunRecover(const Output& output, const RecoverFlags& flags);

struct TakeoverFlags {
  std::string data_dir;
  bool is_confirmed = false;
  bool is_dry_run = false;
};

// Asks the running node of this directory what a takeover by its site would lose, and then to carry it out.
int RunTakeover(const Output& output, const TakeoverFlags& flags);

// Leaves the choice in the directory, where the node finds it at once or at its next start.
int RunRollback(const Output& output, const std::string& data_dir,
                datadir::RollbackChoice::Kind choice);

}  // namespace raftkv::tools::ctl
