// Connects the clients that watch keys with the nodes, over streams that keep their order.
#include <algorithm>
#include <utility>

#include "sim/host.h"
#include "sim/units.h"

namespace raftkv::sim {

void Cluster::StartWatchers() {
  for (size_t i = 0; i < plan_.watchers; ++i) {
    watch_clients_.push_back(
        std::make_unique<WatchClient>(watch_rng_.Next(), &checker_.history(), &watch_counts_));
    WatchClient* const client = watch_clients_.back().get();
    At(watch_rng_.Below(kSecond), [this, client] { Connect(client); });
    At(watch_rng_.Below(kSecond), [this, client] { ActOnWatches(client); });
  }
}

int64_t Cluster::RevisionOf(const Host& host) const {
  return host.node.up() ? host.node.store().revision() : 0;
}

// Opens a stream to any node, or to a member at the end of a run, and resumes all watches.
void Cluster::Connect(WatchClient* client) {
  client->stream = ++last_stream_;
  client->is_open = false;
  client->requests.clear();
  client->responses.clear();
  client->host = AnyHost(&watch_rng_);
  if (!client->host->node.up() || (calm_ && !IsMember(*client->host))) {
    EndStream(client, client->stream);
    return;
  }
  SendRequests(client, client->watcher.OnConnected(RevisionOf(*client->host)));
}

void Cluster::EndStream(WatchClient* client, uint64_t stream) {
  At(watch_rng_.Between(kMillisecond, 300 * kMillisecond), [this, client, stream] {
    if (client->stream == stream) Connect(client);
  });
}

void Cluster::SendRequests(WatchClient* client, std::vector<etcdserverpb::WatchRequest> requests) {
  for (etcdserverpb::WatchRequest& request : requests) {
    client->requests.push_back(std::move(request));
    On(client->host, Latency(), [client, stream = client->stream] {
      if (client->stream != stream) return;
      WatchService& watches = client->host->node.watches();
      if (!std::exchange(client->is_open, true)) watches.Open(stream);
      watches.Request(stream, std::move(client->requests.front()));
      client->requests.pop_front();
    });
  }
}

void Cluster::TakeWatchOutput(Host* host, WatchOutput output) {
  const auto found = std::ranges::find(watch_clients_, output.stream,
                                       [](const auto& client) { return client->stream; });
  if (found == watch_clients_.end()) return;  // the client has left
  WatchClient* const client = found->get();
  const uint64_t stream = output.stream;
  if (const auto* status = std::get_if<Status>(&output.body)) {
    Trace(host->node.name() + " ends the stream " + std::to_string(stream) + ": " +
          status->message());
    EndStream(client, stream);
    return;
  }
  // Some clients are slow at times, so that their watches fall behind.
  if (watch_rng_.Percent(2)) client->slow_until = now_ + watch_rng_.Below(5 * kSecond);
  const uint64_t delay = Latency() + (now_ < client->slow_until ? watch_rng_.Below(kSecond) : 0);
  client->responses.push_back(std::get<etcdserverpb::WatchResponse>(std::move(output.body)));
  At(delay, [this, client, stream] {
    if (client->stream != stream) return;
    const etcdserverpb::WatchResponse response = std::move(client->responses.front());
    client->responses.pop_front();
    if (trace_) Trace("stream " + std::to_string(stream) + " says " + response.ShortDebugString());
    SendRequests(client, client->watcher.Take(response, RevisionOf(*client->host)));
  });
  On(host, delay, [host, stream] { host->node.watches().OnWritten(stream); });
}

void Cluster::ActOnWatches(WatchClient* client) {
  At(watch_rng_.Between(20 * kMillisecond, kSecond), [this, client] { ActOnWatches(client); });
  Host* const host = client->host;
  if (!client->is_open) return;
  if (clients_stop_) {
    // It only wants to hear that nothing is missing.
    if (!IsMember(*host)) {
      Connect(client);
    } else {
      etcdserverpb::WatchRequest request;
      request.mutable_progress_request();
      SendRequests(client, {request});
    }
    return;
  }
  if (watch_rng_.Percent(5)) {
    On(host, Latency(), [host, stream = client->stream] { host->node.watches().Close(stream); });
    Connect(client);
    return;
  }
  SendRequests(client, {client->watcher.Act(RevisionOf(*host))});
}

bool Cluster::AreWatchersServed() const {
  return std::ranges::all_of(watch_clients_,
                             [](const auto& client) { return client->watcher.IsServed(); });
}

}  // namespace raftkv::sim
