// Fetches keys as they once were: from the cluster's history, or else from its continuous backup.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "backup/rebuild.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/backup/backup_source.h"
#include "tools/ctl/commands.h"
#include "tools/ctl/undo/key_selection.h"
#include "tools/ctl/undo/steps.h"

namespace raftkv::tools::ctl::undo {

struct OldState {
  std::unique_ptr<StepFile> keys;  // ascending, and ready to be read
  int64_t revision = 0;
  std::string backup_place;  // empty if the keys come from history
};

// Reads `selection` as of `target`, which has a time or a revision. If `flags` name no place, the
// backup is the one that the cluster reports.
StatusOr<OldState> FetchOldState(Client* client, const Output& output,
                                 const KeySelection& selection, const backup::Target& target,
                                 const BackupSourceFlags& flags);

}  // namespace raftkv::tools::ctl::undo
