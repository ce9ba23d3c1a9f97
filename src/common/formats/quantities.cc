#include "common/formats/quantities.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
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
  // Whoever wrote 1M for a month must not be led to write 1m.
  const bool may_be_long =
      text.find_first_of("MdDwWyY") != std::string::npos || text.contains("mo");
  return "'" + text + "' is no duration; write it like 5s, 500ms or 1m30s" +
         (may_be_long ? " (m means minutes; 31 days are 744h)" : "");
}

}  // namespace

std::optional<std::chrono::nanoseconds> ParseDuration(std::string_view text) {
  constexpr absl::Duration kMax = absl::Hours(250 * 365 * 24);
  if (text.contains('\0')) return std::nullopt;
  // Go writes microseconds with the micro sign, and reads the Greek letter too.
  std::string rest = absl::StrReplaceAll(Stripped(text), {{"\u00b5s", "us"}, {"\u03bcs", "us"}});
  absl::Duration duration;
  if (!absl::ParseDuration(rest, &duration)) {
    // Abseil reads no exponent, as in 1e3s.
    const std::optional<double> number = TakeNumber(&rest);
    const bool is_unit = rest == "ms" || rest == "s" || rest == "m" || rest == "h";
    if (!number || !is_unit || !absl::ParseDuration("1" + rest, &duration)) return std::nullopt;
    duration *= *number;
  }
  if (duration < absl::ZeroDuration() || rest.ends_with("inf")) return std::nullopt;
  return absl::ToChronoNanoseconds(std::min(duration, kMax));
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
