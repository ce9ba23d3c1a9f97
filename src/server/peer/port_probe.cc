#include "server/peer/port_probe.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <mutex>
#include <thread>
#include <utility>

#include "rpc/connect.h"

namespace raftkv::server {
namespace {

// Whatever has reset the member's connections may hit the first probes too.
constexpr auto kRefusalsLast = std::chrono::milliseconds(40);
// One probe can stay open for all that time, and then be hit by a later reset.
constexpr int kRefusalsMin = 4;
constexpr auto kProbePause = std::chrono::milliseconds(10);
// Enough for a round trip between continents.
constexpr int kProbeOpenMs = 400;
constexpr int kProbesMax = 8;

bool RefusesOneConnection(const rpc::Address& address) {
  const int socket = rpc::BeginConnect(address);
  if (socket < 0) {
    return errno == ECONNREFUSED || errno == ENOENT || errno == ENETUNREACH ||
           errno == EADDRNOTAVAIL || errno == EAFNOSUPPORT;
  }
  pollfd watched{.fd = socket, .events = POLLRDHUP, .revents = 0};
  const bool has_ended = poll(&watched, 1, kProbeOpenMs) > 0;
  close(socket);
  return has_ended;
}

}  // namespace

bool RefusesConnections(const std::vector<Url>& urls) {
  std::vector<rpc::Address> addresses;
  for (const Url& url : urls) {
    const std::vector<rpc::Address> found = rpc::LookUp(url);
    if (found.empty()) return false;
    addresses.insert(addresses.end(), found.begin(), found.end());
  }
  if (addresses.empty() || !std::ranges::all_of(addresses, RefusesOneConnection)) return false;
  const auto until = std::chrono::steady_clock::now() + kRefusalsLast;
  for (int refusals = 1; refusals < kRefusalsMin || std::chrono::steady_clock::now() < until;
       ++refusals) {
    std::this_thread::sleep_for(kProbePause);
    if (!std::ranges::all_of(addresses, RefusesOneConnection)) return false;
  }
  return true;
}

struct PortProbe::Shared {
  std::mutex mutex;
  std::function<void(NodeId)> on_gone;
  int running = 0;
};

PortProbe::PortProbe(std::function<void(NodeId)> on_gone) : shared_(std::make_shared<Shared>()) {
  shared_->on_gone = std::move(on_gone);
}

void PortProbe::Begin(NodeId peer, std::vector<Url> urls) {
  {
    const std::lock_guard lock(shared_->mutex);
    if (!shared_->on_gone || shared_->running == kProbesMax) return;
    ++shared_->running;
  }
  // Nothing can interrupt the wait for a name server, so nobody waits for this thread.
  std::thread([shared = shared_, peer, urls = std::move(urls)] {
    pthread_setname_np(pthread_self(), "port-probe");
    const bool is_gone = RefusesConnections(urls);
    const std::lock_guard lock(shared->mutex);
    --shared->running;
    if (is_gone && shared->on_gone) shared->on_gone(peer);
  }).detach();
}

void PortProbe::Stop() {
  const std::lock_guard lock(shared_->mutex);
  shared_->on_gone = nullptr;
}

}  // namespace raftkv::server
