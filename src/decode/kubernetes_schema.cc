#include "decode/kubernetes_schema.h"

#include <absl/strings/str_split.h>

#include <map>
#include <span>
#include <string>
#include <utility>

namespace raftkv::decode {
namespace {

struct Schema {
  std::map<std::pair<std::string_view, std::string_view>, std::string_view> kinds;
  std::map<std::string_view, SchemaMessage> messages;
};

// Abseil's string_view is not always the standard's.
std::vector<std::string_view> SplitAt(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (const auto part : absl::StrSplit(absl::string_view(text.data(), text.size()), separator)) {
    parts.emplace_back(part.data(), part.size());
  }
  return parts;
}

Schema ParseSchema() {
  Schema schema;
  for (const std::string_view line : SplitAt(KubernetesApiText(), '\n')) {
    if (line.empty() || line.starts_with('#')) continue;
    const std::vector<std::string_view> words = SplitAt(line, ' ');
    if (words[0] == "kind") {
      schema.kinds[{words.at(1), words.at(2)}] = words.at(3);
      continue;
    }
    SchemaMessage& fields = schema.messages[words[0]];
    for (const std::string_view word : std::span(words).subspan(1)) {
      const std::vector<std::string_view> parts = SplitAt(word, ':');
      const auto number = static_cast<uint32_t>(std::stoul(std::string(parts[0])));
      fields.push_back({number, parts.at(1), parts.at(2), parts.at(3)});
    }
  }
  return schema;
}

const Schema& TheSchema() {
  static const Schema* const schema = new Schema(ParseSchema());
  return *schema;
}

}  // namespace

const SchemaMessage* FindKind(std::string_view api_version, std::string_view kind) {
  const auto found = TheSchema().kinds.find({api_version, kind});
  return found == TheSchema().kinds.end() ? nullptr : FindMessage(found->second);
}

const SchemaMessage* FindMessage(std::string_view type) {
  const auto found = TheSchema().messages.find(type);
  return found == TheSchema().messages.end() ? nullptr : &found->second;
}

}  // namespace raftkv::decode
