// Defines the flags that name a point in the past, so that they take the same forms in all tools.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/cli/cli11.h"
#include "common/formats/moment.h"

namespace raftkv::cli {

struct GivenPoint : PastPoint {
  std::string text;  // as it was typed
};

// Adds a flag that takes what ParsePastPoint does. Examples are added to `description`.
CLI::Option* AddPointOption(CLI::App* app, const std::string& names,
                            std::optional<GivenPoint>* point, const std::string& description);

// Adds --at, which takes what ParseMarkedPoint does, to a command that has another way to give a revision.
CLI::Option* AddAtOption(CLI::App* app, std::optional<GivenPoint>* point,
                         const std::string& description);

// Adds a flag for a time, where revisions have no meaning.
CLI::Option* AddTimeOption(CLI::App* app, const std::string& name, int64_t* time_ms,
                           const std::string& description);

}  // namespace raftkv::cli
