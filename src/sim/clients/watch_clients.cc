// Connects the clients that watch keys with the nodes, over streams that keep their order.
#include "sim/clients/watch_clients.h"

#include <algorithm>
#include <utility>

#include "common/formats/message_text.h"
#include "sim/units.h"

namespace raftkv::sim {
namespace {

int64_t RevisionOf(const Hosts& hosts, const Host& host) {
  return hosts.Runs(host) ? host.node.store().revision() : 0;
}

}  // namespace

void WatchClients::Start() {
  for (size_t i = 0; i < plan_.watchers; ++i) {
    clients_.push_back(
        std::make_unique<WatchClient>(rng_.Next(), history_, &world_->summary.watches));
    WatchClient* const client = clients_.back().get();
    world_->At(rng_.Below(kSecond), [this, client] { Connect(client); });
    world_->At(rng_.Below(kSecond), [this, client] { ActOnWatches(client); });
  }
}

// Opens a stream to any node, or to a member at the end of a run, and resumes all watches.
void WatchClients::Connect(WatchClient* client) {
  client->stream = ++last_stream_;
  client->is_open = false;
  client->requests.clear();
  client->responses.clear();
  client->host = hosts_.Any(&rng_);
  if (!hosts_.Runs(*client->host) || (world_->is_calm && !hosts_.IsMember(*client->host))) {
    EndStream(client, client->stream);
    return;
  }
  SendRequests(client, client->watcher.OnConnected(RevisionOf(hosts_, *client->host)));
}

void WatchClients::EndStream(WatchClient* client, uint64_t stream) {
  world_->At(rng_.Between(kMillisecond, 300 * kMillisecond), [this, client, stream] {
    if (client->stream == stream) Connect(client);
  });
}

void WatchClients::OnCrash(const Host* host) {
  for (const auto& client : clients_) {
    if (client->host == host) EndStream(client.get(), client->stream);
  }
}

void WatchClients::SendRequests(WatchClient* client,
                                std::vector<etcdserverpb::WatchRequest> requests) {
  for (etcdserverpb::WatchRequest& request : requests) {
    client->requests.push_back(std::move(request));
    hosts_.On(client->host, world_->Latency(), [client, stream = client->stream] {
      if (client->stream != stream) return;
      client->host->node.services().front().Watch(
          stream, client->requests.front(), /*is_first=*/!std::exchange(client->is_open, true));
      client->requests.pop_front();
    });
  }
}

void WatchClients::TakeOutput(Host* host, WatchOutput output) {
  const auto found =
      std::ranges::find(clients_, output.stream, [](const auto& client) { return client->stream; });
  if (found == clients_.end()) return;  // the client has left
  WatchClient* const client = found->get();
  const uint64_t stream = output.stream;
  if (const auto* status = std::get_if<Status>(&output.body)) {
    world_->Trace(host->node.name() + " ends the stream " + std::to_string(stream) + ": " +
                  status->message());
    EndStream(client, stream);
    return;
  }
  // Some clients are slow at times, so that their watches fall behind.
  if (rng_.Percent(2)) client->slow_until = world_->now() + rng_.Below(5 * kSecond);
  const uint64_t delay =
      world_->Latency() + (world_->now() < client->slow_until ? rng_.Below(kSecond) : 0);
  client->responses.push_back(std::get<etcdserverpb::WatchResponse>(std::move(output.body)));
  world_->At(delay, [this, client, stream] {
    if (client->stream != stream) return;
    const etcdserverpb::WatchResponse response = std::move(client->responses.front());
    client->responses.pop_front();
    if (world_->is_traced()) {
      world_->Trace("stream " + std::to_string(stream) + " says " + MessageText(response));
    }
    SendRequests(client, client->watcher.Take(response, RevisionOf(hosts_, *client->host)));
  });
  hosts_.On(host, delay, [host, stream] { host->node.services().front().OnWritten(stream); });
}

void WatchClients::ActOnWatches(WatchClient* client) {
  world_->At(rng_.Between(20 * kMillisecond, kSecond), [this, client] { ActOnWatches(client); });
  Host* const host = client->host;
  if (!client->is_open) return;
  if (stopped_) {
    // It only wants to hear that nothing is missing.
    if (!hosts_.IsMember(*host)) {
      Connect(client);
    } else {
      etcdserverpb::WatchRequest request;
      request.mutable_progress_request();
      SendRequests(client, {request});
    }
    return;
  }
  if (rng_.Percent(5)) {
    hosts_.On(host, world_->Latency(), [host, stream = client->stream] {
      host->node.services().front().CloseWatches(stream);
    });
    Connect(client);
    return;
  }
  SendRequests(client, {client->watcher.Act(RevisionOf(hosts_, *host))});
}

bool WatchClients::AreServed() const {
  return std::ranges::all_of(clients_,
                             [](const auto& client) { return client->watcher.IsServed(); });
}

std::string WatchClients::ToString() const {
  std::string all;
  for (const auto& client : clients_) all += " " + client->watcher.ToString();
  return all;
}

}  // namespace raftkv::sim
