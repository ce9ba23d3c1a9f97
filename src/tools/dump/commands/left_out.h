// Tells the user when a command shows less than the node may have served.
#pragma once

#include <string_view>

#include "common/types.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// Advice for the commands that show only the stored state.
inline constexpr std::string_view kShowTheLog = "'raftkv-dump log' shows them";

// Call this after showing or writing the state as of the entry `shown`. If the log has later
// entries, writes a note to stderr that ends with `advice`. Reports a problem if the node has
// acknowledged entries that its log no longer has.
void ReportLeftOut(const NodeDirectory& directory, Index shown, std::string_view advice,
                   Report* report);

// Does the same for a command that showed the stored state.
void ReportNotStored(const NodeDirectory& directory, std::string_view advice, Report* report);

}  // namespace raftkv::tools::dump
