// Turns an object that Kubernetes has stored as protobuf into what kubectl shows.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "decode/tree.h"

namespace raftkv::decode {

inline constexpr std::string_view kKubernetesMagic("k8s\0", 4);

// `value` begins with the magic. Fields that the table lacks are named by their numbers. Returns
// nothing if the value is malformed, or the budget is spent.
std::optional<Tree> ReadKubernetes(std::string_view value, Budget* budget);

// Says who holds a Lease of coordination.k8s.io. Its times are seconds since 1970.
struct KubernetesLease {
  std::string_view holder;  // points into the value
  int32_t duration_s = 0;
  int64_t acquired_s = 0;
  int64_t renewed_s = 0;
};

// `value` begins with the magic. Returns nothing if it is malformed or of another kind. Builds no tree,
// so that a scan can ask this of every object.
std::optional<KubernetesLease> ReadKubernetesLease(std::string_view value);

}  // namespace raftkv::decode
