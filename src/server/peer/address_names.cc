#include "server/peer/address_names.h"

#include <netdb.h>
#include <pthread.h>

#include <algorithm>
#include <array>
#include <thread>

#include "common/text.h"
#include "rpc/connect.h"

namespace raftkv::server {
namespace {

constexpr auto kNamesLifetime = std::chrono::seconds(10);
constexpr size_t kKnownNamesMax = 1024;
constexpr int kLookupsMax = 8;

// As etcd does, asks for the addresses of each name, and for the name of the address. Blocks.
bool LookUpNames(const std::vector<std::string>& names, const std::string& ip_address) {
  const std::vector<rpc::Address> parsed = rpc::ParseAddress({.host = ip_address});
  if (parsed.empty()) return false;
  const rpc::Address& address = parsed.front();
  for (const std::string& name : names) {
    if (name.starts_with('*')) continue;
    for (const rpc::Address& found : rpc::LookUp({.host = name})) {
      if (rpc::ToString(found) == rpc::ToString(address)) return true;
    }
  }
  std::array<char, NI_MAXHOST> buffer{};
  if (getnameinfo(reinterpret_cast<const sockaddr*>(&address.bytes), address.size, buffer.data(),
                  buffer.size(), nullptr, 0, NI_NAMEREQD) != 0) {
    return false;
  }
  const std::string own = buffer.data();
  return std::ranges::any_of(names, [&own](const std::string& name) {
    return name.starts_with("*.") ? own.ends_with(name.substr(1)) : own == name;
  });
}

}  // namespace

std::optional<bool> AddressNames::IsNameOf(const std::vector<std::string>& names,
                                           const std::string& address) {
  using std::chrono::steady_clock;
  const std::string key = address + " " + Join(names, " ");
  std::lock_guard lock(mutex_);
  if (known_.size() >= kKnownNamesMax) known_.clear();
  Known& known = known_[key];
  if (steady_clock::now() < known.renew_at || lookups_ == kLookupsMax) return known.is_name;
  known.renew_at = steady_clock::time_point::max();
  ++lookups_;
  // Nothing can interrupt the wait for a name server, so nobody waits for this thread either.
  std::thread([self = shared_from_this(), key, names, address] {
    pthread_setname_np(pthread_self(), "name-lookup");
    const bool is_name = LookUpNames(names, address);
    std::lock_guard own_lock(self->mutex_);
    self->known_[key] = {is_name, steady_clock::now() + kNamesLifetime};
    --self->lookups_;
  }).detach();
  return known.is_name;
}

}  // namespace raftkv::server
