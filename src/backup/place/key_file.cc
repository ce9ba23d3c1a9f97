#include "backup/place/key_file.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <optional>

#include "backup/place/settings.h"
#include "common/formats/base64.h"
#include "common/formats/hex.h"
#include "common/formats/saved_text.h"

namespace raftkv::backup {
namespace {

// Of 32 random bytes, all are printable less than once in 10^13 times.
bool MayBeRawKey(const std::string& saved) {
  return std::ranges::any_of(NormalizeText(saved), [](char c) {
    return !absl::ascii_isprint(c) && !absl::ascii_isspace(c);
  });
}

std::string KeyTextIn(const std::string& saved) {
  const std::vector<std::string> lines = absl::StrSplit(NormalizeText(saved), '\n');
  std::string text;
  for (const std::string& line : lines) {
    const std::string clean = CleanPasted(line);
    if (!clean.starts_with('#')) text += clean;
  }
  std::erase_if(text, [](char c) { return c == ' ' || absl::ascii_iscntrl(c); });
  return CleanPasted(text);  // quotes may span lines
}

// Returns nothing for a text that is neither hex nor base64, such as a passphrase.
std::optional<std::string> DecodeKey(const std::string& text) {
  return std::ranges::all_of(text, absl::ascii_isxdigit) ? FromHex(text) : FromBase64(text);
}

}  // namespace

StatusOr<std::vector<std::string>> ReadKeyFile(const std::string& path) {
  constexpr size_t kKeyBytesMin = 32;
  RAFTKV_ASSIGN_OR_RETURN(const std::string saved, ReadSettingsFile(path, "the key file"));
  const std::optional<std::string> key = DecodeKey(KeyTextIn(saved));
  const bool may_be_raw = MayBeRawKey(saved);
  std::vector<std::string> keys;
  if (key && key->size() >= kKeyBytesMin) keys.push_back(*key);
  if (may_be_raw && saved.size() >= kKeyBytesMin) keys.push_back(saved);
  if (!keys.empty()) return keys;
  return InvalidArgument("the key file " + path +
                         (key || may_be_raw ? " is too short" : " is neither hex nor base64") +
                         ": --backup-key-file needs 32 or more random bytes. Make a new key with "
                         "`openssl rand -hex 32 > FILE`");
}

}  // namespace raftkv::backup
