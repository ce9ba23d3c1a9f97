#include "server/net/dialer.h"

#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/machine/mutex.h"
#include "tls/credentials.h"

namespace raftkv::server {

// A channel is never destroyed under the mutex, because that may wait for gRPC's threads.
class Dialer::KeptChannels {
 public:
  using Channel = std::shared_ptr<grpc::Channel>;

  // Returns null if there is none. Also drops the channels that have been idle for long, such as those
  // to removed members. That is before the peer would close them (server_arguments.cc).
  Channel Find(const std::string& url) {
    constexpr auto kIdleMax = std::chrono::seconds(90);
    const auto now = std::chrono::steady_clock::now();
    std::vector<Channel> idle;
    const MutexLock lock(&mutex_);
    std::erase_if(entries_, [&](const auto& entry) {
      if (now - entry.second.used_at < kIdleMax) return false;
      idle.push_back(entry.second.channel);
      return true;
    });
    const auto found = entries_.find(url);
    if (found == entries_.end()) return nullptr;
    found->second.used_at = now;
    return found->second.channel;
  }

  void Keep(const std::string& url, const Channel& channel) {
    Entry entry{channel, std::chrono::steady_clock::now()};
    const MutexLock lock(&mutex_);
    std::swap(entries_[url], entry);
  }

  void Drop(const std::string& url, const Channel& channel) {
    const MutexLock lock(&mutex_);
    const auto found = entries_.find(url);
    if (found != entries_.end() && found->second.channel == channel) entries_.erase(found);
  }

 private:
  struct Entry {
    Channel channel;
    std::chrono::steady_clock::time_point used_at;
  };

  Mutex mutex_;
  std::map<std::string, Entry> entries_ RAFTKV_GUARDED_BY(mutex_);
};

Dialer::Dialer() : kept_(std::make_shared<KeptChannels>()) {}

Dialer::Dialer(const tls::CertificateFiles* files)
    : kept_(std::make_shared<KeptChannels>()), secure_(tls::MakeChannelCredentials(files)) {}

std::shared_ptr<grpc::Channel> Dialer::Connect(const Url& url,
                                               grpc::ChannelArguments arguments) const {
  std::shared_ptr<grpc::ChannelCredentials> credentials;
  if (!url.is_https) {
    credentials = grpc::InsecureChannelCredentials();
  } else {
    credentials =
        secure_ != nullptr ? secure_ : tls::MakeChannelCredentials(tls::CertificateFiles::None());
  }
  const std::string target = tls::ChannelTarget(url, &arguments);
  return grpc::CreateCustomChannel(target, credentials, arguments);
}

std::shared_ptr<grpc::Channel> Dialer::ConnectToPeer(const Url& url, bool is_bulk) const {
  grpc::ChannelArguments args;
  // A peer that comes back should be reached within a heartbeat or two, not after gRPC's default of
  // up to two minutes.
  args.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);
  args.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 500);
  // Despite its name, this is how long one attempt may take, with all handshakes.
  args.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 3000);
  // Finds out that a peer's machine is gone although its connection looks open.
  if (!is_bulk) {
    args.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 5000);
    args.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5000);
  }
  args.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  args.SetMaxSendMessageSize(-1);
  // Channels to one address share a connection by default.
  args.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  args.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return Connect(url, args);
}

grpc::Status Dialer::CallPeer(const Url& url, bool is_repeatable, const Attempt& attempt) const {
  const auto may_be_dead = [](const grpc::Status& status) {
    return status.error_code() == grpc::StatusCode::UNAVAILABLE ||
           status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
  };
  const std::string key = url.ToString();
  if (const auto kept = kept_->Find(key); kept != nullptr && is_repeatable) {
    grpc::Status status = attempt(kept);
    if (may_be_dead(status)) kept_->Drop(key, kept);
    if (status.error_code() != grpc::StatusCode::UNAVAILABLE) return status;
  }
  // A channel that has failed would go on connecting, and fail calls at once while it pauses.
  const std::shared_ptr<grpc::Channel> fresh = ConnectToPeer(url);
  grpc::Status status = attempt(fresh);
  if (!may_be_dead(status) && fresh->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_READY)
    kept_->Keep(key, fresh);
  return status;
}

}  // namespace raftkv::server
