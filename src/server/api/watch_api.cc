#include "server/api/watch_api.h"

#include <memory>
#include <utility>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "server/admission/field_checks.h"
#include "server/api/local_stream.h"

namespace raftkv::server {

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
      api_->PostRequest(this, std::move(request), /*caught_up=*/std::nullopt);
    } else {
      api_->PostClose(this, {Code::kInternal, "raftkv: not a valid WatchRequest"});
    }
  }
  void OnWritten() override {
    api_->loop_.Post([this] { api_->hub().OnWritten(this); });
  }
  void OnCancelled() override { api_->PostClose(this, {Code::kCancelled, "the client has gone"}); }
  void OnDone() override {
    api_->loop_.Post([this] {
      is_done = true;
      if (!is_waiting) delete this;
    });
  }

  // WatchClient
  void ReadRequest() override { call_->StartRead(); }
  void Write(EncodedMessage message) override {
    counts_->answer_bytes += message.size();
    call_->StartWrite(std::move(message));
  }
  void Finish(const Status& status) override { call_->Finish(status); }
  bool CopiesEvents() const override { return dynamic_cast<LocalStream*>(call_) != nullptr; }
  Holder holder() const override { return context.holder(); }
  void CountWatches(int change) override { counts_->watches += static_cast<uint64_t>(change); }

 private:
  WatchApi* const api_;
  StreamCall* const call_;
  const std::shared_ptr<ClientCounts> counts_ =
      api_->parts_.recorder->CountsOf(SenderOf(call_->context));

 public:
  // Used by the hub's thread only.
  RequestContext context;
  const CallSpec& spec = *call_->spec;
  // The caller's rights when they were last checked; null: it may do everything, or they were not
  // checked yet.
  std::shared_ptr<const store::Rights> rights;
  bool is_waiting = false;  // one of its requests waits for the member to catch up
  bool is_done = false;
};

WatchApi::WatchApi(const Parts& parts, const WatchHubOptions& options,
                   std::chrono::milliseconds election_timeout)
    : parts_(parts),
      loop_(options, election_timeout, parts.store, parts.readers,
            {.fill_header = [this](auto* header) { parts_.path->FillHeader(header); },
             .check_rights = [this] { CheckRights(); },
             .close_unservable_streams = [this] { CloseUnservableStreams(); }}) {}

void WatchApi::Watch(StreamCall* call) {
  Status status = parts_.path->CheckNotWithheld();
  if (status.ok()) status = parts_.path->CheckVoting();
  // Not "no leader": etcd's client gives a watch up after that, but tries another member after this.
  if (const Health health = parts_.path->health(); status.ok() && health.is_stuck()) {
    status = ErrorFor(health);
  }
  if (status.ok()) status = parts_.path->CheckLeader(call->context);
  if (!status.ok()) {
    call->Finish(status);
    return;
  }
  auto* client = new Client(this, call);  // destroyed when the call is done
  call->Serve(client);
  loop_.Post([this, client] {
    hub().Open(client, client->context.requires_leader);
    if (stopped_) hub().Close(client, ErrStopped());
  });
}

void WatchApi::StopStreams() {
  loop_.Post([this] {
    stopped_ = true;
    hub().CloseAll(ErrStopped());
  });
}

void WatchApi::EndStreamsThatRequireLeader() {
  loop_.Post([this, health = parts_.path->health()] {
    hub().CloseThoseThatRequireLeader(ErrNoLeader());
    // A waiter that never learns that it has the lock would block all who queue behind it.
    for (WatchClient* client : hub().Clients()) {
      if (health.is_stuck() && static_cast<Client*>(client)->context.queue_step == QueueStep::kWait)
        hub().Close(client, ErrorFor(health));
    }
  });
}

void WatchApi::PostRequest(Client* client, etcdserverpb::WatchRequest request,
                           std::optional<Status> caught_up) {
  loop_.Post(
      [this, client, request = std::move(request), caught_up = std::move(caught_up)]() mutable {
        HandleRequest(client, std::move(request), caught_up);
      });
}

void WatchApi::PostClose(Client* client, Status status) {
  loop_.Post([this, client, status = std::move(status)] { hub().Close(client, status); });
}

// --- The watch thread -------------------------------------------------------------------------

// Checks the rights to new watches here, and not where the request arrives, so that only one thread
// uses a client's state.
void WatchApi::HandleRequest(Client* client, etcdserverpb::WatchRequest request,
                             const std::optional<Status>& caught_up) {
  client->is_waiting = false;
  if (client->is_done) {
    delete client;
    return;
  }
  // A watch from "now" would otherwise get the events of the replay.
  if (parts_.path->IsStartingFor(client->context)) {
    if (caught_up) return hub().Close(client, ErrCatchingUp());
    client->is_waiting = true;
    parts_.path->AwaitStart(client->context, [this, client, request = std::move(request)](
                                                 const Status& status) mutable {
      if (status.reason() == Reason::kNoLeader) PostClose(client, status);
      PostRequest(client, std::move(request), status.ok() ? std::nullopt : std::optional(status));
    });
    return;
  }
  // Forget the cached rights, so that the next check covers this new watch too.
  if (request.has_create_request()) client->rights = nullptr;
  Status refused = CheckFields(request.create_request());
  if (refused.ok() && request.has_create_request() && !parts_.gate->is_open()) {
    const etcdserverpb::WatchCreateRequest& create = request.create_request();
    refused = parts_.gate->Decide(client->spec, &client->context, create);
    if (!refused.ok() && !caught_up) {
      client->is_waiting = true;
      parts_.gate->CatchUp(client->context.holder(), [this, client, request = std::move(request)](
                                                         const Status& status) mutable {
        PostRequest(client, std::move(request), status);
      });
      return;
    }
    if (!refused.ok() && !caught_up->ok()) {
      // Clients retry after this error, but not after a refused watch or "no leader".
      hub().Close(client, ErrCatchingUp());
      return;
    }
    parts_.gate->Audit(client->spec, client->context, KeysOf(create), refused);
  }
  hub().OnRequest(client, request, refused);
}

void WatchApi::CheckRights() {
  const uint64_t stamp = parts_.store->auth_stamp();
  if (std::exchange(rights_stamp_, stamp) == stamp || stamp == 0) return;
  for (WatchClient* each : hub().Clients()) {
    auto* const client = static_cast<Client*>(each);
    const auto rights = parts_.gate->RightsOf(&client->context);
    if (!rights.ok()) {
      // After this status, clients connect and log in again.
      hub().Close(client, {Code::kUnavailable,
                           "raftkv: log in again: the user's password has changed, or "
                           "authentication was turned on or off"});
    } else if (*rights != nullptr && *rights != client->rights) {
      hub().CancelForbidden(
          client,
          [&](const WatchedKeys& keys) {
            return (*rights)->reads.Covers(keys.key, keys.range_end());
          },
          ErrPermissionDenied());
    }
    if (rights.ok()) client->rights = *rights;
  }
}

void WatchApi::CloseUnservableStreams() {
  if (leader_loss_.Tick(parts_.raft_loop->awaits_first_leader() || parts_.raft_loop->has_leader(),
                        parts_.raft_loop->leader_changes())) {
    hub().CloseThoseThatRequireLeader(ErrNoLeader());
  }
  // Clients switch to another member only on kUnavailable.
  if (Status status = parts_.path->CheckReadable(); !status.ok()) {
    hub().CloseAll({Code::kUnavailable, status.message()});
  }
}

}  // namespace raftkv::server
