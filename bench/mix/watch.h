// Watches one resource with prev_kv, and resumes at another member when its stream ends.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "bench/mix/balancer.h"
#include "bench/mix/records.h"

namespace raftkv::bench::mix {

// Use this class only on the balancer's thread. It must live until the process ends.
class Watch {
 public:
  using Handler = std::function<void(const Event&)>;

  // Reports the events after `revision`.
  Watch(const Objects* objects, Balancer* balancer, Records* records, Resource resource,
        int64_t revision, Handler handler);

  void Open(std::optional<size_t> member = std::nullopt);
  void Close();
  // Returns the revision of the last event.
  int64_t revision() const { return revision_; }

 private:
  class Call;
  void OnResponse(std::string_view response);
  void OpenLater();

  const Objects* const objects_;
  Balancer* const balancer_;
  Records* const records_;
  const Resource resource_;
  int64_t revision_;
  const Handler handler_;
  rpc::Stream* call_ = nullptr;  // destroys itself
  bool is_closed_ = false;
};

}  // namespace raftkv::bench::mix
