// Lets a clock note carry the leader's calendar, which then replaces that of every member.
//
// Members of version 0.2.0 and older pass over notes, so calendars differ after an upgrade from there.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/coding.h"
#include "store/records/calendar.h"

namespace raftkv::store {

inline void AppendSharedCalendar(std::string* encoded_note, const Calendar& before_note) {
  AppendLengthPrefixed(encoded_note, before_note.Encode());
}

// Returns nothing if the note carries no calendar.
inline std::optional<Calendar> SharedCalendarOf(std::string_view encoded_note) {
  const std::optional<ClockNote> note = DecodeClockNote(encoded_note);
  if (!note) return std::nullopt;
  encoded_note.remove_prefix(EncodeClockNote(*note).size());
  std::string_view calendar;
  if (!ConsumeLengthPrefixed(&encoded_note, &calendar)) return std::nullopt;
  return Calendar::Decode(calendar);
}

}  // namespace raftkv::store
