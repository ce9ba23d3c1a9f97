// Turns the cluster's clock (tables/cluster_clock.h) into the time of day.
//
// That clock never jumps, but it stands still while no member runs. So whenever it differs from the
// members' wall clocks by a new amount, the leader notes this offset in the log. The time of a
// revision is the stamp of its command plus the offset of its period.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "common/types.h"

namespace raftkv::store {

// What the leader proposes. It holds for the revisions and log entries after those that it names.
struct ClockNote {
  int64_t offset_ms = 0;  // the wall clock minus the cluster's clock
  int64_t after_revision = 0;
  Index after_index;

  bool operator==(const ClockNote&) const = default;
};

std::string EncodeClockNote(const ClockNote& note);
std::optional<ClockNote> DecodeClockNote(std::string_view bytes);

// Times never decrease from one revision to the next. A true offset can only grow, so one that is
// out of line with those around it came from a wrong clock, and is replaced by a neighbour's.
class Calendar {
 public:
  // Adds a note that was applied when the cluster's clock and the store were at these values.
  void Add(const ClockNote& note, uint64_t clock_ms, int64_t revision);

  // All other functions that return a time or an offset need a calendar that is not empty.
  bool empty() const { return periods_.empty(); }
  int64_t offset_ms() const { return periods_.back().note.offset_ms; }  // in force
  // Returns the cluster's clock at the first note.
  uint64_t first_clock_ms() const { return periods_.front().clock_ms; }

  // Return the time, in milliseconds since 1970, of what has the stamp `clock_ms`.
  int64_t TimeOfRevision(int64_t revision, uint64_t clock_ms) const;
  int64_t TimeOfEntry(Index index, uint64_t clock_ms) const;
  // Returns whether the time of this revision differs from what the clocks showed then.
  bool IsCorrected(int64_t revision) const;
  // Returns a revision that is known to have existed at `time_ms`, or 0.
  int64_t RevisionSeenBy(int64_t time_ms) const;

  std::string Encode() const;
  static std::optional<Calendar> Decode(std::string_view bytes);

  bool operator==(const Calendar&) const = default;

 private:
  struct Period {
    ClockNote note;
    uint64_t clock_ms = 0;
    int64_t revision = 0;
    int64_t trusted_offset_ms = 0;  // derived from all periods

    bool operator==(const Period&) const = default;
  };

  const Period& PeriodOf(int64_t revision) const;
  void CorrectOffsets();

  std::vector<Period> periods_;
};

}  // namespace raftkv::store
