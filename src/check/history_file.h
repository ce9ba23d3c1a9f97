// Histories as JSON lines, one operation a line: docs/history-format.md.
#pragma once

#include <istream>
#include <string>
#include <string_view>

#include "check/history.h"
#include "common/status.h"

namespace raftkv::check {

// Reads a whole file. Returns kInvalidArgument with the number of a wrong line and the reason. An
// unknown field is refused, because a misspelt one would silently make the check weaker.
StatusOr<History> ReadHistory(std::istream& in);

// One line of the file. A line's number is not set, and "range" is left as it is.
StatusOr<Operation> ParseOperation(std::string_view line);

// Replaces each "range" by a get of every key of the history that lies in it, but for those that
// are impossible. ReadHistory has done that.
void ExpandRanges(History* history);

// The operation as a line, without a line feed. The inverse of ParseOperation; a range that was
// expanded becomes a transaction of gets.
std::string FormatOperation(const Operation& op);

}  // namespace raftkv::check
