// Lists the notes in a calendar. Each start of a cluster adds one with its own time, so they also
// show whether two states have a common past, and where they went different ways.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/records/calendar.h"

namespace raftkv::store {

// The calendar is one record, and part of each file of a continuous backup. Beyond this number it
// drops notes, but never the first or the last.
inline constexpr size_t kPeriodsMax = 200;

struct AppliedNote {
  ClockNote note;
  uint64_t clock_ms = 0;
  uint64_t revision = 0;

  bool operator==(const AppliedNote&) const = default;
};

// Returns them oldest first.
std::vector<AppliedNote> NotesOf(const Calendar& calendar);

}  // namespace raftkv::store
