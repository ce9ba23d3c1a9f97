#include "server/api/watch_api.h"

#include <pthread.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "common/etcd_errors.h"
#include "common/random_id.h"
#include "server/api/field_checks.h"

namespace raftkv::server {
namespace {

// While more changes than this wait for the hub's thread, it gets only their revisions, and reads
// the rest from the store.
constexpr size_t kWaitingBytesMax = 64 << 20;

}  // namespace

// Passes events from the front end's thread to the hub's, and the hub's answers to the call. Lives
// until the call is done.
class WatchApi::Client final : public StreamCall::Handler, public WatchClient {
 public:
  Client(WatchApi* api, StreamCall* call) : api_(api), call_(call), context(call->context) {}

  // StreamCall::Handler
  void OnRead(bool ok) override {
    if (!ok) return;  // the client has no more requests, but goes on to listen
    etcdserverpb::WatchRequest request;
    if (call_->Parse(&request)) {
      api_->mailbox_.Push(Requested{this, std::move(request)});
    } else {
      api_->mailbox_.Push(Closed{this, {Code::kInternal, "raftkv: not a valid WatchRequest"}});
    }
  }
  void OnWritten() override { api_->mailbox_.Push(Written{this}); }
  void OnCancelled() override {
    api_->mailbox_.Push(Closed{this, {Code::kCancelled, "the client has gone"}});
  }
  void OnDone() override { api_->mailbox_.Push(Done{this}); }

  // WatchClient
  void ReadRequest() override { call_->StartRead(); }
  void Write(EncodedMessage message) override { call_->StartWrite(std::move(message)); }
  void Finish(const Status& status) override { call_->Finish(status); }

 private:
  WatchApi* const api_;
  StreamCall* const call_;

 public:
  // Used by the hub's thread only.
  RequestContext context;
  // The caller's rights when they were last checked; null: it may do everything, or they were not
  // checked yet.
  std::shared_ptr<const store::Rights> rights;
  bool is_waiting = false;  // a Requested item for it is on its way
  bool is_done = false;
};

WatchApi::WatchApi(const Parts& parts, const WatchHubOptions& options,
                   std::chrono::milliseconds election_timeout)
    : parts_(parts),
      election_timeout_(election_timeout),
      mailbox_(std::numeric_limits<size_t>::max()),
      hub_(options, parts.store->revision(), this, Rng(RandomId())),
      next_look_(WatchHub::Clock::now() + election_timeout),
      thread_([this] { Run(); }) {
  parts.store->SetObserver(this);
  parts.store->SetAuthObserver([this] { mailbox_.Push(RightsChanged{}); });
}

WatchApi::~WatchApi() {
  mailbox_.Close();
  thread_.join();
}

void WatchApi::Watch(StreamCall* call) {
  Status status = parts_.path->CheckVoting();
  if (status.ok()) status = parts_.path->CheckLeader(call->context);
  if (!status.ok()) {
    call->Finish(status);
    return;
  }
  auto* client = new Client(this, call);  // destroyed when the call is done
  call->Serve(client);
  mailbox_.Push(Opened{client});
}

void WatchApi::StopStreams() { mailbox_.Push(Stopped{}); }

WatchStats WatchApi::stats() const {
  std::lock_guard lock(stats_mutex_);
  return stats_;
}

void WatchApi::OnChanges(std::shared_ptr<const store::Changes> changes) {
  if (waiting_bytes_.load() > kWaitingBytesMax) {
    auto revisions = std::make_shared<store::Changes>(changes->first, changes->last, 0);
    revisions->complete = false;
    changes = std::move(revisions);
  }
  waiting_bytes_ += changes->bytes();
  mailbox_.Push(Changed{std::move(changes)});
}

void WatchApi::ReadHistory(uint64_t read, store::HistoryRequest request) {
  parts_.readers->Post([this, read, request = std::move(request)] {
    mailbox_.Push(HistoryDone{read, parts_.store->ReadHistory(request)});
  });
}

// --- The hub's thread -------------------------------------------------------------------------

void WatchApi::Run() {
  pthread_setname_np(pthread_self(), "watch");
  std::vector<Item> items;
  for (bool open = true; open;) {
    open = mailbox_.Drain(&items, std::min(next_look_, hub_.NextDeadline()));
    const auto now = WatchHub::Clock::now();
    hub_.SetTime(now);
    // Checks rights first, so that nobody gets events that were written after the right to them was
    // revoked.
    LookAtRights();
    for (Item& item : items) Handle(std::move(item));
    LookAround(now);
    hub_.Work();
    std::lock_guard lock(stats_mutex_);
    stats_ = hub_.stats();
  }
}

void WatchApi::Handle(Item&& item) {
  if (auto* changed = std::get_if<Changed>(&item)) {
    waiting_bytes_ -= changed->changes->bytes();
    hub_.OnChanges(std::move(changed->changes));
  } else if (auto* written = std::get_if<Written>(&item)) {
    hub_.OnWritten(written->client);
  } else if (auto* requested = std::get_if<Requested>(&item)) {
    HandleRequest(std::move(*requested));
  } else if (auto* history = std::get_if<HistoryDone>(&item)) {
    hub_.OnHistory(history->read, std::move(history->history));
  } else if (auto* opened = std::get_if<Opened>(&item)) {
    clients_.insert(opened->client);
    hub_.Open(opened->client, opened->client->context.requires_leader);
    if (stopped_) hub_.Close(opened->client, ErrStopped());
  } else if (auto* closed = std::get_if<Closed>(&item)) {
    hub_.Close(closed->client, closed->status);
  } else if (auto* done = std::get_if<Done>(&item)) {
    Forget(done->client);
  } else if (std::holds_alternative<Stopped>(item)) {
    stopped_ = true;
    hub_.CloseAll(ErrStopped());
  }
}

// Checks the rights to new watches here, and not where the request arrives, so that only one thread
// uses a client's state.
void WatchApi::HandleRequest(Requested&& item) {
  Client* const client = item.client;
  client->is_waiting = false;
  if (client->is_done) {
    Forget(client);
    return;
  }
  // They have yet to be looked at for this watch, also if authentication is off now.
  if (item.request.has_create_request()) client->rights = nullptr;
  Status refused = CheckFields(item.request.create_request());
  if (refused.ok() && item.request.has_create_request() && !parts_.gate->is_open()) {
    const etcdserverpb::WatchCreateRequest& create = item.request.create_request();
    refused = parts_.gate->Decide(&client->context, create);
    if (!refused.ok() && !item.caught_up) {
      client->is_waiting = true;
      parts_.gate->CatchUp([this, item = std::move(item)](const Status& status) mutable {
        item.caught_up = status;
        mailbox_.Push(std::move(item));
      });
      return;
    }
    if (!refused.ok() && !item.caught_up->ok()) {
      // Clients retry after this error, but not after a refused watch or "no leader".
      hub_.Close(client, ErrCatchingUp());
      return;
    }
    parts_.gate->Audit({"/etcdserverpb.Watch/Watch"}, client->context, KeysOf(create), refused);
  }
  hub_.OnRequest(client, item.request, refused);
}

void WatchApi::Forget(Client* client) {
  client->is_done = true;
  clients_.erase(client);
  if (!client->is_waiting) delete client;
}

void WatchApi::LookAtRights() {
  const uint64_t stamp = parts_.store->auth_stamp();
  if (std::exchange(rights_stamp_, stamp) == stamp || stamp == 0) return;
  for (Client* client : clients_) {
    const auto rights = parts_.gate->RightsOf(&client->context);
    if (!rights.ok()) {
      // After this status, clients connect and log in again.
      hub_.Close(client, {Code::kUnavailable,
                          "raftkv: log in again: the user's password has changed, or "
                          "authentication was turned on or off"});
    } else if (*rights != nullptr && *rights != client->rights) {
      hub_.CancelForbidden(
          client,
          [&](const WatchedKeys& keys) {
            return (*rights)->reads.Covers(keys.key, keys.range_end());
          },
          ErrPermissionDenied());
    }
    if (rights.ok()) client->rights = *rights;
  }
}

// Ends streams that this node can't serve any more.
void WatchApi::LookAround(WatchHub::Clock::time_point now) {
  if (now < next_look_) return;
  next_look_ = now + election_timeout_;
  if (leader_loss_.Tick(parts_.raft_loop->has_leader())) {
    hub_.CloseThoseThatRequireLeader(ErrNoLeader());
  }
  // Clients go on with another member after this code only.
  if (Status status = parts_.alarms->CheckRead(); !status.ok()) {
    hub_.CloseAll({Code::kUnavailable, status.message()});
  }
}

}  // namespace raftkv::server
