#include "common/formats/written_time.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>
#include <regex.h>

#include <array>
#include <string_view>

#include "common/check.h"

namespace raftkv {
namespace {

constexpr std::string_view kMonthNames = "JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC";

// Programs order the parts in many ways, so each part is cut out wherever it stands.
class TimeReader {
 public:
  explicit TimeReader(const std::string& text)
      : text_(text), rest_(" " + absl::AsciiStrToUpper(text) + " ") {}

  std::optional<WrittenTime> Read() {
    Take("; [0-9A-Z ]+ AGO $");  // systemctl status
    Take(" M=[-+][0-9.]+ $");    // Go
    while (Take(" (SINCE|AT|ON) ")) {
    }
    if (Take(" (MON|TUE|WED|THU|FRI|SAT|SUN)([A-Z]*DAY)? ")) time_.weekday = groups_[1];
    if (Take(" ([A-Z]+(/[A-Z][-+_A-Z0-9]*)+) ")) {
      time_.region = text_.substr(absl::AsciiStrToUpper(text_).find(groups_[1]), groups_[1].size());
    }
    const bool has_date = TakeDate();
    const bool has_clock = TakeClock();
    TakeZone();
    const bool is_whole = (has_date || has_clock) && is_valid_ && Take("^ *$");
    return is_whole ? std::optional(time_) : std::nullopt;
  }

 private:
  // Replaces the first match by a space. In `pattern`, # is a digit.
  bool Take(const std::string& pattern) {
    regex_t compiled;
    const std::string expanded = absl::StrReplaceAll(pattern, {{"#", "[0-9]"}});
    const int error = regcomp(&compiled, expanded.c_str(), REG_EXTENDED);
    RAFTKV_CHECK(error == 0, "bad pattern " + pattern);
    std::array<regmatch_t, kGroups> at{};
    const bool is_found = regexec(&compiled, rest_.c_str(), at.size(), at.data(), 0) == 0;
    regfree(&compiled);
    if (!is_found) return false;
    for (size_t i = 0; i < kGroups; ++i) {
      groups_[i] = at[i].rm_so < 0 ? "" : rest_.substr(at[i].rm_so, at[i].rm_eo - at[i].rm_so);
    }
    rest_.replace(at[0].rm_so, groups_[0].size(), " ");
    return true;
  }

  int Number(size_t group) const {
    int number = 0;
    return absl::SimpleAtoi(groups_[group], &number) ? number : 0;
  }

  void SetDay(size_t month, size_t day) {
    const size_t named = kMonthNames.find(groups_[month]);
    time_.month = named == std::string_view::npos ? Number(month) : static_cast<int>(named / 4) + 1;
    time_.day = Number(day);
    is_valid_ = time_.month != 0;
  }

  bool TakeDate() {
    const std::string month = "(" + std::string(kMonthNames) + ")[A-Z]*";
    // The names of series and of data that was set aside have ISO 8601's compact form.
    if (Take(" ([0-9A-F]{16}-|SET-ASIDE\\.)?(####)(##)(##)T(##)(##)(##)\\.?(#*)(Z-[0-9A-F]{8}/"
             "?)?")) {
      time_.year = Number(2);
      SetDay(3, 4);
      rest_ = " " + groups_[5] + ":" + groups_[6] + ":" + groups_[7] + "." + groups_[8] + "0" +
              groups_[9].substr(0, 1) + rest_;
    } else if (Take(" (####)[-/](##?)[-/](##?)[-T_]?")) {
      time_.year = Number(1);
      SetDay(2, 3);
    } else if (Take(" [IWEF](##)(##) ")) {  // Kubernetes' logs
      SetDay(1, 2);
    } else if (Take(" (##?)[-/. ]+" + month + "[-/ ]")) {
      SetDay(2, 1);
    } else if (Take(" " + month + " +(##?)(ST|ND|RD|TH)? ")) {
      SetDay(1, 2);
    } else if (Take(" YESTERDAYT?")) {
      time_.days_back = 1;
    } else if (!Take(" TODAYT?")) {
      return false;
    }
    if (time_.month != 0 && !time_.year && Take(" ((19|20)##)[: ]")) time_.year = Number(1);
    return true;
  }

  bool TakeClock() {
    if (!Take(" (##?):(##?)(:(##?)([.,](#+))?)?") && !Take(" (##)-(##)(-(##))")) return false;
    int64_t hour = Number(1);
    groups_[6].resize(3, '0');
    time_.time_of_day_ms = (Number(2) * 60 + Number(4)) * 1000 + Number(6);
    is_valid_ = is_valid_ && hour < 24 && Number(2) < 60 && Number(4) <= 60;
    if (Take(" ([AP])\\.?M\\.? ")) {
      is_valid_ = is_valid_ && hour >= 1 && hour <= 12;
      hour = hour % 12 + (groups_[1] == "P" ? 12 : 0);
    }
    time_.time_of_day_ms += hour * 3'600'000;
    return true;
  }

  void TakeZone() {
    if (Take(" (UTC|GMT)?([-+])(##?)(:?([0-5]#))?(:00)?")) {
      const int64_t minutes = (Number(3) * 60 + Number(5)) * int64_t{groups_[2] == "-" ? -1 : 1};
      // No zone has a larger one, so it is a time of day.
      is_valid_ = is_valid_ && Number(3) <= (minutes < 0 ? 12 : 14);
      time_.offset_ms = minutes * 60'000;
      Take(" ([A-Z ]+ TIME|[-+]##(##)?) ");  // JavaScript and Go add the zone's name
    }
    if (Take(" ([A-Z]+) ")) time_.abbreviation = groups_[1];
  }

  static constexpr size_t kGroups = 10;

  const std::string text_;
  std::string rest_;
  std::array<std::string, kGroups> groups_;
  WrittenTime time_;
  bool is_valid_ = true;
};

}  // namespace

std::optional<WrittenTime> ReadWrittenTime(const std::string& text) {
  constexpr size_t kLengthMax = 200;
  return text.size() > kLengthMax ? std::nullopt : TimeReader(text).Read();
}

}  // namespace raftkv
