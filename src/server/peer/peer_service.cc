#include "server/peer/peer_service.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "common/log.h"
#include "server/net/peer_metadata.h"
#include "server/net/queue_stream.h"
#include "server/net/rpc_status.h"
#include "server/net/server_arguments.h"
#include "server/peer/link_pulse.h"
#include "server/snapshot/snapshot_receiver.h"

namespace raftkv::server {
namespace {

// One message may hold all that a leader sends at once.
constexpr size_t kBatchBytesMax = 1 << 30;
// Twice what Raft sends ahead, so that only TCP limits a long link. It costs no memory, because
// these streams are never held.
constexpr int32_t kRaftStreamWindow = 32 << 20;

// Refuses one call of a method that the peer port does not have. It owns itself, as UnaryCall does.
class StrayCall final
    : public ServerStream<grpc::ByteBuffer, grpc::ByteBuffer, grpc::GenericServerContext> {
 public:
  static void Expect(grpc::AsyncGenericService* service, GrpcLoop* loop) {
    (new StrayCall(service, loop))->Accept([=](auto* call, auto* stream, void* tag) {
      service->RequestCall(call, stream, loop->queue(), loop->queue(), tag);
    });
  }

 private:
  StrayCall(grpc::AsyncGenericService* service, GrpcLoop* loop)
      : ServerStream(loop->open()), service_(service), loop_(loop) {}

  void OnCalled() override {
    Expect(service_, loop_);
    Finish(Refusal(context().method()));
  }
  void OnDone() override { delete this; }

  // Newer members rely on UNIMPLEMENTED, but clients would take it for the sign of an old server.
  static grpc::Status Refusal(const std::string& method) {
    for (const char* package : {"/etcdserverpb.", "/raftkvpb.", "/v3lockpb.", "/v3electionpb."}) {
      if (!method.starts_with(package)) continue;
      return {grpc::StatusCode::FAILED_PRECONDITION,
              "raftkv: this is the peer port, which only members use; connect to the port in "
              "--listen-client-urls, usually 2379"};
    }
    return {grpc::StatusCode::UNIMPLEMENTED, "the peer port has no such call"};
  }

  grpc::AsyncGenericService* const service_;
  GrpcLoop* const loop_;
};

}  // namespace

// Reads a stream with gRPC's library. SetMembers may end it from another thread at any time: whoever
// sets finished_ is the one to call Finish.
class PeerService::Reader final : public ServerStream<peer::v1::FrameBatch, peer::v1::Accepted>,
                                  public OpenStream,
                                  public std::enable_shared_from_this<Reader> {
 public:
  explicit Reader(PeerService* service) : ServerStream(service->loop_.open()), service_(service) {}

  // Keeps itself until OnDone.
  void Keep() { self_ = shared_from_this(); }

  void End(const grpc::Status& status) override {
    {
      std::lock_guard lock(mutex_);
      if (std::exchange(finished_, true)) return;
    }
    Finish(status);
  }

 protected:
  void OnCalled() override {
    service_->AcceptStream();
    if (const grpc::Status status = service_->Admit(ReadPeerCaller(context()), self_);
        !status.ok()) {
      End(status);
      return;
    }
    std::lock_guard lock(mutex_);
    if (finished_) return;  // by SetMembers, since it was admitted
    StartWrite(&accepted_);
    StartRead(&batch_);
  }

  void OnReadDone(bool ok) override {
    if (!ok) {
      End(grpc::Status::OK);
      return;
    }
    {
      std::lock_guard lock(mutex_);
      if (finished_) return;  // what a removed member says is not heard
    }
    const size_t bytes = batch_.ByteSizeLong();
    service_->Deliver(*this, bytes, std::move(batch_));
    batch_.Clear();
    std::lock_guard lock(mutex_);
    if (!finished_) StartRead(&batch_);
  }

  void OnDone() override {
    const std::shared_ptr<Reader> self = std::move(self_);
    service_->Forget(this);
  }

 private:
  PeerService* const service_;
  std::shared_ptr<Reader> self_;
  const peer::v1::Accepted accepted_;
  peer::v1::FrameBatch batch_;
  std::mutex mutex_;
  bool finished_ = false;
};

// Reads a stream on the event loop's thread.
class PeerService::LoopReader final : public rpc::Stream,
                                      public OpenStream,
                                      public std::enable_shared_from_this<LoopReader> {
 public:
  LoopReader(PeerService* service, rpc::EventLoop* loop, std::shared_ptr<const rpc::Caller> caller)
      : service_(service), loop_(loop), caller_(std::move(caller)) {}

  // Keeps itself until OnClosed.
  rpc::Stream* Keep() {
    self_ = shared_from_this();
    return this;
  }

  void End(const grpc::Status& status) override {
    loop_->Post([self = shared_from_this(), status] { self->Finish(status); });
  }

 protected:
  void OnField(std::string_view name, std::string_view value) override {
    if (name == ":path" || name.starts_with("raftkv-")) metadata_.emplace_back(name, value);
  }
  void OnHeaders() override {
    const std::pair<std::string, std::string> path{":path", kRaftStreamPath};
    if (std::ranges::count(metadata_, path) == 0) {
      Finish({grpc::StatusCode::UNIMPLEMENTED, "this connection is for Raft's stream only"});
      return;
    }
    const grpc::Status status = service_->Admit(ReadPeerCaller(metadata_, *caller_), self_);
    if (status.ok()) {
      Send({peer::v1::Accepted().SerializeAsString(), {}});
    } else {
      Finish(status);
    }
  }
  void OnBytes() override {
    const LinkPulse::Time now = std::chrono::steady_clock::now();
    if (now < next_receipt_) return;
    next_receipt_ = now + LinkPulse::kReceiptPause;
    Send({peer::v1::Accepted().SerializeAsString(), {}});
  }
  void OnMessage(std::string message) override {
    peer::v1::FrameBatch batch;
    if (batch.ParseFromString(message)) {
      service_->Deliver(*this, message.size(), std::move(batch));
    } else {
      Finish({grpc::StatusCode::INTERNAL, "not a FrameBatch"});
    }
  }
  void OnMessagesEnd() override { Finish(grpc::Status::OK); }
  void OnClosed() override {
    const std::shared_ptr<LoopReader> self = std::move(self_);
    service_->Forget(this);
  }

 private:
  void Finish(const grpc::Status& status) {
    rpc::Stream::Finish(status.error_code(), status.error_message());
  }

  PeerService* const service_;
  rpc::EventLoop* const loop_;
  const std::shared_ptr<const rpc::Caller> caller_;
  std::shared_ptr<LoopReader> self_;
  rpc::Fields metadata_;
  LinkPulse::Time next_receipt_;
};

PeerService::PeerService(const PeerCluster& cluster, NodeId self, PeerHandlers handlers)
    : handlers_(std::move(handlers)),
      check_(cluster, self, handlers_.peer_urls, handlers_.caller_rules) {}

PeerService::~PeerService() {
  Shutdown();
  loop_.Stop();
}

Status PeerService::Listen(const std::vector<Url>& urls, rpc::EventLoop* event_loop,
                           ConnectionLimit* connections, const AcceptorTls& tls) {
  RAFTKV_ASSIGN_OR_RETURN(acceptor_, ConnectionAcceptor::Listen(urls, connections, tls));
  grpc::ServerBuilder builder;
  SetServerArguments(&builder);
  builder.SetMaxReceiveMessageSize(-1);
  acceptor_->AddTo(&builder);
  builder.RegisterService(&service_);
  builder.RegisterAsyncGenericService(&other_calls_);
  loop_.AddTo(&builder);
  server_ = builder.BuildAndStart();
  if (server_ == nullptr) return {Code::kInternal, "can't start the peer server"};
  if (event_loop != nullptr) {
    raft_streams_ = std::make_unique<rpc::Server>(
        event_loop,
        rpc::Server::Options{.message_bytes_max = kBatchBytesMax,
                             .is_urgent = true,
                             .stream_window = kRaftStreamWindow},
        [this, event_loop](const std::shared_ptr<const rpc::Caller>& caller) {
          return std::make_shared<LoopReader>(this, event_loop, caller)->Keep();
        });
    acceptor_->SetRaftStreams(
        [this](rpc::Accepted accepted) { raft_streams_->Take(std::move(accepted)); });
  }
  acceptor_->Start();
  return Status::Ok();
}

template <typename Call>
void PeerService::Accept(auto request, void (PeerService::*serve)(Call*)) {
  Call::Start(
      loop_.open(),
      [this, request](auto* context, auto* message, auto* writer, void* tag) {
        (service_.*request)(context, message, writer, loop_.queue(), loop_.queue(), tag);
      },
      std::bind_front(serve, this));
}

void PeerService::Start() {
  using Service = peer::v1::Peer::AsyncService;
  loop_.Start();
  AcceptStream();
  AcceptSnapshot();
  Accept(&Service::RequestMembers, &PeerService::ServeMembers);
  Accept(&Service::RequestFirstStart, &PeerService::ServeFirstStart);
  Accept(&Service::RequestHeal, &PeerService::ServeHeal);
  Accept(&Service::RequestStanding, &PeerService::ServeStanding);
  Accept(&Service::RequestHashKv, &PeerService::ServeHashKv);
  Accept(&Service::RequestTokenUses, &PeerService::ServeTokenUses);
  Accept(&Service::RequestRelay, &PeerService::ServeRelay);
  StrayCall::Expect(&other_calls_, &loop_);
}

void PeerService::Shutdown() {
  if (server_ == nullptr) return;
  acceptor_->Stop();
  const auto now = std::chrono::system_clock::now();
  if (raft_streams_ != nullptr) raft_streams_->Shutdown(now);
  server_->Shutdown(now);
}

void PeerService::SetMembers(const Membership& committed) {
  std::vector<std::shared_ptr<OpenStream>> refused;
  if (handlers_.snapshots != nullptr) handlers_.snapshots->SetRemoved(committed.removed);
  check_.SetRemoved(committed.removed);
  {
    std::lock_guard lock(mutex_);
    for (const auto& stream : streams_) {
      if (committed.removed.contains(stream->from)) refused.push_back(stream);
    }
  }
  for (const auto& stream : refused) {
    LogInfo("ended the stream of a member that was removed from={:x}", stream->from.value());
    stream->End(RemovedRefusal(stream->from));
  }
}

void PeerService::RefuseOldMembers() {
  std::unique_lock lock(mutex_);
  const std::set<std::shared_ptr<OpenStream>> streams = streams_;
  lock.unlock();
  for (const auto& stream : streams) {
    if (stream->tells_level) continue;
    if (const grpc::Status age = check_.CheckAge(stream->from); !age.ok()) stream->End(age);
  }
}

grpc::Status PeerService::Admit(const PeerCaller& caller,
                                const std::shared_ptr<OpenStream>& stream) {
  if (grpc::Status fault = handlers_.has_no_ids ? grpc::Status::OK : check_.Check(caller);
      !fault.ok())
    return fault;
  if (!handlers_.on_batch) {
    return {grpc::StatusCode::UNAVAILABLE, "this member has not started yet"};
  }
  if (handlers_.on_contact && !caller.from_url.empty()) {
    handlers_.on_contact(caller.from, caller.from_url);
  }
  stream->from = caller.from;
  stream->tells_level = caller.tells_level;
  std::lock_guard lock(mutex_);
  // It may have been removed since it was checked, and SetMembers looks only once.
  if (check_.IsRemoved(caller.from)) return RemovedRefusal(caller.from);
  stream->number = ++streams_admitted_;
  streams_.insert(stream);
  return grpc::Status::OK;
}

// What a member had sent on a stream that it gave up can still arrive. Writes are dropped then, because
// they would overwrite those that it has forwarded since. They time out, like any that are lost.
void PeerService::Deliver(const OpenStream& stream, size_t bytes, peer::v1::FrameBatch&& batch) {
  handlers_.on_bytes(stream.from, bytes);
  auto& frames = *batch.mutable_frames();
  const auto is_forward = [](const peer::v1::Frame& frame) { return frame.has_forward(); };
  if (std::any_of(frames.begin(), frames.end(), is_forward)) {
    std::lock_guard lock(mutex_);
    uint64_t& newest = forwarding_streams_[stream.from];
    newest = std::max(newest, stream.number);
    if (stream.number < newest)
      frames.erase(std::remove_if(frames.begin(), frames.end(), is_forward), frames.end());
  }
  handlers_.on_batch(stream.from, std::move(batch));
}

void PeerService::Forget(const OpenStream* stream) {
  if (handlers_.on_stream_end && !stream->from.none()) handlers_.on_stream_end(stream->from);
  std::lock_guard lock(mutex_);
  std::erase_if(streams_, [stream](const auto& open) { return open.get() == stream; });
}

// --- Calls --------------------------------------------------------------------------------------

void PeerService::AcceptStream() {
  auto reader = std::make_shared<Reader>(this);
  reader->Keep();
  reader->Accept([this](auto* context, auto* stream, void* tag) {
    service_.RequestStream(context, stream, loop_.queue(), loop_.queue(), tag);
  });
}

void PeerService::AcceptSnapshot() {
  SnapshotReceiver::Admit admit = [this](const grpc::ServerContextBase& context, NodeId* from) {
    AcceptSnapshot();
    const PeerCaller caller = ReadPeerCaller(context);
    *from = caller.from;
    return check_.Check(caller);
  };
  SnapshotReceiver::Expect(handlers_.snapshots, loop_.open(), std::move(admit),
                           [this](auto* context, auto* stream, void* tag) {
                             service_.RequestSnapshot(context, stream, loop_.queue(), loop_.queue(),
                                                      tag);
                           });
}

void PeerService::ServeMembers(
    UnaryCall<peer::v1::MembersRequest, peer::v1::MembersResponse>* call) {
  grpc::Status status = check_.CheckNewcomer(ReadPeerCaller(call->context()));
  if (status.ok() && !handlers_.members) {
    status = {grpc::StatusCode::UNIMPLEMENTED, "this node does not list members"};
  }
  if (!status.ok()) {
    call->FinishAs(status, {});
    return;
  }
  handlers_.members([call](const StatusOr<peer::v1::MembersResponse>& cluster) {
    call->FinishAs(ToGrpc(cluster.status()), cluster.ok() ? *cluster : peer::v1::MembersResponse());
  });
}

void PeerService::ServeHeal(UnaryCall<peer::v1::HealRequest, peer::v1::HealResponse>* call) {
  const auto& urls = call->request().peer_urls();
  grpc::Status fault =
      check_.CheckNewcomer(ReadPeerCaller(call->context()), {urls.begin(), urls.end()});
  if (fault.ok() && !handlers_.heal) {
    fault = {grpc::StatusCode::UNAVAILABLE, "this member has not started yet"};
  }
  if (!fault.ok()) {
    call->FinishAs(fault, {});
    return;
  }
  handlers_.heal(call->request(),
                 [call](const Status& status) { call->FinishAs(ToGrpc(status), {}); });
}

void PeerService::ServeStanding(
    UnaryCall<peer::v1::StandingRequest, peer::v1::StandingResponse>* call) {
  grpc::Status fault = check_.CheckNewcomer(ReadPeerCaller(call->context()));
  // A node asks this before it joins, and every version since 0.5.0 sets that field.
  if (fault.ok() && !call->request().accepts_no_data()) {
    fault = TooOldRefusal("the caller runs 0.4.0 or older");
  }
  if (fault.ok() && !handlers_.standing) {
    fault = {grpc::StatusCode::UNAVAILABLE, "this member has not started yet"};
  }
  peer::v1::StandingResponse response;
  if (fault.ok()) response = handlers_.standing(call->request());
  call->FinishAs(fault, response);
}

void PeerService::ServeFirstStart(
    UnaryCall<peer::v1::FirstStartRequest, peer::v1::FirstStartResponse>* call) {
  if (handlers_.has_no_ids)
    return call->FinishAs({grpc::StatusCode::UNAVAILABLE, "this member has not started yet"}, {});
  const PeerCaller caller = ReadPeerCaller(call->context());
  grpc::Status fault = check_.Check(caller);
  if (fault.ok() && !handlers_.first_start) {
    fault = {grpc::StatusCode::UNIMPLEMENTED, "this node does not answer first starts"};
  }
  wal::FirstStartAnswer answer;
  if (fault.ok()) {
    answer = handlers_.first_start(caller.from);
  } else if (handlers_.first_start && check_.CheckSender(caller).ok()) {
    // The member that is meant may have been replaced by this one. Then the cluster has
    // started long ago, which nobody else may be left to tell. Any other answer must come
    // from the member itself.
    answer = handlers_.first_start(caller.from);
    if (answer.started && answer.asker_directory == 0) fault = grpc::Status::OK;
  }
  peer::v1::FirstStartResponse response;
  if (fault.ok() && answer.restore) {
    response.set_restoring_directory(answer.directory);
    response.set_restored_history(answer.restore->history);
    response.set_restore_note(answer.restore->note);
  } else if (fault.ok()) {
    response.set_directory(answer.directory);
    response.set_started(answer.started);
    response.set_asker_directory(answer.asker_directory);
    response.set_etcd_origin(handlers_.etcd_origin);
  }
  call->FinishAs(fault, response);
}

void PeerService::ServeTokenUses(
    UnaryCall<peer::v1::TokenUsesRequest, peer::v1::TokenUsesResponse>* call) {
  grpc::Status fault = check_.Check(ReadPeerCaller(call->context()));
  if (fault.ok() && !handlers_.token_uses) {
    fault = {grpc::StatusCode::UNIMPLEMENTED, "this node does not track tokens"};
  }
  peer::v1::TokenUsesResponse response;
  if (fault.ok()) response.set_uses(handlers_.token_uses());
  call->FinishAs(fault, response);
}

void PeerService::ServeRelay(UnaryCall<peer::v1::RelayRequest, peer::v1::RelayResponse>* call) {
  const PeerCaller caller = ReadPeerCaller(call->context());
  // UNIMPLEMENTED would send a caller of 0.5.0 to the client URL.
  const grpc::Status fault = handlers_.relay ? check_.Check(caller)
                                             : grpc::Status(grpc::StatusCode::FAILED_PRECONDITION,
                                                            "this member has not started yet");
  if (!fault.ok()) return call->FinishAs(fault, {});
  handlers_.relay(call->request(), AddressOf(caller),
                  [call](const auto& response) { call->FinishAs(grpc::Status::OK, response); });
}

void PeerService::ServeHashKv(UnaryCall<peer::v1::HashKvRequest, peer::v1::HashKvResponse>* call) {
  const PeerCaller caller = ReadPeerCaller(call->context());
  grpc::Status fault = check_.Check(caller);
  if (fault.ok() && !handlers_.hash_kv) {
    fault = {grpc::StatusCode::UNIMPLEMENTED, "this node does not hash its state"};
  }
  if (!fault.ok()) {
    call->FinishAs(fault, {});
    return;
  }
  handlers_.hash_kv(call->request().revision(), [call](Status status, const HashKvAnswer& answer) {
    if (status.code() == Code::kOutOfRange) status = Status::Ok();
    peer::v1::HashKvResponse response;
    response.set_hash(answer.hash);
    response.set_revision(answer.revision);
    response.set_compact_revision(answer.compact_revision);
    response.set_applied_index(answer.applied.value());
    response.set_current_revision(answer.current_revision);
    response.set_leases_hash(answer.leases_hash);
    response.set_leases_index(answer.leases_index.value());
    call->FinishAs(ToGrpc(status), response);
  });
}

}  // namespace raftkv::server
