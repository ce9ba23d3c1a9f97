// Deals with the no-break spaces and invisible characters that come along when settings are copied
// from a web page. Releases up to 0.4.0 took them for a part of the key or the value.
#pragma once

#include <string>

#include "common/status.h"
#include "server/config/settings.h"

namespace raftkv::server {

enum class StraySpaces { kIgnored, kLiteral };

// Returns a config file with plain spaces, or nothing, for those around its keys and values. What is
// in quotes or in the middle of a value stays.
std::string WithoutStraySpaces(const std::string& text, bool is_yaml);

// Removes them from both ends of a variable's name or value.
std::string TrimStraySpaces(const std::string& text);

// Takes the settings of all sources, read in both ways. Returns `meant`, except where a node's data
// or identity depends on `literal`. Each difference adds a warning.
StatusOr<Settings> ChooseReading(StatusOr<Settings> meant, StatusOr<Settings> literal);

}  // namespace raftkv::server
