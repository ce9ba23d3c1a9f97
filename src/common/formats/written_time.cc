#include "common/formats/written_time.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <absl/time/time.h>

#include <algorithm>
#include <vector>

namespace raftkv {
namespace {

// Abseil's formats, in which # stands for each of kClockFormats.
constexpr const char* kTimeFormats[] = {
    "#",
    "%E4Y-%m-%d #",
    "%E4Y-%m-%dT#",
    "%E4Y-%m-%d-#",
    "%E4Y-%m-%d_#",
    "%E4Y-%m-%d_%H-%M-%S",
    "%E4Y/%m/%d #",
    "%E4Y%m%dT%H%M%E*S",  // the names of backup series
    "SET-ASIDE.%E4Y%m%dT%H%M%E*S",
    "%b %d # %E4Y",  // date
    "%b %d %E4Y #",
    "%b %d #",  // journalctl
    "%d %b %E4Y #",
    "%d %b # %E4Y",
    "%d %b #",
    "%d-%b-%E4Y #",
    "%d/%b/%E4Y:#",  // web servers' logs
    "I%m%d #",       // Kubernetes' logs, by level
    "W%m%d #",
    "E%m%d #",
    "F%m%d #",
};
constexpr const char* kClockFormats[] = {"%H:%M", "%H:%M:%E*S", "%I:%M %p", "%I:%M:%E*S %p", ""};

// What `format` leaves out is as on January 1 of 2000, which had a February 29.
std::optional<absl::Time> ParseAs(const std::string& format, const std::string& text) {
  absl::Time time;
  if (!absl::ParseTime("%Y " + format, "2000 " + text, &time, nullptr)) return std::nullopt;
  return time;
}

// Cuts off the offset at the end of a word such as "14:03+01:00", "GMT+1" or "-0300". Returns false
// if no zone has that offset.
bool TakeOffset(std::string* word, WrittenTime* time) {
  if (word->ends_with('Z') && word->size() > 1 && absl::ascii_isdigit(word->end()[-2])) {
    word->pop_back();
    time->offset_ms = 0;
  }
  const bool has_prefix = word->starts_with("UTC") || word->starts_with("GMT");
  const size_t sign = has_prefix || word->find_first_of("+-") == 0
                          ? word->find_first_of("+-")
                          : word->find_first_of("+-", word->find(':'));
  if (sign == std::string::npos) return true;
  std::string offset = word->substr(sign);
  word->erase(sign);
  if (offset.size() == 2 || offset.find(':') == 2) offset.insert(1, "0");
  const std::optional<absl::Time> midnight = ParseAs("%Ez", offset);
  if (!midnight) return false;
  const absl::Duration ahead = *ParseAs("", "") - *midnight;
  time->offset_ms = absl::ToInt64Milliseconds(ahead);
  return ahead >= absl::Hours(-12) && ahead <= absl::Hours(14);
}

// Takes the words that programs put in many places, and returns the others: the date and the clock.
std::optional<std::string> TakeWords(const std::string& text, WrittenTime* time) {
  // systemctl adds "; 5min ago".
  const std::vector<std::string> words =
      absl::StrSplit(text.substr(0, text.find(';')), ' ', absl::SkipEmpty());
  std::string rest;
  for (const std::string& written : words) {
    std::string word = absl::AsciiStrToUpper(written);
    // A backup series is named like 7fe56e3cbaf38463-20270105T025000Z-c1d465af.
    if (word.find('-') == 16 && word.find('Z') == 32) word = word.substr(17, 16);
    if (!TakeOffset(&word, time)) return std::nullopt;
    // Go adds its monotonic clock as "m=+0.01".
    if (word.empty() || word == "SINCE" || word == "AT" || word == "ON" || word.starts_with("M=")) {
      continue;
    }
    if (word == "TODAY" || word == "YESTERDAY") {
      time->days_back = word == "TODAY" ? 0 : 1;
    } else if (ParseAs("%a", word)) {
      time->weekday = word.substr(0, 3);
    } else if (absl::ascii_isalpha(word.front()) && word.contains('/')) {
      time->region = written;
    } else if (!std::ranges::all_of(word, absl::ascii_isalpha) || ParseAs("%b", word) ||
               ParseAs("%p", word)) {
      rest += " " + absl::StrReplaceAll(word, {{",", "."}});
    } else if (time->abbreviation.empty() || time->offset_ms) {
      time->abbreviation = word;  // behind an offset, JavaScript spells out the zone's name
    } else {
      return std::nullopt;
    }
  }
  return rest;
}

}  // namespace

std::optional<WrittenTime> ReadWrittenTime(const std::string& text) {
  WrittenTime time;
  const std::optional<std::string> rest = TakeWords(text, &time);
  if (!rest || (rest->empty() && !time.days_back)) return std::nullopt;
  for (const std::string format : kTimeFormats) {
    for (const char* clock : kClockFormats) {
      const auto parsed = ParseAs(absl::StrReplaceAll(format, {{"#", clock}}), *rest);
      if (!parsed) continue;
      const absl::CivilDay day = absl::ToCivilDay(*parsed, absl::UTCTimeZone());
      time.time_of_day_ms =
          absl::ToInt64Milliseconds(*parsed - absl::FromCivil(day, absl::UTCTimeZone()));
      if (format == "#") return time;
      if (format.contains("%E4Y")) time.year = static_cast<int>(day.year());
      time.month = day.month();
      time.day = day.day();
      return time.days_back ? std::nullopt : std::optional(time);
    }
  }
  return std::nullopt;
}

}  // namespace raftkv
