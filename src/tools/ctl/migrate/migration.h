// Implements `raftkvctl migrate`, which copies a running cluster to an empty one and follows its
// changes. Either cluster may be etcd or raftkv. See docs/operate/migration.md.
#pragma once

#include "tools/ctl/commands.h"
#include "tools/ctl/migrate/accounts.h"

namespace raftkv::tools::ctl {

struct MigrationOptions {
  ClientOptions source;
  ClientOptions target;
  std::string source_user;  // the name in --from-user
  Passwords passwords;
  bool once = false;  // finish after the first copy, without waiting for Ctrl-C
  // Leaves the target's revision and history alone, even if revisions then go back for clients.
  bool no_bump_revision = false;
  // Replaces the password of a user root that the target has already.
  bool copies_root_password = false;
  std::string scratch_dir = {};  // empty: $TMPDIR or /tmp
  bool is_read_only = false;     // the target refuses other writes until the switch
  bool is_trial = false;         // see --trial
  bool keeps_way_back = false;   // implies is_trial
  bool is_reseeded = false;      // the source was restored from a snapshot of the target
  int compare_rate = 500;        // keys a second
  std::chrono::milliseconds report_interval = std::chrono::minutes(1);
  std::chrono::milliseconds lag_max = std::chrono::seconds(2);
};

// Runs a migration. Only the way back writes to the source. Returns kExitOk if both clusters were
// equal at the end, kExitFailed if nothing was written, and kExitUnknown if the copy is incomplete.
int RunMigration(const MigrationOptions& options, const Output& output);

}  // namespace raftkv::tools::ctl
