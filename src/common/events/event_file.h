// Encodes and reads a member's journal files, which keep its timeline, plots and slow requests. Each
// event is one line:
//
//   CRC-32C of the rest, in 8 hex digits; milliseconds since 1970; kind; level; text
#pragma once

#include <cstddef>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

#include "common/events/events.h"
#include "common/status.h"

namespace raftkv {

inline constexpr char kEventsFile[] = "raftkv.events";
inline constexpr char kPlotsFile[] = "raftkv.plots";
inline constexpr char kSlowFile[] = "raftkv.slow";
inline constexpr char kNewJournalSuffix[] = ".new";  // while a file is rewritten

inline bool IsJournalFile(std::string_view name) {
  if (name.ends_with(kNewJournalSuffix)) name = name.substr(0, name.rfind('.'));
  return name == kEventsFile || name == kPlotsFile || name == kSlowFile;
}

struct StoredEvents {
  std::vector<TimelineEvent> events;  // in the order of the file
  size_t damaged_lines = 0;
  bool is_torn = false;  // the last line has no end, as a crash may leave it
};

std::string EncodeEventLine(const TimelineEvent& event);
// Reads lines until `in` ends or fails.
StoredEvents ReadEventLines(std::istream& in);

// Returns kNotFound if the directory has no such file.
StatusOr<StoredEvents> ReadEventsFile(const std::string& data_dir, const char* name = kEventsFile);

}  // namespace raftkv
