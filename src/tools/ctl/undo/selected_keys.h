// Reads the keys of a selection from a cluster, without the values of the keys between them.
#pragma once

#include <cstdint>
#include <functional>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/undo/key_selection.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl::undo {

struct SelectedRead {
  int64_t revision = 0;  // 0: the newest
  bool keys_only = false;
  Progress* progress = nullptr;  // counts the keys that were looked at
  std::function<Status(const mvccpb::KeyValue&)> on_key = {};
};

// Calls `on_key` in the order of keys, and returns the revision at which all were read. Returns
// kOutOfRange if that is compacted.
StatusOr<int64_t> ReadSelected(Client* client, const KeySelection& selection, SelectedRead read);

}  // namespace raftkv::tools::ctl::undo
