// Finds out whether a DNS name stands for an address, for threads that must not wait for DNS.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace raftkv::server {

// Thread-safe.
class AddressNames : public std::enable_shared_from_this<AddressNames> {
 public:
  // Returns whether one of `names`, which may begin with "*.", belongs to the IP address. Returns
  // nothing until the first lookup has ended; later ones renew the answer in the background.
  std::optional<bool> IsNameOf(const std::vector<std::string>& names, const std::string& address);

 private:
  struct Known {
    std::optional<bool> is_name;
    std::chrono::steady_clock::time_point renew_at;
  };

  std::mutex mutex_;
  std::map<std::string, Known> known_;
  int lookups_ = 0;  // that are under way
};

}  // namespace raftkv::server
