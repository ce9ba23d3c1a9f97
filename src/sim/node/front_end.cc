#include "sim/node/front_end.h"

#include <algorithm>
#include <atomic>

#include <fmt/core.h>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "common/message_reader.h"

namespace raftkv::sim {
namespace {

constexpr uint64_t kSharedConnections = 6;

template <typename Response>
Response Decode(const std::string& bytes) {
  Response response;
  RAFTKV_CHECK(response.ParseFromString(bytes), "a node sends what is no such response");
  return response;
}

void ReadFields(std::string_view path, Answer* answer) {
  // Every response begins with a header, and this one has nothing else.
  answer->revision = Decode<etcdserverpb::CompactionResponse>(answer->response).header().revision();
  etcdserverpb::RangeResponse read;
  if (path == kRangeCall) read = Decode<etcdserverpb::RangeResponse>(answer->response);
  if (path == kTxnCall) {
    const auto txn = Decode<etcdserverpb::TxnResponse>(answer->response);
    answer->succeeded = txn.succeeded();
    if (txn.responses_size() > 0) read = txn.responses(0).response_range();
  }
  if (read.kvs_size() > 0) answer->value = read.kvs(0).value();
}

}  // namespace

class FrontEnd::UnaryCall final : public server::ServerCall {
 public:
  UnaryCall(FrontEnd* front, const server::Method& method, ClientCall call)
      : ServerCall(method.cost),
        asked(std::move(call)),
        arrival(++front->arrivals_),
        front_(front),
        method_(method) {
    context = front->ContextOf(asked);
    context.client_left = &has_left;
  }

  void Begin() {
    memory.SetHolder(context.client->holder());
    if (!memory.Open()) return OnFinish(ErrTooManyRequests(), nullptr);
    const StatusOr<bool> may_wait = Arrive(method_, front_, asked.body, /*timeout=*/std::nullopt);
    if (!may_wait.ok()) return OnFinish(may_wait.status(), nullptr);
    if (!*may_wait) return method_.serve(this);
    AwaitTurn(front_, [this] { method_.serve(this); });
  }

  bool Read(google::protobuf::Message* request) override {
    return memory.Parse(asked.body, request);
  }

  const ClientCall asked;
  const uint64_t arrival;
  std::atomic<bool> has_left{false};

 private:
  void OnFinish(const Status& status, server::AnyResponse* response) override {
    Answer answer{.request = asked.request, .status = status};
    const bool is_damage = status.code() == Code::kIoError || status.code() == Code::kCorruption;
    // The alarm CORRUPT has that code too.
    if (is_damage && front_->services_->path.CheckWritable().ok()) front_->read_failure_ = status;
    // The memory of a list counts until a slow client has read it.
    const auto kind = status.ok() && response->is_counted() ? SimWorkers::kSlow : SimWorkers::kLoop;
    const auto message =
        std::make_shared<EncodedMessage>(status.ok() ? response->Encode() : EncodedMessage());
    answer.revision = front_->store_->revision();
    front_->workers_->Post(kind, [this, answer, message] {
      if (pacer_ != nullptr) pacer_->Charge(message->size());
      front_->Respond(*this, answer, std::move(*message));
    });
  }

  FrontEnd* const front_;
  const server::Method& method_;
};

FrontEnd::FrontEnd(SimWorkers* workers, uint64_t clients) : workers_(workers), clients_(clients) {}

FrontEnd::~FrontEnd() = default;

void FrontEnd::Serve(server::ClientServices* services, const store::KvStore* store,
                     server::Logins* logins) {
  services_ = services;
  store_ = store;
  logins_ = logins;
}

std::string FrontEnd::HostOf(uint64_t connection, uint64_t clients) {
  if (connection <= kSharedConnections) return fmt::format("10.0.0.{}", 1 + connection % clients);
  return fmt::format("10.0.1.{}", connection % 256);
}

uint64_t FrontEnd::NumberOf(const ClientCall& call) {
  return call.connection != 0 ? call.connection : 1 + call.request % kSharedConnections;
}

std::shared_ptr<server::ClientConnection> FrontEnd::ConnectionOf(const ClientCall& call) {
  const uint64_t number = NumberOf(call);
  auto& client = connections_[number].client;
  if (client == nullptr)
    client =
        std::make_shared<server::ClientConnection>(number, HostOf(number, clients_) + ":1", "");
  return client;
}

server::RequestContext FrontEnd::ContextOf(const ClientCall& call) {
  server::RequestContext context;
  context.client = ConnectionOf(call);
  context.is_grpc = true;
  context.session = call.session;
  context.credentials.address = HostOf(NumberOf(call), clients_) + ":1";
  const std::shared_ptr<const store::AuthState> rights = store_->auth();
  if (call.user == "root") {
    context.credentials.certificate_name = call.user;
  } else if (const store::User* const user = rights->FindUser(call.user);
             user != nullptr && rights->enabled()) {
    context.credentials.token = logins_->TokenFor(*rights, {call.user, user->credential});
  }
  return context;
}

// --- Calls with one response ----------------------------------------------------------------------

void FrontEnd::Call(ClientCall call) {
  const server::Method& method = *server::FindMethod(services_->methods, call.path);
  std::unique_ptr<UnaryCall>& made = calls_[call.request];
  made = std::make_unique<UnaryCall>(this, method, std::move(call));
  made->Begin();
}

void FrontEnd::Respond(const UnaryCall& call, Answer answer, EncodedMessage encoded) {
  const int64_t revision_at_end = std::exchange(answer.revision, 0);
  if (answer.status.ok()) {
    answer.response = MessageReader(std::move(encoded)).ReadRest().value();
    ReadFields(call.asked.path, &answer);
    answer.was_overtaken = revision_at_end > answer.revision;
    CheckOrder(call, answer.revision);
  }
  calls_.erase(answer.request);
  answers_.push_back(std::move(answer));
}

void FrontEnd::CheckOrder(const UnaryCall& call, int64_t revision) {
  constexpr size_t kWritesKept = 64;
  const std::string_view path = call.asked.path;
  // A session may repeat an old response.
  if (call.asked.session.present() || (path != kPutCall && path != kDeleteCall && path != kTxnCall))
    return;
  auto& writes = connections_[NumberOf(call.asked)].writes;
  for (const auto& [arrival, other] : writes) {
    if (arrival < call.arrival ? other > revision : other < revision)
      reordered_ = call.asked.request;
  }
  writes.emplace_back(call.arrival, revision);
  if (writes.size() > kWritesKept) writes.pop_front();
}

std::optional<uint64_t> FrontEnd::RequestOf(const server::ReplicaWrite& write) const {
  for (const auto& [request, call] : calls_) {
    if (write.client_left == &call->has_left) return request;
  }
  return std::nullopt;
}

void FrontEnd::Cancel(uint64_t request) {
  if (const auto call = calls_.find(request); call != calls_.end()) call->second->has_left = true;
}

void FrontEnd::CancelAll() {
  for (const auto& [request, call] : calls_) call->has_left = true;
}

void FrontEnd::DropCalls() {
  calls_.clear();
  streams_.clear();
}

// --- Streams --------------------------------------------------------------------------------------

std::shared_ptr<server::LocalStream> FrontEnd::StartStream(uint64_t number, std::string_view path,
                                                           server::LocalStream::OnAnswer on_answer,
                                                           server::LocalStream::OnEnd on_end) {
  return server::LocalStream::Start(&services_->local_events,
                                    *server::FindMethod(services_->methods, path),
                                    ContextOf({number}), std::move(on_answer), std::move(on_end));
}

void FrontEnd::RenewLease(uint64_t request, int64_t id) {
  const auto stream = std::make_shared<std::weak_ptr<server::LocalStream>>();
  const auto on_answer = [this, request, stream](EncodedMessage message) {
    const auto renewed = Decode<etcdserverpb::LeaseKeepAliveResponse>(
        MessageReader(std::move(message)).ReadRest().value());
    answers_.push_back({.request = request, .lease_ttl_s = renewed.ttl()});
    stream->lock()->Next();
  };
  const auto started = StartStream(request, "/etcdserverpb.Lease/LeaseKeepAlive", on_answer,
                                   [this, request](const Status& end) {
                                     if (!end.ok())
                                       answers_.push_back({.request = request, .status = end});
                                   });
  *stream = started;
  etcdserverpb::LeaseKeepAliveRequest renewal;
  renewal.set_id(id);
  started->Send(renewal);
  started->EndRequests();
}

void FrontEnd::Watch(uint64_t stream, const etcdserverpb::WatchRequest& request, bool is_first) {
  const auto on_answer = [this, stream](EncodedMessage message) {
    const StatusOr<std::string> bytes = MessageReader(std::move(message)).ReadRest();
    RAFTKV_CHECK(bytes.ok() || store_->compact_revision() > 0, "events differ from their measure");
    if (!bytes.ok()) return CloseWatches(stream);
    watch_output_.push_back({stream, Decode<etcdserverpb::WatchResponse>(*bytes)});
  };
  const auto on_end = [this, stream](const Status& end) {
    watch_output_.push_back({stream, end});
    Post([this, stream] { streams_.erase(stream); });
  };
  if (is_first)
    streams_[stream] = StartStream(stream, "/etcdserverpb.Watch/Watch", on_answer, on_end);
  if (const auto open = streams_.find(stream); open != streams_.end()) open->second->Send(request);
}

void FrontEnd::OnWritten(uint64_t stream) {
  if (const auto open = streams_.find(stream); open != streams_.end()) open->second->Next();
}

void FrontEnd::CloseWatches(uint64_t stream) {
  if (const auto open = streams_.find(stream); open != streams_.end()) open->second->Cancel();
}

// --- Output and time ------------------------------------------------------------------------------

// The services end their streams in the order of their addresses, which a seed does not fix.
std::vector<Answer> FrontEnd::TakeAnswers() {
  std::ranges::stable_sort(answers_, {}, &Answer::request);
  return std::exchange(answers_, {});
}

std::vector<WatchOutput> FrontEnd::TakeWatchOutput() {
  std::ranges::stable_sort(watch_output_, {}, &WatchOutput::stream);
  return std::exchange(watch_output_, {});
}

TaskLoop::Timer FrontEnd::SetTimer(Clock::time_point when, Task task) {
  return timers_.emplace(Timer(when, ++timers_set_), std::move(task)).first->first;
}

TaskLoop::Clock::time_point FrontEnd::next_timer() const {
  return timers_.empty() ? Clock::time_point::max() : timers_.begin()->first.first;
}

void FrontEnd::RunTimers() {
  while (next_timer() <= Now()) timers_.extract(timers_.begin()).mapped()();
}

}  // namespace raftkv::sim
