// Reads and writes histories as JSON lines, one operation a line (docs/reference/raftkv-torture.md).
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

// Parses one line of the file. Does not set the line number, and does not expand a "range".
StatusOr<Operation> ParseOperation(std::string_view line);

// Replaces each "range" by a get of every key of the history that lies in the range. Leaves ranges
// with impossible answers as they are. ReadHistory calls this itself.
void ExpandRanges(History* history);

// Returns the operation as a line, without a line feed. This is the inverse of ParseOperation. A
// range that was expanded becomes a transaction of gets.
std::string FormatOperation(const Operation& op);

}  // namespace raftkv::check
