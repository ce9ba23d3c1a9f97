#include "sim/node/watch_service.h"

#include <string>

#include "common/streaming/message_reader.h"

namespace raftkv::sim {

// The node's end of a stream.
class WatchService::Client final : public server::WatchClient {
 public:
  Client(WatchService* service, uint64_t stream) : service_(service), stream_(stream) {}

  void Request(etcdserverpb::WatchRequest request) {
    // Some requests for progress wait for the next input. If that is a change, they reach the hub
    // when the store is ahead of it, which would be rare otherwise.
    const bool waits =
        request.has_progress_request() && requests_.empty() && service_->rng_.Percent(50);
    requests_.push_back(std::move(request));
    if (!waits) PassRequest();
  }
  bool finished() const { return finished_; }

  void ReadRequest() override {
    reading_ = true;
    PassRequest();
  }

  void Write(EncodedMessage message) override {
    const StatusOr<std::string> bytes = MessageReader(std::move(message)).ReadRest();
    if (!bytes.ok()) {
      RAFTKV_CHECK(service_->store_->compact_revision() > 0, "events differ from their measure");
      return service_->Close(stream_);
    }
    etcdserverpb::WatchResponse response;
    RAFTKV_CHECK(response.ParseFromString(*bytes), "the hub sends what is no WatchResponse");
    service_->output_.push_back({stream_, std::move(response)});
  }

  void Finish(const Status& status) override {
    finished_ = true;
    service_->output_.push_back({stream_, status});
  }

  void PassRequest() {
    if (!reading_ || requests_.empty()) return;
    reading_ = false;
    service_->Post(stream_, [service = service_, request = requests_.front()](Client* client) {
      service->hub_.OnRequest(client, request);
    });
    requests_.pop_front();
  }

 private:
  WatchService* const service_;
  const uint64_t stream_;
  std::deque<etcdserverpb::WatchRequest> requests_;  // that the hub has not asked for yet
  bool reading_ = false;
  bool finished_ = false;
};

WatchService::WatchService(const server::WatchHubOptions& options, store::KvStore* store,
                           uint64_t seed)
    : store_(store), rng_(seed), hub_(options, store, this, Rng(rng_.Next())) {
  store->SetObserver(this);
}

WatchService::~WatchService() { store_->SetObserver(nullptr); }

void WatchService::Post(uint64_t stream, std::function<void(Client*)> run) {
  inbox_.push_back([this, stream, run = std::move(run)] {
    const auto client = clients_.find(stream);
    if (client != clients_.end() && !client->second->finished()) run(client->second.get());
  });
}

void WatchService::Open(uint64_t stream) {
  clients_[stream] = std::make_unique<Client>(this, stream);
  Post(stream, [this](Client* client) { hub_.Open(client, /*requires_leader=*/false); });
}

void WatchService::Request(uint64_t stream, etcdserverpb::WatchRequest request) {
  const auto client = clients_.find(stream);
  if (client != clients_.end()) client->second->Request(std::move(request));
}

void WatchService::OnWritten(uint64_t stream) {
  Post(stream, [this](Client* client) { hub_.OnWritten(client); });
}

void WatchService::Close(uint64_t stream) {
  Post(stream,
       [this](Client* client) { hub_.Close(client, {Code::kCancelled, "the client has gone"}); });
}

void WatchService::Work(Time now) {
  hub_.SetTime(now);
  for (size_t n = rng_.Below(inbox_.size() + 1); n > 0; --n) {
    const std::function<void()> run = std::move(inbox_.front());
    inbox_.pop_front();
    run();
  }
  hub_.Work();
  std::erase_if(clients_, [](const auto& client) { return client.second->finished(); });
}

void WatchService::OnChanges(std::shared_ptr<const store::Changes> changes) {
  for (const auto& [stream, client] : clients_) client->PassRequest();
  // As when more changes wait for the hub than memory may hold.
  if (rng_.Percent(2)) {
    auto revisions = std::make_shared<store::Changes>(changes->first, changes->last, 0);
    revisions->complete = false;
    changes = std::move(revisions);
  }
  inbox_.push_back([this, changes = std::move(changes)] { hub_.OnChanges(changes); });
}

// Whatever is not in a cache has to be read from disk.
bool WatchService::UseVersionInMemory(std::string_view key, store::Revision revision,
                                      const std::function<void(const store::KeyVersion*)>& use) {
  return !rng_.Percent(10) && store_->UseVersionInMemory(key, revision, use);
}

void WatchService::ReadHistory(uint64_t read, store::HistoryRequest request) {
  // So that most histories take several reads.
  request.entries_max = rng_.Between(1, 50);
  reads_.emplace_back(read, std::move(request));
}

void WatchService::Read() {
  const auto [read, request] = std::move(reads_.front());
  reads_.pop_front();
  inbox_.push_back([this, read = read, history = store_->ReadHistory(request)] {
    hub_.OnHistory(read, history);
  });
}

}  // namespace raftkv::sim
