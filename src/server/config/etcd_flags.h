// Handles etcd's flags that raftkv does not implement. Most are accepted and ignored, so that a
// node starts with the flags that its operator uses for etcd. Those that it would harm to ignore are
// refused.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "server/config/settings.h"

namespace raftkv::server {

void AddEtcdFlags(KnownFlags* flags);

// Checks such flags among `settings`. Returns kInvalidArgument if one is refused, with a message that
// says what to do instead. Otherwise adds a sentence to `notes` for each flag that has no effect.
Status CheckEtcdFlags(const Settings& settings, std::vector<std::string>* notes);

}  // namespace raftkv::server
