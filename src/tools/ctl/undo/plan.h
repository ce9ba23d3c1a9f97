// Compares keys as they were with how they are, and decides what to do with each.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/undo/steps.h"

namespace raftkv::tools::ctl::undo {

struct Choices {
  bool keep_new = false;
  bool restore_expired = false;
};

struct Plan {
  std::unique_ptr<StepFile> steps;  // one for each key that differs
  Tally tally;
  int64_t revision = 0;  // at which the cluster was read
};

// Changes a step for a key whose lease has ended.
void DropLease(const Choices& choices, Step* step);

// `old_keys` has the keys that `range` once had, ascending.
StatusOr<Plan> MakePlan(Client* client, const etcdserverpb::RangeRequest& range, StepFile* old_keys,
                        const Choices& choices, const std::string& scratch_dir);

}  // namespace raftkv::tools::ctl::undo
