// Keeps a node from using a directory that has another purpose, such as a home directory or another
// program's data.
#pragma once

#include <string>

#include "common/status.h"
#include "server/config/options.h"

namespace raftkv::server {

// Fails if the data directory holds more than a node, the leftovers of an interrupted first start,
// and the files that `options` name, such as the log. Changes nothing. Does not check which node the
// directory belongs to.
Status CheckNotForeign(const std::string& data_dir, const ServerOptions& options);

}  // namespace raftkv::server
