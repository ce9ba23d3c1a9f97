// Chooses URLs that the flags leave open.
#pragma once

#include <string>
#include <vector>

#include "common/url.h"
#include "server/config/options.h"

namespace raftkv::server {

// Returns the URL with the loopback address in place of an unspecified one, such as 0.0.0.0. That is
// where a connection to such an address ends. Adds a warning about `flag` if it replaces the host.
Url WithLoopback(const std::string& flag, Url url, std::vector<std::string>* warnings);

// Replaces unspecified hosts in the advertised URLs by this member's host in --initial-cluster,
// since no other machine could connect to them. Adds a warning for each that others are told.
void ReplaceUnspecifiedHosts(ServerOptions* options, std::vector<std::string>* warnings);

}  // namespace raftkv::server
