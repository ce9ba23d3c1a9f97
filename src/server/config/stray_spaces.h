// Deals with the no-break spaces and invisible characters that come along when settings are copied
// from a web page.
#pragma once

#include <string>

#include "common/status.h"
#include "server/config/settings.h"

namespace raftkv::server {

// Returns a config file with plain spaces, or nothing, for those around its keys and values. What is
// in quotes or in the middle of a value stays.
std::string WithoutStraySpaces(const std::string& text, bool is_yaml);

// Removes them from both ends of a variable's name or value.
std::string TrimStraySpaces(const std::string& text);

// Refuses a setting that is not read as it is `written`, if data may be stored under what is written.
// Releases up to 0.5.0 used that, so the node would start without its data, or in another cluster.
Status CheckNoDataDependsOn(const std::string& written, const Setting& setting);
// Does the same for a setting whose key is not read as it is written. Those releases ignored it, and may have
// stored their data in a default directory.
Status CheckNoDataDependsOnKey(const Setting& setting);

}  // namespace raftkv::server
