#include "bench/mix/objects.h"

#include <fmt/core.h>

#include <charconv>
#include <utility>

#include "common/coding.h"
#include "common/rng.h"

namespace raftkv::bench::mix {

Objects::Objects(const PerResource<Shape>& shapes, std::string text)
    : shapes_(shapes), text_(std::move(text)) {}

std::string Objects::Begin(Resource resource) {
  return fmt::format("/registry/{}/", kResourceNames[resource]);
}

std::string Objects::End(Resource resource) {
  std::string key = Begin(resource);
  ++key.back();
  return key;
}

std::string Objects::Key(Resource resource, uint32_t number) const {
  constexpr uint32_t kPodsPerNamespace = 100;
  return fmt::format("/registry/{}/namespace-{:06}/object-{:09}", kResourceNames[resource],
                     Rng(number).Below(shapes_[kPods].count / kPodsPerNamespace + 1), number);
}

uint32_t Objects::NumberOf(std::string_view key) {
  key.remove_prefix(key.rfind('-') + 1);
  uint32_t number = 0;
  std::from_chars(key.data(), key.data() + key.size(), number);
  return number;
}

void Objects::MakeValue(Resource resource, uint64_t stamp, std::string* value) const {
  value->clear();
  AppendBigEndian64(value, stamp);
  value->append(Body(resource, stamp));
}

uint64_t Objects::StampOf(Resource resource, std::string_view value) const {
  uint64_t stamp = kNoValue;
  if (value.empty()) return stamp;
  const bool is_intact = ConsumeBigEndian64(&value, &stamp) && value == Body(resource, stamp);
  return is_intact ? stamp : kDamagedValue;
}

std::string_view Objects::Body(Resource resource, uint64_t stamp) const {
  Rng rng(stamp);
  const size_t mean = shapes_[resource].value_bytes;
  const size_t size = rng.Between(mean / 2, mean + mean / 2) - sizeof(stamp);
  return std::string_view(text_).substr(rng.Below(text_.size() - size), size);
}

}  // namespace raftkv::bench::mix
