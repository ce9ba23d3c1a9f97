#include "backup/place/settings.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "common/utf8.h"

namespace raftkv::backup {

std::string FlagOrVariable(const std::string& flag, std::initializer_list<const char*> variables) {
  if (!flag.empty()) return flag;
  for (const char* variable : variables) {
    const char* value = std::getenv(variable);
    if (value != nullptr && *value != '\0') return value;
  }
  return "";
}

StatusOr<std::string> ReadSettingsFile(const std::string& path, const std::string& what) {
  constexpr size_t kBytesMax = 1 << 20;
  const std::string action = "read " + what + " " + path;
  std::FILE* file = std::fopen(path.c_str(), "rbe");
  if (file == nullptr) return InvalidArgument(SystemError(action).message());
  std::string bytes;
  char block[4096];
  while (const size_t size = std::fread(block, 1, sizeof(block), file)) {
    bytes.append(block, size);
    if (bytes.size() > kBytesMax) break;
  }
  const Status status = std::ferror(file) != 0 ? SystemError(action) : Status::Ok();
  std::fclose(file);
  if (!status.ok()) return InvalidArgument(status.message());
  if (bytes.size() > kBytesMax) {
    return InvalidArgument(what + " " + path + " has more than 1 MiB; name the right file");
  }
  return bytes;
}

std::string WithoutInvisibles(const std::string& text) {
  struct Characters {
    std::string_view first;
    std::string_view last;
    std::string_view replacement;
  };
  static constexpr Characters kInvisibles[] = {
      {"\u0085", "\u0085", " "}, {"\u00a0", "\u00a0", " "}, {"\u00ad", "\u00ad", ""},
      {"\u034f", "\u034f", ""},  {"\u061c", "\u061c", ""},  {"\u1680", "\u1680", " "},
      {"\u180e", "\u180e", ""},  {"\u2000", "\u200a", " "}, {"\u200b", "\u200f", ""},
      {"\u2028", "\u202f", " "}, {"\u205f", "\u205f", " "}, {"\u2060", "\u206f", ""},
      {"\u3000", "\u3000", " "}, {"\ufe00", "\ufe0f", ""},  {"\ufeff", "\ufeff", ""}};
  std::string clean;
  for (std::string_view rest = text; !rest.empty();) {
    // UTF-8 sorts as its characters do.
    const auto* const found = std::ranges::find_if(kInvisibles, [&](const Characters& each) {
      const std::string_view next = rest.substr(0, each.first.size());
      return next >= each.first && next <= each.last && IsUtf8(next);
    });
    const bool is_visible = found == std::end(kInvisibles);
    clean += is_visible ? rest.substr(0, 1) : found->replacement;
    rest.remove_prefix(is_visible ? 1 : found->first.size());
  }
  if (!IsUtf8(clean)) std::ranges::replace(clean, '\xa0', ' ');  // Windows-1252's no-break space
  return clean;
}

std::string CleanPasted(const std::string& pasted) {
  std::string text = absl::StrReplaceAll(WithoutInvisibles(pasted), {{"\u2018", "'"},
                                                                     {"\u2019", "'"},
                                                                     {"\u201c", "\""},
                                                                     {"\u201d", "\""},
                                                                     {"\u201e", "\""},
                                                                     {"\t", " "}});
  absl::StripAsciiWhitespace(&text);
  const bool has_quote = text.find_first_of("\"'`") == 0;
  const size_t closing = has_quote ? text.find(text.front(), 1) : std::string::npos;
  if (closing != std::string::npos &&
      text.find_first_not_of(" ,", closing + 1) == text.find_first_of("#;", closing)) {
    text = text.substr(1, closing - 1);
  } else {
    text.resize(std::min({text.find(" #"), text.find(" ;"), text.size()}));
  }
  absl::StripAsciiWhitespace(&text);
  return text;
}

}  // namespace raftkv::backup
