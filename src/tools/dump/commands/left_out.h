// Tells the user when a command shows less than the node may have served.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/types.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// Advice for a command that has replayed what is known to be committed.
inline constexpr std::string_view kReplayTheRest =
    "add --through last to apply them, though they may not be committed";

// Call this after showing or writing the state as of the entry `shown`. If the log has later
// entries, writes a note to stderr that ends with `advice`. Reports a problem if the node has
// acknowledged entries that its log no longer has.
void ReportLeftOut(const NodeDirectory& directory, Index shown, std::string_view advice,
                   Report* report);

// Writes the last record of a list of `what`. If `limit` was reached, it says so, because `shown` may
// then not be all that there are.
void ReportCount(const std::string& what, uint64_t shown, std::optional<uint64_t> limit,
                 Report* report);

}  // namespace raftkv::tools::dump
