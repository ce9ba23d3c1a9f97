#include "tools/ctl/activity/key_hiding.h"

#include <algorithm>
#include <string>
#include <string_view>

#include <set>
#include "common/formats/base64.h"
#include "store/snapshot/sha256.h"
#include "tools/client/client.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

class KeyHider {
 public:
  // Without a salt that nobody knows, short names could be found by trying.
  KeyHider() { salted_.Update(NewClientId()); }

  void HideIn(nlohmann::ordered_json* json) {
    if (json->is_string()) *json = HideInLine(json->get<std::string>());
    if (!json->is_structured()) return;
    for (nlohmann::ordered_json& inner : *json) HideIn(&inner);
    // Only fields of bytes have a twin with text, so the names of members stay.
    for (const std::string field : {"key", "range_end", "prefix", "name"}) {
      if (!json->contains(field + "_text")) continue;
      const std::string key = Hide(FromBase64(json->value(field, "")).value_or(""));
      (*json)[field] = ToBase64(key);
      (*json)[field + "_text"] = key;
    }
  }

 private:
  static bool IsPlainWord(std::string_view part) {
    constexpr size_t kWordBytesMax = 24;
    return part.size() <= kWordBytesMax &&
           part.find_first_not_of("abcdefghijklmnopqrstuvwxyz-_") == std::string_view::npos;
  }

  // Many different first folders are more likely the names of users than of applications.
  bool IsAmongFirst(std::string_view folder) {
    constexpr size_t kFoldersMax = 8;
    if (folders_.size() < kFoldersMax) folders_.emplace(folder);
    return folder == "registry" || folders_.contains(folder);
  }

  std::string Hide(std::string_view key) {
    std::string hidden;
    while (!key.empty()) {
      const std::string_view part = key.substr(0, key.find('/'));
      const bool is_folder = part.size() < key.size();
      const bool is_at_top = hidden.empty() || hidden == "/" || hidden == "/registry/";
      const bool stays = part.empty() || (is_folder && is_at_top && IsPlainWord(part) &&
                                          (hidden == "/registry/" || IsAmongFirst(part)));
      hidden += stays ? std::string(part) : "#" + Hex(salted_.Digest(part).substr(0, 4));
      if (is_folder) hidden += '/';
      key.remove_prefix(part.size() + (is_folder ? 1 : 0));
    }
    return hidden;
  }

  // Members quote keys in these ways when they report a slow request or a damaged record.
  std::string HideInLine(std::string_view line) {
    std::string hidden;
    while (!line.empty()) {
      const size_t through_quote = std::min(line.find('"'), line.size() - 1) + 1;
      hidden += line.substr(0, through_quote);
      line.remove_prefix(through_quote);
      const auto openings = {"key=\"", "key_begins=\"", "range_end=\"",
                             "key \"", "prefix \"",     "key \\\""};
      if (std::ranges::none_of(openings, [&](const char* each) { return hidden.ends_with(each); }))
        continue;
      size_t end = 0;
      while (end < line.size() && line[end] != '"') end += line[end] == '\\' ? 2 : 1;
      hidden += Hide(line.substr(0, end));
      line.remove_prefix(std::min(end, line.size()));
    }
    return hidden;
  }

  store::Sha256 salted_;
  std::set<std::string, std::less<>> folders_;
};

}  // namespace

void HideKeyNames(nlohmann::ordered_json* bundle) { KeyHider().HideIn(bundle); }

}  // namespace raftkv::tools::ctl
