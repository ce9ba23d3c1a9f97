// Turns an object that Kubernetes has stored as protobuf into what kubectl shows.
#pragma once

#include <optional>
#include <string_view>

#include "decode/tree.h"

namespace raftkv::decode {

inline constexpr std::string_view kKubernetesMagic("k8s\0", 4);

// `value` begins with the magic. Fields that the table lacks are named by their numbers. Returns
// nothing if the value is malformed, or the budget is spent.
std::optional<Tree> ReadKubernetes(std::string_view value, Budget* budget);

}  // namespace raftkv::decode
