#include "common/formats/moment.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>
#include <absl/time/civil_time.h>
#include <absl/time/time.h>
#include <fmt/core.h>

#include <chrono>
#include <cmath>
#include <ctime>
#include <map>
#include <set>
#include <stdexcept>

#include "common/formats/quantities.h"
#include "common/formats/written_time.h"

namespace raftkv {
namespace {

constexpr int64_t kSecondMs = 1000;
constexpr int64_t kMinuteMs = 60 * kSecondMs;
constexpr int64_t kHourMs = 60 * kMinuteMs;
constexpr int64_t kDayMs = 24 * kHourMs;

// The C library is asked for the local zone, because no other reads a TZ that is a rule.
std::tm LocalTime(int64_t time_ms) {
  tzset();
  const std::time_t seconds = absl::ToTimeT(absl::FromUnixMillis(time_ms));
  std::tm local{};
  localtime_r(&seconds, &local);
  return local;
}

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
  absl::StrReplaceAll(
      {{"\u200b", ""}, {"\u200e", ""}, {"\ufeff", ""}, {"\u2212", "-"}, {"\u2011", "-"}}, &text);
  absl::StripAsciiWhitespace(&text);
  return text;
}

// With neither `rules` nor `offset_ms`, it is the machine's zone.
struct WrittenZone {
  const std::chrono::time_zone* rules = nullptr;
  std::optional<int64_t> offset_ms = {};
  std::string abbreviation = {};  // if set, the zone must have had it at that time

  std::chrono::sys_info InfoAt(int64_t time_ms) const {
    return rules->get_info(std::chrono::sys_seconds(std::chrono::seconds(time_ms / kSecondMs)));
  }

  int64_t OffsetMs(int64_t time_ms) const {
    if (offset_ms) return *offset_ms;
    return (rules ? InfoAt(time_ms).offset.count() : LocalTime(time_ms).tm_gmtoff) * kSecondMs;
  }

  std::string AbbreviationAt(int64_t time_ms) const {
    return rules ? InfoAt(time_ms).abbrev : LocalTime(time_ms).tm_zone;
  }

  std::string Format(int64_t time_ms) const {
    const int64_t offset = OffsetMs(time_ms);
    if (offset == 0) return FormatMomentInUtc(time_ms);
    return FormatAtOffset(time_ms, offset, "%E4Y-%m-%d %H:%M:%E3S %Ez");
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
      if (abbreviation.empty() || abbreviation == AbbreviationAt(time_ms)) meanings.insert(time_ms);
    }
    return meanings;
  }
};

// Abbreviations with several common meanings, such as CST and IST, are understood only locally.
std::string RegionOf(const std::string& abbreviation, const WrittenZone& local, int64_t now_ms) {
  for (const int64_t time_ms : {now_ms, now_ms - 120 * kDayMs, now_ms - 240 * kDayMs}) {
    if (abbreviation == local.AbbreviationAt(time_ms)) return "";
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

// Clients choose the name. Abseil would open any file of that name, and remember each name.
StatusOr<WrittenZone> ZoneNamed(std::string_view region) {
  try {
    return WrittenZone{.rules = std::chrono::locate_zone(region)};
  } catch (const std::runtime_error&) {
    return InvalidArgument("is in the unknown time zone " + std::string(region) +
                           "; write it like Europe/Berlin, or give an offset such as +01:00");
  }
}

StatusOr<WrittenZone> ZoneOf(const WrittenTime& written, const WrittenZone& local, int64_t now_ms) {
  const std::string& name = written.abbreviation;
  if (written.offset_ms || name == "Z" || name == "UTC" || name == "GMT") {
    return WrittenZone{.offset_ms = written.offset_ms.value_or(0)};
  }
  const std::string region =
      written.region.empty() ? RegionOf(name, local, now_ms) : written.region;
  StatusOr<WrittenZone> zone = region.empty() ? local : ZoneNamed(region);
  if (zone.ok()) zone->abbreviation = name;
  return zone;
}

absl::CivilDay DayOf(const WrittenTime& written, const WrittenZone& zone, const WrittenZone& local,
                     int64_t now_ms) {
  const absl::CivilDay today = zone.DayAt(now_ms);
  if (written.month != 0) {
    const absl::CivilDay day(written.year.value_or(today.year()), written.month, written.day);
    // Logs leave out the year. A day in the near future is more likely a slip than a year ago.
    if (written.year || day <= today + 31) return day;
    return absl::CivilDay(today.year() - 1, written.month, written.day);
  }
  // On an American evening, "23:50 UTC" was a few hours ago, although UTC has begun the next day.
  const bool is_before_midnight =
      written.days_back != 1 && local.DayAt(now_ms) < today &&
      written.time_of_day_ms > (now_ms + zone.OffsetMs(now_ms)) % kDayMs + 12 * kHourMs;
  return today - (is_before_midnight ? 1 : written.days_back.value_or(0));
}

// Errors go on from the text itself.
StatusOr<int64_t> ParseDateAndTime(const std::string& text, const WrittenZone& local,
                                   int64_t now_ms) {
  constexpr char kNoTime[] =
      "is no time; write it like '2027-01-05 14:03', with the year first, or like '1h ago'";
  const std::optional<WrittenTime> written = ReadWrittenTime(text);
  if (!written) return InvalidArgument(kNoTime);
  RAFTKV_ASSIGN_OR_RETURN(const WrittenZone zone, ZoneOf(*written, local, now_ms));
  const absl::CivilDay day = DayOf(*written, zone, local, now_ms);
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
        local.Format(*meanings.begin()), local.Format(*meanings.rbegin())));
  }
  if (!zone.abbreviation.empty()) {
    return InvalidArgument("is ambiguous: " + zone.abbreviation +
                           " names no single time zone on that day; write an offset such as "
                           "+01:00, UTC, or a name such as Europe/Berlin");
  }
  return InvalidArgument(
      "never came, because the clocks were put forward then; add an offset such as +01:00");
}

StatusOr<int64_t> ParseAnyMoment(const std::string& written, const WrittenZone& local,
                                 int64_t now_ms) {
  const std::string text = absl::AsciiStrToLower(written);
  if (text == "now") return now_ms;
  std::string span = written.substr(0, text.ends_with("ago") ? text.size() - 3 : text.size());
  if (text.starts_with("a ") || text.starts_with("an ")) span.replace(0, span.find(' '), "1");
  if (const auto ago = ParseDuration(span)) return now_ms - *ago / std::chrono::milliseconds(1);
  double seconds = 0;
  if (text.starts_with('@') && absl::SimpleAtod(text.substr(1), &seconds) && seconds >= 0 &&
      seconds < 1e14) {
    return std::llround(std::floor(seconds * kSecondMs + 0.001));
  }
  return ParseDateAndTime(written, local, now_ms);
}

}  // namespace

int64_t NowMs() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

StatusOr<int64_t> ParseMoment(std::string_view text, int64_t now_ms, std::string_view local_zone) {
  constexpr size_t kLengthMax = 200;
  const std::string quoted = "'" + std::string(text.substr(0, kLengthMax)) + "' ";
  const StatusOr<WrittenZone> local =
      local_zone.empty() ? WrittenZone() : ZoneNamed(local_zone.substr(0, kLengthMax));
  if (!local.ok()) return InvalidArgument(quoted + local.status().message());
  const bool is_text = text.size() <= kLengthMax && !text.contains('\0');
  const StatusOr<int64_t> time_ms =
      ParseAnyMoment(is_text ? WithoutWrapping(text) : "", *local, now_ms);
  if (!time_ms.ok()) return InvalidArgument(quoted + time_ms.status().message());
  // The text may come from a machine whose clock is a little ahead.
  if (*time_ms > now_ms + 2 * kSecondMs) {
    return InvalidArgument(quoted + "is in the future: it is now " + local->Format(now_ms));
  }
  return *time_ms;
}

StatusOr<PastPoint> ParsePastPoint(std::string_view text, int64_t now_ms) {
  std::string word = absl::AsciiStrToLower(WithoutWrapping(text));
  // A script's variable was not set, and the newest state may be the very one to get away from.
  if (word.empty())
    return InvalidArgument("an empty text is no time; give a revision, a time, or 'latest'");
  if (word == "latest" || word == "last" || word == "now") return PastPoint();
  if (word.starts_with("revision:")) word.erase(0, word.find(':') + 1);
  if (int64_t revision = 0; absl::SimpleAtoi(word, &revision)) {
    if (revision < 1) return InvalidArgument("revisions begin at 1");
    return PastPoint{.revision = revision};
  }
  if (text.starts_with("time:")) text.remove_prefix(text.find(':') + 1);
  RAFTKV_ASSIGN_OR_RETURN(const int64_t time_ms, ParseMoment(text, now_ms));
  return PastPoint{.time_ms = time_ms};
}

StatusOr<PastPoint> ParseMarkedPoint(std::string_view text, int64_t now_ms) {
  const std::string word = absl::AsciiStrToLower(WithoutWrapping(text));
  if (word == "now") return PastPoint{.time_ms = now_ms};
  if (int64_t number = 0; absl::SimpleAtoi(word, &number)) {
    return InvalidArgument(fmt::format(
        "'{0}' is ambiguous; write revision:{0}, or a whole time in quotes, like '14:03'", word));
  }
  return ParsePastPoint(text, now_ms);
}

std::string FormatMoment(int64_t time_ms) { return WrittenZone().Format(time_ms); }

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
