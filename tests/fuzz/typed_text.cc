// What people type or save (src/common/formats, src/common/url.h).
#include <sstream>
#include <string>

#include "common/formats/base64.h"
#include "common/formats/quantities.h"
#include "common/formats/saved_text.h"
#include "common/formats/terminal.h"
#include "common/url.h"
#include "common/utf8.h"
#include "fuzz/fuzz.h"

namespace raftkv::fuzz {
namespace {

void CheckTypedValue(const std::string& text) {
  if (const auto duration = ParseDuration(text)) {
    Require(ParseDuration(std::to_string(duration->count()) + "ns") == duration,
            "a duration changes when it is written and read");
  }
  if (const auto size = ParseSize(text)) {
    Require(ParseSize(std::to_string(*size)) == size, "a size changes when it is written and read");
  }
  for (const auto rewrite : {AsBytes, AsSeconds, AsMilliseconds}) {
    std::string value = text;
    Require(rewrite(value).empty() || value == text, "a refused value was changed");
  }
  if (const auto bytes = FromBase64Url(text)) {
    Require(FromBase64(text) == bytes, "a token is not base64");
  }
  Require(FromBase64(ToBase64(text)) == text, "base64 changes bytes");
  if (const StatusOr<Url> url = ParseUrl(text); url.ok()) {
    const StatusOr<Url> again = ParseUrl(url->ToString());
    Require(again.ok() && *again == *url, "a URL changes when it is written and read");
  }
}

}  // namespace

FUZZ_TARGET(typed_text) {
  std::istringstream in{std::string(input)};
  LineReader lines(&in);
  for (std::string line; lines.Next(&line);) {
    Require(line.find('\n') == std::string::npos, "a line has a line feed");
    for (const std::string& part : SplitCommas(line)) CheckTypedValue(part);
  }
  const std::string shown = EscapeControls(input);
  Require(IsUtf8(shown) && shown.find_first_of("\n\r\x1b") == std::string::npos &&
              EscapeControls(shown) == shown,
          "a control character would reach the terminal");
}

}  // namespace raftkv::fuzz
