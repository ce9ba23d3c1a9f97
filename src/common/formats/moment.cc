#include "common/formats/moment.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>
#include <absl/time/civil_time.h>
#include <absl/time/time.h>
#include <fmt/core.h>

#include <charconv>
#include <chrono>
#include <cmath>
#include <ctime>
#include <set>

namespace raftkv {
namespace {

constexpr int64_t kSecondMs = 1000;
constexpr int64_t kMinuteMs = 60 * kSecondMs;
constexpr int64_t kHourMs = 60 * kMinuteMs;
constexpr int64_t kDayMs = 24 * kHourMs;

std::string Trimmed(std::string_view text) {
  return std::string(absl::StripAsciiWhitespace({text.data(), text.size()}));
}

std::optional<int64_t> UnitMs(std::string unit) {
  if (unit == "ms") return 1;
  if (unit.size() > 1 && unit.ends_with('s')) unit.pop_back();
  if (unit == "s" || unit == "sec" || unit == "second") return kSecondMs;
  if (unit == "m" || unit == "min" || unit == "minute") return kMinuteMs;
  if (unit == "h" || unit == "hr" || unit == "hour") return kHourMs;
  if (unit == "d" || unit == "day") return kDayMs;
  if (unit == "w" || unit == "week") return 7 * kDayMs;
  return std::nullopt;
}

// The C library is asked for the local zone, because Abseil takes a TZ that is a rule for UTC.
std::tm LocalTime(int64_t time_ms) {
  tzset();
  const std::time_t seconds = absl::ToTimeT(absl::FromUnixMillis(time_ms));
  std::tm local{};
  localtime_r(&seconds, &local);
  return local;
}

int64_t LocalOffsetMs(int64_t time_ms) { return LocalTime(time_ms).tm_gmtoff * kSecondMs; }

std::string FormatAtOffset(int64_t time_ms, int64_t offset_ms, const char* format) {
  return absl::FormatTime(format, absl::FromUnixMillis(time_ms),
                          absl::FixedTimeZone(static_cast<int>(offset_ms / kSecondMs)));
}

// Reads a date and a time of day, as if they were in UTC unless they end with an offset.
std::optional<int64_t> ParseCivil(const std::string& text, const char* ending) {
  for (const char* date : {"%E4Y-%m-%d", "%E4Y/%m/%d"}) {
    for (const char* clock : {" %H:%M:%E*S", " %H:%M", "T%H:%M:%E*S", "T%H:%M", ""}) {
      absl::Time time;
      const std::string format = std::string(date) + clock + ending;
      if (absl::ParseTime(format, text, &time, nullptr) && time > absl::InfinitePast() &&
          time < absl::InfiniteFuture()) {
        return absl::ToUnixMillis(time);
      }
    }
  }
  return std::nullopt;
}

// Returns the times at which the local clock showed `civil_ms`, in the zone `zone` if one is named.
std::set<int64_t> LocalMeanings(int64_t civil_ms, const std::string& zone) {
  std::set<int64_t> meanings;
  for (const int64_t nearby : {civil_ms - kDayMs, civil_ms + kDayMs}) {
    const int64_t time_ms = civil_ms - LocalOffsetMs(nearby);
    if (time_ms + LocalOffsetMs(time_ms) != civil_ms) continue;
    if (zone.empty() || zone == LocalTime(time_ms).tm_zone) meanings.insert(time_ms);
  }
  return meanings;
}

// Puts a date in the place of "today" and "yesterday", and before a time of day alone.
std::string WithDate(const std::string& text, int64_t now_ms) {
  const absl::CivilDay today =
      absl::ToCivilDay(absl::FromUnixMillis(now_ms + LocalOffsetMs(now_ms)), absl::UTCTimeZone());
  if (text.find(':') <= 2) return absl::FormatCivilTime(today) + " " + text;
  return absl::StrReplaceAll(text, {{"TODAY", absl::FormatCivilTime(today)},
                                    {"YESTERDAY", absl::FormatCivilTime(today - 1)}});
}

// `text` is in capitals. Errors go on from the text itself.
StatusOr<int64_t> ParseDateAndTime(std::string text, int64_t now_ms) {
  // `date` writes a comma before the fraction of a second.
  text = absl::StrReplaceAll(WithDate(text, now_ms), {{",", "."}});
  const size_t letters = text.find_last_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ") + 1;
  const std::string zone = text.substr(letters);
  text = Trimmed(text.substr(0, letters));
  // Go writes both an offset and a zone.
  if (const std::optional<int64_t> exact = ParseCivil(text, " %Ez")) return *exact;
  const std::optional<int64_t> civil = ParseCivil(text, "");
  if (!civil) {
    return InvalidArgument(
        "is no time; write it like '2027-01-05 14:03', with the year first, or like '1h ago'");
  }
  if (zone == "Z" || zone == "UTC" || zone == "GMT") return *civil;
  const std::set<int64_t> meanings = LocalMeanings(*civil, zone);
  if (meanings.size() == 1) return *meanings.begin();
  if (meanings.size() > 1) {
    return InvalidArgument(fmt::format(
        "is ambiguous: the clocks were put back then, so it came twice; write '{}' or '{}'",
        FormatMoment(*meanings.begin()), FormatMoment(*meanings.rbegin())));
  }
  if (!zone.empty()) {
    return InvalidArgument("is ambiguous: " + zone +
                           " is not the local time zone; write the time with 24 hours, and an "
                           "offset such as +01:00 or UTC");
  }
  return InvalidArgument(
      "never came in the local time zone, because the clocks were put forward then; add an offset "
      "such as +01:00");
}

StatusOr<int64_t> ParseAnyMoment(const std::string& text, int64_t now_ms) {
  constexpr std::string_view kAgo = "AGO";
  if (text == "NOW") return now_ms;
  if (text.ends_with(kAgo)) {
    const std::optional<int64_t> span = ParseSpanMs(text.substr(0, text.size() - kAgo.size()));
    if (!span) return InvalidArgument("is no time; write it like '90m ago' or '2 days ago'");
    return now_ms - *span;
  }
  if (ParseSpanMs(text)) return InvalidArgument("is a duration; add 'ago' to make it a time");
  double seconds = 0;
  if (text.starts_with('@') && absl::SimpleAtod(text.substr(1), &seconds) && seconds >= 0 &&
      seconds < 1e14) {
    return std::llround(std::floor(seconds * kSecondMs + 0.001));
  }
  return ParseDateAndTime(text, now_ms);
}

}  // namespace

int64_t NowMs() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

std::optional<int64_t> ParseSpanMs(std::string_view text) {
  constexpr double kSpanMaxMs = 250.0 * 365 * kDayMs;
  std::string rest = absl::AsciiStrToLower(Trimmed(text));
  if (rest.starts_with("a ") || rest.starts_with("an ")) rest.replace(0, rest.find(' '), "1");
  double sum = 0;
  do {
    double number = 0;
    const auto [end, error] =
        std::from_chars(rest.data(), rest.data() + rest.size(), number, std::chars_format::fixed);
    if (error != std::errc() || !std::isfinite(number) || number < 0) return std::nullopt;
    rest = Trimmed(rest.substr(static_cast<size_t>(end - rest.data())));
    const std::string unit = rest.substr(0, rest.find_first_of("0123456789 "));
    const std::optional<int64_t> unit_ms = UnitMs(unit);
    if (!unit_ms) return std::nullopt;
    sum += number * static_cast<double>(*unit_ms);
    rest = Trimmed(rest.substr(unit.size()));
  } while (!rest.empty());
  return std::llround(std::min(sum, kSpanMaxMs));
}

StatusOr<int64_t> ParseMoment(std::string_view text, int64_t now_ms) {
  const std::string quoted = "'" + std::string(text) + "' ";
  const bool is_text = text.find('\0') == std::string_view::npos;
  const StatusOr<int64_t> time_ms =
      ParseAnyMoment(is_text ? absl::AsciiStrToUpper(Trimmed(text)) : "", now_ms);
  if (!time_ms.ok()) return InvalidArgument(quoted + time_ms.status().message());
  // The text may come from a machine whose clock is a little ahead.
  if (*time_ms > now_ms + 2 * kSecondMs) {
    return InvalidArgument(quoted + "is in the future: it is now " + FormatMoment(now_ms));
  }
  return *time_ms;
}

std::string FormatMoment(int64_t time_ms) {
  const int64_t offset_ms = LocalOffsetMs(time_ms);
  if (offset_ms == 0) return FormatMomentInUtc(time_ms);
  return FormatAtOffset(time_ms, offset_ms, "%E4Y-%m-%d %H:%M:%E3S %Ez");
}

std::string FormatMomentInUtc(int64_t time_ms) {
  return FormatAtOffset(time_ms, 0, "%E4Y-%m-%d %H:%M:%E3S UTC");
}

std::string FormatSpan(int64_t span_ms) {
  if (span_ms < 2 * kMinuteMs) return fmt::format("{} s", span_ms / kSecondMs);
  if (span_ms < 2 * kHourMs) return fmt::format("{} min", span_ms / kMinuteMs);
  if (span_ms < 2 * kDayMs) return fmt::format("{} h", span_ms / kHourMs);
  return fmt::format("{} days", span_ms / kDayMs);
}

}  // namespace raftkv
