// Reads etcd's config file, which is YAML, or JSON.
#pragma once

#include <string>

#include "common/status.h"
#include "server/config/settings.h"

namespace raftkv::server {

// Works as ReadConfigText does. etcd ignores unknown keys, and real files have some. So they get a
// warning, unless they look like a typo.
StatusOr<Settings> ReadEtcdYaml(const std::string& text, const KnownFlags& flags);

}  // namespace raftkv::server
