#include "store/records/times.h"

#include <optional>

#include "common/coding.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {

std::string TimesKey(int64_t last_revision) {
  std::string key = CalendarKey();
  AppendBigEndian64(&key, static_cast<uint64_t>(last_revision));
  return key;
}

std::string EncodeTimesRecord(const TimedRevisions& revisions) {
  std::string record;
  BeginRecord(&record);
  AppendVarint(&record, static_cast<uint64_t>(revisions.last - revisions.first + 1));
  AppendVarint(&record, revisions.clock_ms);
  SealRecord(TimesKey(revisions.last), &record);
  return record;
}

StatusOr<TimedRevisions> DecodeTimesRecord(std::string_view key, std::string_view bytes) {
  std::string_view rest = key.substr(key.empty() ? 0 : 1);
  uint64_t last = 0;
  if (!key.starts_with(kTimeKind) || !ConsumeBigEndian64(&rest, &last) || !rest.empty() ||
      last > INT64_MAX) {
    return BadKey(key, "time");
  }
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  uint64_t count = 0;
  uint64_t clock_ms = 0;
  if (!ConsumeVarint(&body, &count) || !ConsumeVarint(&body, &clock_ms) || !body.empty() ||
      count == 0 || count > last) {
    return BadRecord(key, "the time of revisions is malformed");
  }
  return TimedRevisions{static_cast<int64_t>(last - count + 1), static_cast<int64_t>(last),
                        clock_ms};
}

std::string CalendarKey() { return {kTimeKind}; }

std::string EncodeCalendarRecord(const Calendar& calendar) {
  return EncodeRecord(CalendarKey(), calendar.Encode());
}

StatusOr<Calendar> DecodeCalendarRecord(std::string_view bytes) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(CalendarKey(), bytes, &body));
  std::optional<Calendar> calendar = Calendar::Decode(body);
  if (!calendar) return BadRecord(CalendarKey(), "the calendar is malformed");
  return *std::move(calendar);
}

}  // namespace raftkv::store
