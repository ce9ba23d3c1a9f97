// Turns the stamps in a directory's log and sessions into the time of day. Stamps come from the
// cluster's clock, which stands still while no member runs (store/records/calendar.h).
#pragma once

#include <cstdint>
#include <vector>

#include "common/types.h"
#include "store/engine/engine.h"
#include "store/records/calendar.h"

namespace raftkv::tools::dump {

// Times are milliseconds since 1970. Stamps stay as they are if no leader has noted the time.
class TimeOfDay {
 public:
  TimeOfDay() = default;
  // Takes the stored calendar, and the notes that only the log has. It passes over damage, so that
  // commands can still show what is readable.
  explicit TimeOfDay(store::Engine* engine);

  uint64_t OfEntry(Index index, uint64_t stamp_ms) const;
  // For a stamp in the applied state, whose entry is not known.
  uint64_t OfStamp(uint64_t stamp_ms) const;

 private:
  // The part of the cluster's life for which one note of the calendar holds.
  struct Period {
    Index after_index;
    uint64_t after_stamp_ms = 0;
    int64_t offset_ms = 0;
    bool is_in_log = false;  // the log has the entries just before it
  };

  store::Calendar calendar_;
  std::vector<Period> periods_;  // newest first
};

}  // namespace raftkv::tools::dump
