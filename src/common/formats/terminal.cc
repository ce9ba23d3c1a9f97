#include "common/formats/terminal.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <iostream>
#include <streambuf>

#include "common/utf8.h"

namespace raftkv {
namespace {

// Returns the size of the first character of `text` if it can be shown, and otherwise 0.
size_t PrintableBytes(std::string_view text) {
  const auto lead = static_cast<uint8_t>(text.front());
  if (lead < 0x80) return lead >= ' ' && lead != 0x7f ? 1 : 0;
  const std::string_view character = text.substr(0, lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2);
  const auto is_within = [character](std::string_view first, std::string_view last) {
    return character >= first && character <= last;
  };
  // U+0080 to U+009F, U+2028 to U+202E, and U+2066 to U+2069.
  const bool is_control = is_within("\xc2\x80", "\xc2\x9f") ||
                          (character.starts_with("\xe2\x80") && character.back() >= '\xa8' &&
                           character.back() <= '\xae') ||
                          (character.starts_with("\xe2\x81") && character.back() >= '\xa6' &&
                           character.back() <= '\xa9');
  return IsUtf8(character) && !is_control ? character.size() : 0;
}

std::string EscapeAllBut(std::string_view text, bool keeps_layout) {
  std::string out;
  while (!text.empty()) {
    const char first = text.front();
    const bool is_layout = first == '\n' || first == '\t' || text.starts_with("\r\n");
    if (const size_t size = keeps_layout && is_layout ? 1 : PrintableBytes(text); size > 0) {
      out += text.substr(0, size);
      text.remove_prefix(size);
      continue;
    }
    const size_t named = std::string_view("\n\r\t").find(first);
    out += named == std::string_view::npos ? fmt::format("\\x{:02x}", static_cast<uint8_t>(first))
                                           : std::string{'\\', "nrt"[named]};
    text.remove_prefix(1);
  }
  return out;
}

class EscapingBuffer final : public std::streambuf {
 public:
  explicit EscapingBuffer(std::streambuf* terminal) : terminal_(terminal) {}

 protected:
  std::streamsize xsputn(const char* text, std::streamsize size) override {
    const std::string safe = EscapeAllBut({text, static_cast<size_t>(size)}, /*keeps_layout=*/true);
    return terminal_->sputn(safe.data(), std::ssize(safe)) == std::ssize(safe) ? size : 0;
  }
  int_type overflow(int_type next) override {
    if (next == traits_type::eof()) return traits_type::not_eof(next);
    const char byte = traits_type::to_char_type(next);
    return xsputn(&byte, 1) == 1 ? next : traits_type::eof();
  }
  int sync() override { return terminal_->pubsync(); }

 private:
  std::streambuf* const terminal_;
};

}  // namespace

std::string EscapeControls(std::string_view text) {
  return EscapeAllBut(text, /*keeps_layout=*/false);
}

void ProtectTerminal() {
  // Never deleted, because the streams are used until the process ends.
  static auto* const out = new EscapingBuffer(std::cout.rdbuf());
  static auto* const error = new EscapingBuffer(std::cerr.rdbuf());
  if (isatty(STDOUT_FILENO) != 0) std::cout.rdbuf(out);
  if (isatty(STDERR_FILENO) != 0) std::cerr.rdbuf(error);
}

void WriteTerminalControls(std::string_view controls) {
  std::cout.flush();
  std::fwrite(controls.data(), 1, controls.size(), stdout);
  std::fflush(stdout);
}

}  // namespace raftkv
