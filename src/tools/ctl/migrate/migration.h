// Implements `raftkvctl migrate`, which copies a running cluster to an empty one and follows its
// changes. Either cluster may be etcd or raftkv. See docs/operate/migration.md.
#pragma once

#include "tools/ctl/commands.h"
#include "tools/ctl/migrate/accounts.h"

namespace raftkv::tools::ctl {

struct MigrationOptions {
  ClientOptions source;
  ClientOptions target;
  Passwords passwords;
  bool once = false;  // finish after the first copy, without waiting for Ctrl-C
  // Leaves the target's revision and history alone, even if revisions then go back for clients.
  bool no_bump_revision = false;
  // Replaces the password of a user root that the target has already.
  bool copies_root_password = false;
  std::string scratch_dir = {};  // empty: $TMPDIR or /tmp
};

// Runs a migration. Never writes to the source. Returns kExitOk if both clusters were equal at the
// end, kExitFailed if nothing was written, and kExitUnknown if the target has an incomplete copy.
int RunMigration(const MigrationOptions& options, const Output& output);

}  // namespace raftkv::tools::ctl
