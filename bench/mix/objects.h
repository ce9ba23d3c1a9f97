// Makes the keys and values of a Kubernetes cluster, and recognizes them in responses.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace raftkv::bench::mix {

// A heartbeat is a node's Lease object, which has nothing to do with etcd's leases.
enum Resource : uint8_t { kPods, kHeartbeats, kEvents, kNodes };
inline constexpr std::array kResources = {kPods, kHeartbeats, kEvents, kNodes};
template <typename T>
using PerResource = std::array<T, kResources.size()>;
inline constexpr PerResource<const char*> kResourceNames = {"pods", "leases", "events", "minions"};

// A stamp identifies a write and determines all bytes of its value, so nobody has to keep values.
inline constexpr uint64_t kNoValue = 0;
inline constexpr uint64_t kDamagedValue = UINT64_MAX;

struct Version {
  uint32_t number = 0;  // of the object, within its resource
  int64_t revision = 0;
  uint64_t stamp = kNoValue;

  bool exists() const { return stamp != kNoValue; }
  auto operator<=>(const Version&) const = default;
};

struct Event {
  Version current;
  Version previous;  // all zero without prev_kv
};

// Thread-safe.
class Objects {
 public:
  struct Shape {
    uint32_t count = 0;      // at the start
    size_t value_bytes = 0;  // the mean, at least 16; sizes vary by half of it each way
  };

  // Values are cut from `text`, which must be longer than any of them.
  Objects(const PerResource<Shape>& shapes, std::string text);

  const Shape& shape(Resource resource) const { return shapes_[resource]; }
  // These two return the range of a resource's keys.
  static std::string Begin(Resource resource);
  static std::string End(Resource resource);

  // Consecutive numbers get distant keys, because no cluster creates its objects in key order.
  std::string Key(Resource resource, uint32_t number) const;
  static uint32_t NumberOf(std::string_view key);

  void MakeValue(Resource resource, uint64_t stamp, std::string* value) const;
  // Returns kDamagedValue if any byte differs from what MakeValue makes.
  uint64_t StampOf(Resource resource, std::string_view value) const;

 private:
  std::string_view Body(Resource resource, uint64_t stamp) const;

  const PerResource<Shape> shapes_;
  const std::string text_;
};

}  // namespace raftkv::bench::mix
