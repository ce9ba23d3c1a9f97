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
#include <map>
#include <set>

#include "common/formats/written_time.h"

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

// Removes what comes along when a time is copied from a log, a web page or a chat.
std::string WithoutWrapping(std::string_view pasted) {
  std::string text(pasted);
  for (const char* mark : {"\u00a0", "\u202f", "\u2009", "\u2018", "\u2019", "\u201c", "\u201d",
                           "\t", "\n", "\r", "\"", "'", "`", "[", "]", "(", ")", ", "}) {
    absl::StrReplaceAll({{mark, " "}}, &text);
  }
  return Trimmed(absl::StrReplaceAll(
      text, {{"\u200b", ""}, {"\u200e", ""}, {"\ufeff", ""}, {"\u2212", "-"}, {"\u2011", "-"}}));
}

// Holds the zone of a written time.
struct WrittenZone {
  std::optional<absl::TimeZone> rules;  // none: the local ones
  std::string abbreviation;             // if set, the zone must have had it at that time

  int64_t OffsetMs(int64_t time_ms) const {
    return rules ? rules->At(absl::FromUnixMillis(time_ms)).offset * kSecondMs
                 : LocalOffsetMs(time_ms);
  }

  absl::CivilDay DayAt(int64_t time_ms) const {
    return absl::ToCivilDay(absl::FromUnixMillis(time_ms + OffsetMs(time_ms)), absl::UTCTimeZone());
  }

  // Returns the times at which its clocks showed this.
  std::set<int64_t> Meanings(absl::CivilDay day, int64_t time_of_day_ms) const {
    const int64_t civil_ms = (day - absl::CivilDay(1970)) * kDayMs + time_of_day_ms;
    std::set<int64_t> meanings;
    for (const int64_t nearby : {civil_ms - kDayMs, civil_ms + kDayMs}) {
      const int64_t time_ms = civil_ms - OffsetMs(nearby);
      if (time_ms + OffsetMs(time_ms) != civil_ms) continue;
      const char* const name =
          rules ? rules->At(absl::FromUnixMillis(time_ms)).zone_abbr : LocalTime(time_ms).tm_zone;
      if (abbreviation.empty() || abbreviation == name) meanings.insert(time_ms);
    }
    return meanings;
  }
};

// Abbreviations with several common meanings, such as CST and IST, are understood only locally.
std::string RegionOf(const std::string& abbreviation, int64_t now_ms) {
  for (const int64_t time_ms : {now_ms, now_ms - 120 * kDayMs, now_ms - 240 * kDayMs}) {
    if (abbreviation == LocalTime(time_ms).tm_zone) return "";
  }
  const std::map<std::string_view, const char*> regions = {
      {"PST", "America/Los_Angeles"}, {"PDT", "America/Los_Angeles"}, {"MST", "America/Denver"},
      {"MDT", "America/Denver"},      {"CDT", "America/Chicago"},     {"EST", "America/New_York"},
      {"EDT", "America/New_York"},    {"BST", "Europe/London"},       {"WET", "Europe/Lisbon"},
      {"WEST", "Europe/Lisbon"},      {"CET", "Europe/Berlin"},       {"CEST", "Europe/Berlin"},
      {"EET", "Europe/Athens"},       {"EEST", "Europe/Athens"},      {"MSK", "Europe/Moscow"},
      {"HKT", "Asia/Hong_Kong"},      {"KST", "Asia/Seoul"},          {"JST", "Asia/Tokyo"},
      {"AEST", "Australia/Brisbane"}, {"AEDT", "Australia/Sydney"},   {"NZST", "Pacific/Auckland"},
      {"NZDT", "Pacific/Auckland"}};
  return regions.contains(abbreviation) ? regions.at(abbreviation) : "";
}

StatusOr<WrittenZone> ZoneOf(const WrittenTime& written, int64_t now_ms) {
  const std::string& name = written.abbreviation;
  if (written.offset_ms || name == "Z" || name == "UTC" || name == "GMT") {
    return WrittenZone{
        absl::FixedTimeZone(static_cast<int>(written.offset_ms.value_or(0) / kSecondMs)), ""};
  }
  WrittenZone zone{std::nullopt, name};
  const std::string region = written.region.empty() ? RegionOf(name, now_ms) : written.region;
  if (region.empty() || absl::LoadTimeZone(region, &zone.rules.emplace())) return zone;
  return InvalidArgument("has the unknown time zone " + region +
                         "; write it like Europe/Berlin, or give an offset such as +01:00");
}

absl::CivilDay DayOf(const WrittenTime& written, const WrittenZone& zone, int64_t now_ms) {
  const absl::CivilDay today = zone.DayAt(now_ms);
  if (written.month != 0) {
    const absl::CivilDay day(written.year.value_or(today.year()), written.month, written.day);
    // Logs leave out the year. A day in the near future is more likely a slip than a year ago.
    if (written.year || day <= today + 31) return day;
    return absl::CivilDay(today.year() - 1, written.month, written.day);
  }
  // On an American evening, "23:50 UTC" was a few hours ago, although UTC has begun the next day.
  const bool is_before_midnight =
      written.days_back == 0 && WrittenZone().DayAt(now_ms) < today &&
      written.time_of_day_ms > (now_ms + zone.OffsetMs(now_ms)) % kDayMs + 12 * kHourMs;
  return today - (is_before_midnight ? 1 : written.days_back);
}

// Errors go on from the text itself.
StatusOr<int64_t> ParseDateAndTime(const std::string& text, int64_t now_ms) {
  constexpr char kNoTime[] =
      "is no time; write it like '2027-01-05 14:03', with the year first, or like '1h ago'";
  const std::optional<WrittenTime> written = ReadWrittenTime(text);
  if (!written) return InvalidArgument(kNoTime);
  RAFTKV_ASSIGN_OR_RETURN(const WrittenZone zone, ZoneOf(*written, now_ms));
  const absl::CivilDay day = DayOf(*written, zone, now_ms);
  if (written->month != 0 && day.month() != written->month) return InvalidArgument(kNoTime);
  const std::string weekday = FormatAtOffset((day - absl::CivilDay(1970)) * kDayMs, 0, "%a");
  if (!absl::AsciiStrToUpper(weekday).starts_with(written->weekday)) {
    return InvalidArgument("has another day of the week than " + absl::FormatCivilTime(day) +
                           "; write the date that you mean");
  }
  const std::set<int64_t> meanings = zone.Meanings(day, written->time_of_day_ms);
  if (meanings.size() == 1) return *meanings.begin();
  if (meanings.size() > 1) {
    return InvalidArgument(fmt::format(
        "is ambiguous: the clocks were put back then, so it came twice; write '{}' or '{}'",
        FormatMoment(*meanings.begin()), FormatMoment(*meanings.rbegin())));
  }
  if (!zone.abbreviation.empty()) {
    return InvalidArgument("is ambiguous: " + zone.abbreviation +
                           " names no single time zone on that day; write an offset such as "
                           "+01:00, UTC, or a name such as Europe/Berlin");
  }
  return InvalidArgument(
      "never came, because the clocks were put forward then; add an offset such as +01:00");
}

StatusOr<int64_t> ParseAnyMoment(const std::string& written, int64_t now_ms) {
  constexpr std::string_view kAgo = "AGO";
  const std::string text = absl::AsciiStrToUpper(written);
  if (text == "NOW") return now_ms;
  // systemctl's times and America/Chicago end so too.
  if (text.ends_with(kAgo) && text.find_first_of(";/") == std::string::npos) {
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
  return ParseDateAndTime(written, now_ms);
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
  const bool is_text = !text.contains('\0');
  const StatusOr<int64_t> time_ms = ParseAnyMoment(is_text ? WithoutWrapping(text) : "", now_ms);
  if (!time_ms.ok()) return InvalidArgument(quoted + time_ms.status().message());
  // The text may come from a machine whose clock is a little ahead.
  if (*time_ms > now_ms + 2 * kSecondMs) {
    return InvalidArgument(quoted + "is in the future: it is now " + FormatMoment(now_ms));
  }
  return *time_ms;
}

StatusOr<PastPoint> ParsePastPoint(std::string_view text, int64_t now_ms) {
  std::string word = absl::AsciiStrToLower(WithoutWrapping(text));
  // A script's variable was not set, and the newest state may be the very one to get away from.
  if (word.empty()) return InvalidArgument("it is empty; give a revision, a time, or 'latest'");
  if (word == "latest" || word == "last" || word == "now") return PastPoint();
  if (word.starts_with("revision:")) word.erase(0, word.find(':') + 1);
  if (int64_t revision = 0; absl::SimpleAtoi(word, &revision)) {
    if (revision < 1) return InvalidArgument("revisions begin at 1");
    return PastPoint{.revision = revision};
  }
  RAFTKV_ASSIGN_OR_RETURN(const int64_t time_ms, ParseMoment(text, now_ms));
  return PastPoint{.time_ms = time_ms};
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

std::string FormatForecast(double seconds) {
  const double years = seconds * kSecondMs / kDayMs / 365;
  if (years >= 2) return fmt::format("about {:.0f} years", years);
  return "about " + FormatSpan(std::llround(seconds * kSecondMs));
}

}  // namespace raftkv
