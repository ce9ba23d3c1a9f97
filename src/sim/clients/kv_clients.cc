// Clients in a closed loop: each does one thing at a time, on any node, and remembers what it was
// told.
#include "sim/clients/kv_clients.h"

#include <algorithm>
#include <utility>

#include "common/errors/reason.h"
#include "sim/clients/rights_client.h"
#include "sim/units.h"
#include "store/records/command.h"

namespace raftkv::sim {
namespace {

constexpr uint64_t kTimeoutUs = 3'000'000;
constexpr uint64_t kTriesMax = 6;

}  // namespace

void KvClients::Start() {
  for (size_t i = 0; i < plan_.clients; ++i) {
    clients_.push_back(std::make_unique<Client>());
    Client* const client = clients_.back().get();
    client->number = i;
    client->session = world_->NewId();
    client->only_reads = i + plan_.readers >= plan_.clients;
    client->with_session = rng_->Percent(60);
    world_->At(rng_->Below(100 * kMillisecond), [this, client] { NextOperation(client); });
  }
}

bool KvClients::AreBusy() const {
  return std::ranges::any_of(clients_, [](const auto& client) { return client->busy; });
}

void KvClients::NextOperation(Client* client) {
  if (stopped_ || client->busy) return;
  client->busy = true;
  client->tries = 0;
  client->proposals = 0;
  client->floor = answered_revision_;
  client->key = "k" + std::to_string(rng_->Below(plan_.keys));
  const uint64_t dice = rng_->Below(100);
  client->kind = dice >= 60 || client->only_reads ? Client::Kind::kGet
                 : dice < 40                      ? Client::Kind::kPut
                 : dice < 50                      ? Client::Kind::kSwap
                                                  : Client::Kind::kDelete;
  if (client->kind == Client::Kind::kPut && rng_->Percent(20)) client->kind = Client::Kind::kPutTwo;
  if (client->kind == Client::Kind::kDelete && rng_->Percent(30)) {
    client->kind = Client::Kind::kClear;
  }
  client->expected = known_values_[client->key];
  if (rng_->Percent(2)) Compact();
  client->value = requests_->NewValue();
  client->value.resize(std::max<size_t>(client->value.size(), plan_.value_bytes), 'x');
  if (client->with_session && client->kind != Client::Kind::kGet) ++client->sequence;
  SendOperation(client);
}

// Old versions, up to a revision that clients have seen, are to go. Nobody waits for it.
void KvClients::Compact() {
  Host* const leader = hosts_.Leader();
  if (leader == nullptr || answered_revision_ <= 1) return;
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(
      1 + static_cast<int64_t>(rng_->Below(static_cast<uint64_t>(answered_revision_))));
  const uint64_t request = world_->NewId();
  hosts_.On(leader, world_->Latency(), [leader, request, body = compact.SerializeAsString()] {
    leader->node.Call({request, kCompactCall, body});
  });
}

// One try.
void KvClients::SendOperation(Client* client) {
  if (client->tries++ >= kTriesMax) {
    EndOperation(client);
    return;
  }
  Host* const leader = hosts_.Leader();
  if (client->target == nullptr || (!client->only_reads && rng_->Percent(20))) {
    client->target = hosts_.Any(rng_);
    if (leader != nullptr && client->only_reads && rng_->Percent(50)) {
      client->target = leader;
    }
  }
  if (leader != nullptr && client->kind != Client::Kind::kGet && rng_->Percent(80)) {
    client->target = leader;
  }
  const uint64_t request =
      requests_->Expect([this, client](const Answer& answer) { TakeAnswer(client, answer); });
  client->request = request;
  Host* const host = client->target;
  hosts_.On(host, world_->Latency(), [this, host, client, request] {
    if (client->request == request) TakeOperation(host, client, request);
  });
  world_->At(hosts_.Runs(*host) ? kTimeoutUs : kTimeoutUs / 10, [this, client, request] {
    if (!client->busy || client->request != request) return;
    requests_->Forget(request);
    client->target = nullptr;
    // Else whoever asks must live with not knowing.
    if (MayRetry(*client)) {
      SendOperation(client);
    } else {
      EndOperation(client);
    }
  });
}

// At the node.
void KvClients::TakeOperation(Host* host, Client* client, uint64_t request) {
  if (client->kind == Client::Kind::kGet) {
    host->node.ReadKey(request, client->key);
  } else {
    store::SessionRef session;
    if (client->with_session) {
      session.client = "c" + std::to_string(client->number) + "." + std::to_string(client->session);
      session.sequence = client->sequence;
    }
    std::string_view path = kPutCall;
    std::string body;
    if (client->kind == Client::Kind::kPut) {
      etcdserverpb::PutRequest put;
      put.set_key(client->key);
      put.set_value(client->value);
      body = put.SerializeAsString();
    } else if (client->kind == Client::Kind::kSwap) {
      etcdserverpb::TxnRequest txn;
      etcdserverpb::Compare* const compare = txn.add_compare();
      compare->set_key(client->key);
      compare->set_target(etcdserverpb::Compare::VALUE);
      compare->set_result(etcdserverpb::Compare::EQUAL);
      compare->set_value(client->expected);
      etcdserverpb::PutRequest* const put = txn.add_success()->mutable_request_put();
      put->set_key(client->key);
      put->set_value(client->value);
      txn.add_failure()->mutable_request_range()->set_key(client->key);
      body = txn.SerializeAsString();
      path = kTxnCall;
    } else if (client->kind == Client::Kind::kPutTwo) {
      etcdserverpb::TxnRequest txn;
      for (const char* other : {"", "b"}) {
        etcdserverpb::PutRequest* const put = txn.add_success()->mutable_request_put();
        put->set_key(client->key + other);
        put->set_value(client->value + other);
      }
      body = txn.SerializeAsString();
      path = kTxnCall;
    } else {
      etcdserverpb::DeleteRangeRequest remove;
      remove.set_key(client->key);
      if (client->kind == Client::Kind::kClear) remove.set_range_end("l");
      body = remove.SerializeAsString();
      path = kDeleteCall;
    }
    ++client->proposals;
    const bool leads = host->node.core().role() == raft::Role::kLeader;
    host->node.Call({request, path, body, UserName(client->number), session});
    if (leads && world_->on_leader_write) std::exchange(world_->on_leader_write, nullptr)(host);
  }
}

void KvClients::TakeAnswer(Client* client, const Answer& answer) {
  if (!client->busy || client->request != answer.request) return;
  const bool is_read = client->kind == Client::Kind::kGet;
  const std::string who = "client " + std::to_string(client->number);
  if (!answer.status.ok()) {
    world_->Trace(who + " hears " + answer.status.ToString());
    // Anything else means that this try was not applied, and never will be.
    const bool is_unknown = answer.status.code() == Code::kOutcomeUnknown;
    if (!is_read && !is_unknown && --client->proposals == 0 && !client->with_session &&
        !client->Deletes()) {
      checker_->NeverApplied(client->value);
      client->value += "+";  // another try is another value
    }
    if (client->with_session && answer.status.reason() == Reason::kSessionUnknown) {
      client->session = world_->NewId();
      client->sequence = 0;
    }
    if (!is_read && !(client->with_session && is_unknown && MayRetry(*client))) {
      EndOperation(client);
      return;
    }
    client->target = nullptr;
    world_->At(world_->Latency() + 50 * kMillisecond, [this, client, request = client->request] {
      if (client->busy && client->request == request) SendOperation(client);
    });
    return;
  }
  Finished operation;
  operation.is_read = is_read || !answer.succeeded;
  operation.key = client->key;
  operation.floor = client->floor;
  operation.revision = answer.revision;
  operation.node = client->target->position() + 1;
  if (operation.is_read) {
    operation.value = answer.value;
  } else if (!client->Deletes()) {
    operation.value = client->value;
  }
  if (world_->is_traced()) {
    world_->Trace(who + (operation.is_read ? " reads " : " wrote ") + client->key +
                  " at revision " + std::to_string(answer.revision) + ": " +
                  (operation.value ? operation.value->substr(0, 20) : "nothing"));
  }
  checker_->OnFinished(operation);
  answered_revision_ = std::max(answered_revision_, answer.revision);
  known_values_[client->key] = operation.value.value_or("");
  EndOperation(client);
}

// A session makes a retry safe, except for its first write if the session may be forgotten:
// the retry would start the session again. A later write of a forgotten session is refused.
bool KvClients::MayRetry(const Client& client) const {
  if (client.kind == Client::Kind::kGet || client.proposals == 0) return true;
  const bool may_be_forgotten = plan_.of(Fault::kSessionLimits) > 0;
  return client.with_session && (client.sequence > 1 || !may_be_forgotten);
}

void KvClients::EndOperation(Client* client) {
  requests_->Forget(client->request);
  client->busy = false;
  const uint64_t think =
      rng_->Below(rng_->Percent(10) || world_->is_calm ? 2 * kSecond : plan_.think_us);
  world_->At(think, [this, client] { NextOperation(client); });
}

}  // namespace raftkv::sim
