// Encodes and decodes the records that say when revisions were made. After the header that all
// records have (mvcc.h):
//
//   "t"                    the calendar (calendar.h)
//   "t" last revision(8)   varint number of revisions up to that one, varint their stamp
//
// One record covers the revisions that were applied together and have the same stamp. Revisions
// without a record, such as those that an older version has applied, have no time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/records/calendar.h"

namespace raftkv::store {

struct TimedRevisions {
  int64_t first = 0;  // 0: there are none
  int64_t last = 0;
  uint64_t clock_ms = 0;  // by the cluster's clock
};

std::string TimesKey(int64_t last_revision);
std::string EncodeTimesRecord(const TimedRevisions& revisions);
StatusOr<TimedRevisions> DecodeTimesRecord(std::string_view key, std::string_view bytes);

std::string CalendarKey();
std::string EncodeCalendarRecord(const Calendar& calendar);
StatusOr<Calendar> DecodeCalendarRecord(std::string_view bytes);

}  // namespace raftkv::store
