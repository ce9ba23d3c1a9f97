// Parses JSON within the decoder's limits.
#pragma once

#include <optional>
#include <string_view>

#include "decode/tree.h"

namespace raftkv::decode {

// Returns nothing if `text` is no JSON, has an integer that would be rounded, or spends the budget.
std::optional<Tree> ReadJson(std::string_view text, int depth, Budget* budget);

}  // namespace raftkv::decode
