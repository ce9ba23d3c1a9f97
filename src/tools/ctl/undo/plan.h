// Compares keys as they were with how they are, and decides what to do with each.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/undo/key_selection.h"
#include "tools/ctl/undo/steps.h"

namespace raftkv::tools::ctl::undo {

struct Choices {
  bool keep_new = false;
  bool restore_expired = false;
  bool deleted_only = false;  // keys that exist stay as they are
};

struct Plan {
  std::unique_ptr<StepFile> steps;  // one for each key that differs
  Tally tally;
  int64_t revision = 0;  // at which the cluster was read
};

// Changes a step for a key whose lease has ended.
void DropLease(const Choices& choices, Step* step);

StatusOr<int64_t> AskPresentRevision(Client* client, etcdserverpb::RangeRequest range);

// `old_keys` has the keys that `selection` once had, ascending. The plan overwrites no change that was
// made after the revision `began_at`.
StatusOr<Plan> MakePlan(Client* client, const KeySelection& selection, int64_t began_at,
                        StepFile* old_keys, const Choices& choices, const std::string& scratch_dir);

}  // namespace raftkv::tools::ctl::undo
