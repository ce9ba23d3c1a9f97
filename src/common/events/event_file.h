// Encodes and reads the file in which a member keeps its timeline. Each event is one line:
//
//   CRC-32C of the rest, in 8 hex digits; milliseconds since 1970; kind; level; text
#pragma once

#include <cstddef>
#include <iosfwd>
#include <string>
#include <vector>

#include "common/events/events.h"
#include "common/status.h"

namespace raftkv {

inline constexpr char kEventsFile[] = "raftkv.events";
inline constexpr char kNewEventsFile[] = "raftkv.events.new";

struct StoredEvents {
  std::vector<TimelineEvent> events;  // in the order of the file
  size_t damaged_lines = 0;
  bool is_torn = false;  // the last line has no end, as a crash may leave it
};

std::string EncodeEventLine(const TimelineEvent& event);
// Reads lines until `in` ends or fails.
StoredEvents ReadEventLines(std::istream& in);

// Returns kNotFound if the directory has no such file.
StatusOr<StoredEvents> ReadEventsFile(const std::string& data_dir);

}  // namespace raftkv
