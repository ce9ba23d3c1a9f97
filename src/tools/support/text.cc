#include "tools/support/text.h"

#include <fmt/core.h>

#include <chrono>
#include <cmath>
#include <iterator>

#include "common/formats/quantities.h"

namespace raftkv::tools {
namespace {

void AppendHexEscape(std::string* out, char c) { *out += "\\x" + Hex({&c, 1}); }

}  // namespace

std::string HexEscape(std::string_view bytes) {
  std::string out;
  for (const char c : bytes) AppendHexEscape(&out, c);
  return out;
}

std::string EscapeText(std::string_view bytes) {
  std::string out;
  for (const char c : bytes) {
    if (c == '\\') {
      out += "\\\\";
    } else if (c == '\n') {
      out += "\\n";
    } else if (c == '\r') {
      out += "\\r";
    } else if (c == '\t') {
      out += "\\t";
    } else if (c >= 0x20 && c < 0x7f) {
      out.push_back(c);
    } else {
      AppendHexEscape(&out, c);
    }
  }
  return out;
}

std::string QuoteText(std::string_view bytes) { return '"' + EscapeText(bytes) + '"'; }

std::string IdText(uint64_t id) { return fmt::format("{:x}", id); }

std::string HumanBytes(uint64_t bytes) {
  static constexpr const char* kUnits[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  if (bytes < 10) return std::to_string(bytes) + " B";
  double scaled = static_cast<double>(bytes);
  size_t unit = 0;
  for (; scaled >= 1000 && unit + 1 < std::size(kUnits); ++unit) scaled /= 1000;
  scaled = std::floor(scaled * 10 + 0.5) / 10;
  return fmt::format("{:.{}f} {}", scaled, scaled < 10 ? 1 : 0, kUnits[unit]);
}

std::optional<uint64_t> ParseDurationMs(const std::string& text) {
  const bool is_bare = text.find_first_not_of("0123456789.") == std::string::npos;
  const auto duration = ParseDuration(is_bare ? text + "s" : text);
  constexpr std::chrono::milliseconds kMin{1};
  constexpr std::chrono::milliseconds kMax{1'000'000'000'000};  // so that no deadline overflows
  if (!duration || *duration < kMin || *duration > kMax) return std::nullopt;
  return std::chrono::floor<std::chrono::milliseconds>(*duration).count();
}

}  // namespace raftkv::tools
