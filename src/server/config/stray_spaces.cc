#include "server/config/stray_spaces.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/match.h>

#include <filesystem>
#include <string_view>

#include "backup/place/settings.h"
#include "common/utf8.h"

namespace raftkv::server {
namespace {

bool IsAnyOf(char c, std::string_view set) { return set.contains(c); }

bool IsPlainBlank(std::string_view text) {
  return text.find_first_not_of(" \t") == std::string_view::npos;
}

// These functions return the bytes of what `text` begins with.
size_t CharacterSize(std::string_view text) {
  for (size_t size = 1; size <= 4; ++size) {
    if (IsUtf8(text.substr(0, size))) return size;
  }
  return 1;
}

size_t BlanksSize(std::string_view text) {
  size_t size = 0;
  while (size < text.size() && !absl::ascii_isgraph(text[size])) {
    const std::string next(text.substr(size, CharacterSize(text.substr(size))));
    if (!IsPlainBlank(backup::WithoutInvisibles(next))) break;
    size += next.size();
  }
  return size;
}

size_t QuotedSize(std::string_view text, bool is_yaml) {
  const bool is_triple = !is_yaml && text.starts_with(std::string(3, text.front()));
  const std::string_view quote = text.substr(0, is_triple ? 3 : 1);
  for (size_t at = quote.size(); at < text.size(); ++at) {
    if (text.substr(at).starts_with(quote)) return at + quote.size();
    if (text[at] == '\n' && !is_yaml && !is_triple) return at;
    if (text[at] == '\\' && quote.front() == '"') ++at;
  }
  return text.size();
}

// Knows just enough of TOML and YAML to tell where keys and values begin and end.
class SpaceCleaner {
 public:
  SpaceCleaner(std::string_view text, bool is_yaml) : rest_(text), is_yaml_(is_yaml) {}

  std::string Clean() {
    std::string clean;
    while (!rest_.empty()) {
      const std::string blanks = Take(BlanksSize(rest_));
      const bool is_comment = IsAtComment(!blanks.empty());
      const bool is_edge = !is_in_word_ || is_comment || rest_.empty() || IsAtPunctuation();
      clean += is_edge ? backup::WithoutInvisibles(blanks) : blanks;
      if (!rest_.empty()) clean += is_comment ? Take(rest_.find('\n')) : TakeVisible();
    }
    return clean;
  }

 private:
  std::string Take(size_t size) {
    std::string taken(rest_.substr(0, size));
    rest_.remove_prefix(taken.size());
    return taken;
  }

  bool IsAtComment(bool follows_blank) const {
    return rest_.starts_with('#') && (!is_yaml_ || !is_in_word_ || follows_blank);
  }

  bool IsAtPunctuation() const {
    const char c = rest_.front();
    if (IsAnyOf(c, "\r\n") || (depth_ > 0 && IsAnyOf(c, ",]}"))) return true;
    if (IsAnyOf(c, "[{")) return !is_in_word_;
    if (!is_yaml_) return c == ',' || (c == '=' && !is_in_value_);
    const std::string_view next = rest_.substr(1);
    const bool stands_free = next.empty() || next.front() == '\n' || BlanksSize(next) > 0;
    if (c == '-') return stands_free && !is_in_word_;
    return c == ':' && !is_in_value_ && (stands_free || !is_in_word_);
  }

  std::string TakeVisible() {
    const char c = rest_.front();
    if (!is_in_word_ && IsAnyOf(c, "\"'")) return Take(QuotedSize(rest_, is_yaml_));
    is_in_word_ = !IsAtPunctuation();
    if (is_in_word_) return Take(CharacterSize(rest_));
    if (IsAnyOf(c, "[{")) ++depth_;
    if (IsAnyOf(c, "]}")) --depth_;
    if (IsAnyOf(c, "=:")) is_in_value_ = true;
    if (IsAnyOf(c, is_yaml_ ? "\n{," : "\n")) is_in_value_ = false;
    return Take(1);
  }

  std::string_view rest_;
  const bool is_yaml_;
  bool is_in_word_ = false;  // in a key or a value without quotes
  bool is_in_value_ = false;
  int depth_ = 0;  // of brackets
};

bool PathExists(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(path, error);
}

}  // namespace

std::string WithoutStraySpaces(const std::string& text, bool is_yaml) {
  return SpaceCleaner(text, is_yaml).Clean();
}

std::string TrimStraySpaces(const std::string& text) {
  const std::string_view all = text;
  const size_t begin = BlanksSize(all);
  size_t end = begin;
  for (size_t at = begin; at < all.size(); at = end + BlanksSize(all.substr(end))) {
    end = at + CharacterSize(all.substr(at));
  }
  const bool begins_plainly = IsPlainBlank(all.substr(0, begin));
  if (begins_plainly && IsPlainBlank(all.substr(end))) return text;
  // Whatever read the file of variables may have missed quotes behind such a space.
  const bool is_quoted = !begins_plainly && end - begin >= 2 && IsAnyOf(all[begin], "\"'") &&
                         all[begin] == all[end - 1];
  return is_quoted ? text.substr(begin + 1, end - begin - 2) : text.substr(begin, end - begin);
}

Status CheckNoDataDependsOn(const std::string& written, const Setting& setting) {
  const bool is_in_use =
      setting.name == "initial-cluster-token" ||
      absl::StartsWithIgnoreCase(setting.value, "s3://") ||
      (setting.name == "name" ? PathExists(written + ".raftkv") || PathExists(written + ".etcd")
                              : PathExists(written));
  if (!is_in_use) return Status::Ok();
  return InvalidArgument(
      "'" + setting.key + "' would be read as '" + absl::CEscape(setting.value) +
      "', but data may depend on '" + absl::CEscape(written) +
      "', with its no-break space, invisible character, backslash or quotes. Give the one that you "
      "mean in 'single quotes' in a config file, or on the command line");
}

Status CheckNoDataDependsOnKey(const Setting& setting) {
  if (setting.name != "data-dir" && setting.name != "name") return Status::Ok();
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(".", error)) {
    if (entry.path().extension() != ".raftkv" && entry.path().extension() != ".etcd") continue;
    return InvalidArgument(
        "'" + setting.key +
        "' has a no-break space or an invisible character beside it, so the data "
        "may be in " +
        entry.path().string() +
        ". Type the setting anew, and let data-dir name the directory with the data");
  }
  return Status::Ok();
}

}  // namespace raftkv::server
