// Reads and writes points in time as people do, for all programs. Times are milliseconds since 1970.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv {

int64_t NowMs();

// Parses a time in the past, such as "2027-01-05 14:03", "2027-01-05T13:03:07.5Z", "14:03",
// "yesterday 14:03", "2 days ago", "1h30m" (ago), "@1799154180" or "now". A time without a zone is in
// `local_zone`, such as "Europe/Berlin", or else in the machine's. Returns kInvalidArgument, and says
// what to write instead, if the text is no time, could mean two, or lies in the future.
// tests/testdata/pasted_times.txt has more forms.
StatusOr<int64_t> ParseMoment(std::string_view text, int64_t now_ms,
                              std::string_view local_zone = {});

struct PastPoint {
  std::optional<int64_t> time_ms = {};
  std::optional<int64_t> revision = {};

  bool is_newest() const { return !time_ms && !revision; }
  bool operator==(const PastPoint&) const = default;
};
// Parses a revision or a time, which may begin with "revision:" or "time:", or the word "latest".
StatusOr<PastPoint> ParsePastPoint(std::string_view text, int64_t now_ms);
// Does the same where a bare number could be meant otherwise: as an index of the log, or as a piece of a
// time that lacks its quotes. A revision then needs its "revision:", and "now" is a time like any other.
StatusOr<PastPoint> ParseMarkedPoint(std::string_view text, int64_t now_ms);

// Return a text such as "2027-01-05 14:03:07.500 +01:00", which ParseMoment reads.
std::string FormatMoment(int64_t time_ms);
std::string FormatMomentInUtc(int64_t time_ms);

// Returns a rough text such as "8 s", "5 min", "3 h" or "12 days".
std::string FormatSpan(int64_t span_ms);
// Returns how far off something is, such as "about 3 h" or "about 5 years".
std::string FormatForecast(double seconds);

}  // namespace raftkv
