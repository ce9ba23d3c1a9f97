#include "tools/support/text.h"

#include <chrono>
#include <cmath>
#include <cstdio>
#include <iterator>

#include "common/formats/quantities.h"

namespace raftkv::tools {
namespace {

constexpr char kHexDigits[] = "0123456789abcdef";

int HexValue(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

void AppendHexEscape(std::string* out, char c) {
  const auto byte = static_cast<uint8_t>(c);
  out->append("\\x");
  out->push_back(kHexDigits[byte >> 4]);
  out->push_back(kHexDigits[byte & 15]);
}

}  // namespace

std::string Hex(std::string_view bytes) {
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const char c : bytes) {
    out.push_back(kHexDigits[static_cast<uint8_t>(c) >> 4]);
    out.push_back(kHexDigits[static_cast<uint8_t>(c) & 15]);
  }
  return out;
}

std::optional<std::string> FromHex(std::string_view digits) {
  if (digits.size() % 2 != 0) return std::nullopt;
  std::string out;
  for (size_t i = 0; i < digits.size(); i += 2) {
    const int high = HexValue(digits[i]);
    const int low = HexValue(digits[i + 1]);
    if (high < 0 || low < 0) return std::nullopt;
    out.push_back(static_cast<char>(high * 16 + low));
  }
  return out;
}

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

std::string IdText(uint64_t id) {
  char text[24];
  std::snprintf(text, sizeof(text), "%llx", static_cast<unsigned long long>(id));
  return text;
}

std::string HumanBytes(uint64_t bytes) {
  static constexpr const char* kUnits[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  if (bytes < 10) return std::to_string(bytes) + " B";
  double scaled = static_cast<double>(bytes);
  size_t unit = 0;
  for (; scaled >= 1000 && unit + 1 < std::size(kUnits); ++unit) scaled /= 1000;
  scaled = std::floor(scaled * 10 + 0.5) / 10;
  char text[32];
  std::snprintf(text, sizeof(text), scaled < 10 ? "%.1f %s" : "%.0f %s", scaled, kUnits[unit]);
  return text;
}

std::optional<uint64_t> ParseDurationMs(const std::string& text) {
  std::optional<std::chrono::nanoseconds> duration = ParseDuration(text);
  if (!duration && text.find_first_of("smh") == std::string::npos) {
    duration = ParseDuration(text + "s");
  }
  constexpr std::chrono::milliseconds kMin{1};
  constexpr std::chrono::milliseconds kMax{1'000'000'000'000};  // so that no deadline overflows
  if (!duration || *duration < kMin || *duration > kMax) return std::nullopt;
  return std::chrono::floor<std::chrono::milliseconds>(*duration).count();
}

}  // namespace raftkv::tools
