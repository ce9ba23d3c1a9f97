#include "server/config/stray_spaces.h"

#include <absl/strings/escaping.h>
#include <absl/strings/match.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <string_view>

#include "backup/place/settings.h"
#include "common/utf8.h"
#include "datadir/markers.h"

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
  while (size < text.size()) {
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

std::string ValueOr(const Settings& settings, std::string_view name, const std::string& otherwise) {
  const Setting* const setting = settings.Find(name);
  return setting == nullptr || setting->value.empty() ? otherwise : setting->value;
}

bool PathExists(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(path, error);
}

// Describes the node to which one reading leads.
struct NodeOnDisk {
  explicit NodeOnDisk(const Settings& settings) : name(ValueOr(settings, "name", "default")) {
    const bool is_etcds = !PathExists(name + ".raftkv") && PathExists(name + ".etcd");
    directory = ValueOr(settings, "data-dir", name + (is_etcds ? ".etcd" : ".raftkv"));
    // A node that has taken over from etcd has a folder in etcd's directory.
    for (const char* folder : {"/", "/raftkv/"}) {
      const std::string marker = directory + folder + datadir::kMemberMarker;
      if (PathExists(marker) || PathExists(directory + folder + "db")) has_data = true;
      if (stored_name.empty()) std::getline(std::ifstream(marker), stored_name);
    }
  }

  std::string name;
  std::string directory;
  std::string stored_name;
  bool has_data = false;
};

std::string Escaped(const std::string& text) { return "'" + absl::CEscape(text) + "'"; }

// Returns why the flag must keep its literal value, or "".
std::string WhyLiteral(const std::string& flag, const std::string& value, const NodeOnDisk& literal,
                       const NodeOnDisk& meant) {
  if (flag == "data-dir") {
    if (!literal.has_data) return "";
    return "this node has data in " + Escaped(literal.directory) +
           (meant.has_data ? ". " + Escaped(meant.directory) +
                                 " has data too; to use that, type the setting again"
                           : ". Stop the node, and move that to " + Escaped(meant.directory));
  }
  if (flag == "name" || flag == "initial-cluster") {
    const bool is_new_slip = literal.name != meant.name && literal.stored_name == meant.name;
    return literal.has_data && !is_new_slip ? "this member's identity depends on it" : "";
  }
  // Even a member without data must agree on these with the others.
  if (flag == "initial-cluster-token") return "the cluster's ids are made of " + Escaped(value);
  if (flag == "backup-to" && absl::StartsWithIgnoreCase(value, "s3://")) {
    return "a backup may be in " + Escaped(value);
  }
  return PathExists(value) ? Escaped(value) + " exists" : "";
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

StatusOr<Settings> ChooseReading(StatusOr<Settings> meant, StatusOr<Settings> literal) {
  if (!literal.ok()) return meant;
  if (!meant.ok()) {
    const std::string problem =
        meant.status().message() + "; look for no-break spaces and invisible characters";
    if (!NodeOnDisk(*literal).has_data) return InvalidArgument(problem);
    literal->warnings.push_back(problem);
    return literal;
  }
  std::set<std::string> differing;
  for (const Settings* reading : {&*meant, &*literal}) {
    std::set<std::string> flags;
    for (const Setting& setting : reading->all) flags.insert(setting.name);
    for (const std::string& flag : flags) {
      if (ValueOr(*meant, flag, "") != ValueOr(*literal, flag, "")) differing.insert(flag);
    }
  }
  if (differing.empty()) return meant;
  const NodeOnDisk literal_node(*literal);
  const NodeOnDisk meant_node(*meant);
  for (const std::string& flag : differing) {
    const std::string why = WhyLiteral(flag, ValueOr(*literal, flag, ""), literal_node, meant_node);
    meant->warnings.push_back(
        "--" + flag + " is set with a no-break space or an invisible character, which " +
        (why.empty() ? "is ignored; type the setting again" : "is taken as it stands: " + why));
    if (why.empty()) continue;
    std::erase_if(meant->all, [&](const Setting& each) { return each.name == flag; });
    if (const Setting* const setting = literal->Find(flag)) meant->all.push_back(*setting);
  }
  return meant;
}

}  // namespace raftkv::server
