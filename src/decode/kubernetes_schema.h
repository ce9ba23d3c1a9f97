// Looks up Kubernetes' messages in kubernetes_api.txt, which is read at the first use. Thread-safe.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace raftkv::decode {

struct SchemaField {
  enum Flag : char {
    kList = 'l',
    kMap = 'm',
    kOmittedIfEmpty = 'o',
    kNullIfAbsent = 'n',
    kInline = 'i',
  };

  uint32_t number = 0;
  std::string_view name;
  std::string_view type;
  std::string_view flags;

  bool is(Flag flag) const { return flags.contains(flag); }
};

using SchemaMessage = std::vector<SchemaField>;

// Both return null for what the table lacks.
const SchemaMessage* FindKind(std::string_view api_version, std::string_view kind);
const SchemaMessage* FindMessage(std::string_view type);

// The build defines this.
std::string_view KubernetesApiText();

}  // namespace raftkv::decode
