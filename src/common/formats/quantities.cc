#include "common/formats/quantities.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>

namespace raftkv {
namespace {

std::string Stripped(std::string_view text) {
  return std::string(absl::StripAsciiWhitespace({text.data(), text.size()}));
}

// Removes the number from the front of `text`, and returns it.
std::optional<double> TakeNumber(std::string* text) {
  double number = 0;
  const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), number);
  if (error != std::errc() || !std::isfinite(number) || number < 0) return std::nullopt;
  text->erase(0, static_cast<size_t>(end - text->data()));
  return number;
}

// Returns whether C and Go read all of `text` as a number, which may be hexadecimal.
bool IsPlainNumber(const std::string& text) {
  char* end = nullptr;
  const double number = std::strtod(text.c_str(), &end);
  return !text.empty() && end == text.c_str() + text.size() && !std::isnan(number);
}

std::string NoDuration(const std::string& text) {
  return "'" + text + "' is no duration; write it like 500ms, 1m30s or 12h, and a month as 31d";
}

// Parses one number with its unit.
std::optional<absl::Duration> ParseTerm(const std::string& number, const std::string& written) {
  struct Unit {
    std::string_view names;
    const char* in_go;
    int factor = 1;
  };
  static constexpr Unit kUnits[] = {{",ns,", "ns"},
                                    {",us,\u00b5s,\u03bcs,", "us"},
                                    {",ms,", "ms"},
                                    {",s,sec,secs,second,seconds,", "s"},
                                    {",m,min,mins,minute,minutes,", "m"},
                                    {",h,hr,hrs,hour,hours,", "h"},
                                    {",d,day,days,", "h", 24},
                                    {",w,week,weeks,", "h", 7 * 24}};
  if (written == "M" || written.contains(',')) return std::nullopt;
  for (const Unit& unit : kUnits) {
    if (!unit.names.contains("," + absl::AsciiStrToLower(written) + ",")) continue;
    absl::Duration duration;
    if (absl::ParseDuration(number + unit.in_go, &duration)) return duration * unit.factor;
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::chrono::nanoseconds> ParseDuration(std::string_view text) {
  constexpr absl::Duration kMax = absl::Hours(250 * 365 * 24);
  constexpr char kDigits[] = "0123456789.";
  std::string rest = Stripped(text);
  if (rest == "0") return std::chrono::nanoseconds(0);
  absl::Duration sum;
  do {
    const size_t unit = std::min(rest.find_first_not_of(kDigits), rest.size());
    const size_t end = rest.find_first_of(kDigits, unit);
    const auto term = ParseTerm(rest.substr(0, unit), Stripped(rest.substr(unit, end - unit)));
    if (!term) return std::nullopt;
    sum += *term;
    rest.erase(0, end);
  } while (!rest.empty());
  return absl::ToChronoNanoseconds(std::min(sum, kMax));
}

std::optional<uint64_t> ParseSize(std::string_view text) {
  constexpr std::string_view kPrefixes = "kmgtp";
  std::string unit = absl::AsciiStrToLower(Stripped(text));
  std::erase(unit, '_');
  const std::optional<double> number = TakeNumber(&unit);
  if (!number) return std::nullopt;
  unit = Stripped(unit);
  if (unit.ends_with('b')) unit.pop_back();
  double bytes = *number;
  if (!unit.empty()) {
    const size_t power = kPrefixes.find(unit[0]);
    const bool is_binary = unit.substr(1) == "i";
    if (power == std::string_view::npos || (unit.size() > 1 && !is_binary)) return std::nullopt;
    bytes = std::round(bytes * std::pow(is_binary ? 1024.0 : 1000.0, power + 1));
  }
  // From 2^53 on, a double may stand for another number than the one that was written.
  if (bytes >= 0x1p53 || bytes != std::trunc(bytes)) return std::nullopt;
  return static_cast<uint64_t>(bytes);
}

std::string DurationToMs(std::string& text) {
  const std::optional<std::chrono::nanoseconds> duration = ParseDuration(text);
  if (!duration) return NoDuration(text);
  text = std::to_string(std::chrono::ceil<std::chrono::milliseconds>(*duration).count());
  return "";
}

std::string AsMilliseconds(std::string& text) {
  return IsPlainNumber(text) ? "" : DurationToMs(text);
}

std::string AsSeconds(std::string& text) {
  if (IsPlainNumber(text)) return "";
  const std::optional<std::chrono::nanoseconds> duration = ParseDuration(text);
  if (!duration) return NoDuration(text);
  text = fmt::format("{}", std::chrono::duration<double>(*duration).count());
  return "";
}

std::string AsBytes(std::string& text) {
  if (text.find_first_of(".eE") == std::string::npos && IsPlainNumber(text)) return "";
  const std::optional<uint64_t> bytes = ParseSize(text);
  if (bytes) {
    text = std::to_string(*bytes);
  } else if (!IsPlainNumber(text)) {
    return "'" + text + "' is no size; write it like 1048576, 256MiB or 2GB";
  }
  return "";
}

}  // namespace raftkv
