// The part of LeaseApi that serves the streams of lease renewals (LeaseKeepAlive).
#include <deque>
#include <functional>
#include <string>
#include <utility>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/api/lease_api.h"

namespace raftkv::server {
namespace {

// More requests are not read before earlier ones are answered.
constexpr size_t kAnswersMax = 1000;

}  // namespace

// Answers the requests in the order in which they came. Thread-safe. LeaseApi keeps the object alive
// while the call lasts.
class LeaseApi::RenewalStream final : public StreamCall::Handler,
                                      public std::enable_shared_from_this<RenewalStream> {
 public:
  RenewalStream(LeaseApi* api, StreamCall* call) : api_(api), call_(call) { ++room_->streams; }
  ~RenewalStream() override {
    room_->waiting -= answers_.size();
    --room_->streams;
  }

  // Takes the next request, unless too many answers wait.
  void ReadNext() {
    std::lock_guard lock(mutex_);
    if (finished_) return;
    paused_ = !HasRoom();
    if (!paused_) call_->StartRead();
  }

  // Ends the call, unless it has ended.
  void End(const Status& status) {
    std::lock_guard lock(mutex_);
    FinishOnce(status);
  }

  const RequestContext& context() const { return context_; }

 private:
  struct Request {
    uint64_t number = 0;
    int64_t id = 0;
    int64_t revision = 0;  // from before the renewal, as in etcd
  };
  struct Answer {
    etcdserverpb::LeaseKeepAliveResponse response;
    Status status;  // an error ends the stream, after the earlier responses
    bool ready = false;
  };

  void OnRead(bool ok) override {
    Request renewal;
    {
      std::lock_guard lock(mutex_);
      if (finished_ || is_cancelled_) return;
      if (!ok) {
        read_all_ = true;
        return WriteNext();
      }
      etcdserverpb::LeaseKeepAliveRequest request;
      if (!call_->Parse(&request))
        return FinishOnce({Code::kInternal, "raftkv: the request is not a valid message"});
      const uint64_t number = first_ + answers_.size();
      Answer& answer = answers_.emplace_back();
      ++room_->waiting;
      api_->parts_.path->FillCurrentHeader(answer.response.mutable_header());
      renewal = {number, request.id(), answer.response.header().revision()};
    }
    ++counts_->calls;
    api_->Renew(spec_, context_, renewal.id,
                std::bind_front(&RenewalStream::OnRenewed, shared_from_this(), renewal));
    // The stream may be newer than the verdict, or the lease thread may have got stuck since.
    if (api_->parts_.path->health().misses_changes()) api_->EndUnservableStreams();
    ReadNext();
  }

  void OnRenewed(const Request& request, const StatusOr<LeaseStanding>& standing) {
    if (standing.ok()) api_->parts_.recorder->NoteLeaseUser(request.id, SenderOf(context_));
    std::lock_guard lock(mutex_);
    if (finished_) return;
    ++renewed_;
    if (is_cancelled_) return FinishIfAbandoned();
    // An error that another member may not have is passed on at once, so that no lease ends meanwhile.
    if (!standing.ok() && !IsRefusedByRights(standing.status()))
      return FinishOnce(standing.status());
    Answer& answer = answers_[request.number - first_];
    answer.response.mutable_header()->set_revision(request.revision);
    answer.response.set_id(request.id);
    if (standing.ok()) answer.response.set_ttl(standing->ttl_s);
    answer.status = standing.status();
    answer.ready = true;
    WriteNext();
  }

  void OnWritten() override {
    std::lock_guard lock(mutex_);
    writing_ = false;
    if (!finished_ && !is_cancelled_) WriteNext();
  }

  void OnCancelled() override {
    std::lock_guard lock(mutex_);
    is_cancelled_ = true;
    FinishIfAbandoned();
  }

  void OnDone() override {
    const std::shared_ptr<RenewalStream> self = shared_from_this();
    std::lock_guard lock(api_->mutex_);
    api_->streams_.erase(self);
  }

  // --- Call these only with mutex_ held. ---

  // Clients that don't read their responses can fill the room, so each stream has an equal share too.
  bool HasRoom() const {
    constexpr size_t kAnswersMin = 2;
    constexpr uint64_t kBytesPerRequest = 512;
    if (answers_.size() < kAnswersMin) return true;
    const uint64_t places = memory_->ForBuffer(UINT64_MAX) / kBytesPerRequest;
    return answers_.size() < kAnswersMax &&
           (room_->waiting < places || answers_.size() < places / 2 / room_->streams);
  }

  // Sends the next answer if it is ready, or ends the call after the last.
  void WriteNext() {
    if (writing_) return;
    if (answers_.empty() && read_all_) return FinishOnce(Status::Ok());
    if (answers_.empty() || !answers_.front().ready) return;
    if (!answers_.front().status.ok()) return FinishOnce(answers_.front().status);
    writing_ = true;
    call_->StartWrite(Encode(answers_.front().response));
    answers_.pop_front();
    ++first_;
    --room_->waiting;
    if (paused_ && HasRoom()) {
      paused_ = false;
      call_->StartRead();
    }
  }

  // A gRPC call stays open while its renewals are in progress, so that the memory budget still counts it.
  void FinishIfAbandoned() {
    if (renewed_ == first_ + answers_.size())
      FinishOnce({Code::kCancelled, "the client has gone away"});
  }

  void FinishOnce(const Status& status) {
    if (!std::exchange(finished_, true)) call_->Finish(status);
  }

  LeaseApi* const api_;
  StreamCall* const call_;
  // A renewal may outlast the call.
  const CallSpec& spec_ = *call_->spec;
  const RequestContext context_ = call_->context;
  const std::shared_ptr<Room> room_ = api_->room_;
  const MemoryBudget* const memory_ = api_->parts_.path->admission()->memory();
  const std::shared_ptr<ClientCounts> counts_ = api_->parts_.recorder->CountsOf(SenderOf(context_));

  std::mutex mutex_;
  std::deque<Answer> answers_;  // to requests that were read
  uint64_t first_ = 0;          // the number of the first entry in answers_
  uint64_t renewed_ = 0;        // how many requests have their result
  bool writing_ = false;
  bool paused_ = false;  // too many answers wait: nothing is read
  bool read_all_ = false;
  bool is_cancelled_ = false;
  bool finished_ = false;
};

void LeaseApi::KeepAlive(StreamCall* call) {
  Status status = CheckRenewalsWork();
  if (status.ok()) status = parts_.path->CheckLeader(call->context);
  if (status.ok()) status = parts_.path->CheckVoting();
  const auto stream = std::make_shared<RenewalStream>(this, call);
  call->Serve(stream.get());
  {
    std::lock_guard lock(mutex_);
    if (stopped_) status = ErrStopped();
    streams_.insert(stream);
  }
  stream->ReadNext();
  if (!status.ok()) stream->End(status);
}

void LeaseApi::Renew(const CallSpec& spec, const RequestContext& context, int64_t id,
                     LeaseLoop::Done done) {
  // Without a permission check, a renewal reads no keys, so it need not wait for the log's replay.
  if (parts_.gate->auth_is_off()) {
    parts_.leases->Renew(id, std::move(done));
    return;
  }
  const auto own = std::make_shared<RequestContext>(context);
  const auto refuse = [this, &spec, own, id, done](const Status& status) {
    parts_.gate->Audit(spec, *own, std::to_string(id), status);
    done(status);
  };
  const auto request = std::make_shared<const etcdserverpb::LeaseKeepAliveRequest>();
  parts_.gate->Admit(spec, own.get(), request, [=, this](const Status& admitted) {
    if (!admitted.ok()) {
      refuse(admitted);
      return;
    }
    const auto rights = parts_.gate->RightsOf(own.get());
    if (rights.ok() && *rights == nullptr) {
      parts_.leases->Renew(id, done);
      return;
    }
    // The keys of the lease may have to be read from disk.
    parts_.readers->Post([=, this] {
      StatusOr<bool> has_others =
          rights.ok() ? parts_.store->LeaseHasKeyOutside(id, (*rights)->writes) : rights.status();
      if (!has_others.ok() || *has_others) {
        refuse(has_others.ok() ? ErrPermissionDenied() : has_others.status());
      } else {
        parts_.leases->Renew(id, done);
      }
    });
  });
}

std::vector<std::shared_ptr<LeaseApi::RenewalStream>> LeaseApi::Streams() {
  std::lock_guard lock(mutex_);
  return {streams_.begin(), streams_.end()};
}

void LeaseApi::LookForLeader() {
  if (!leader_loss_.Tick(parts_.raft_loop->has_leader(), parts_.raft_loop->leader_changes()))
    return;
  for (const auto& stream : Streams()) {
    if (stream->context().requires_leader) stream->End(ErrNoLeader());
  }
}

// A renewal needs no disk, unless the user's rights to the lease's keys must be checked. The lease
// thread can hang too, if it was loading the leases as a new leader.
Status LeaseApi::CheckRenewalsWork() const {
  RAFTKV_RETURN_IF_ERROR(parts_.path->CheckNotWithheld());
  const Health health = parts_.path->health();
  if (!health.is_stuck()) return Status::Ok();
  const bool cannot_check_rights =
      health.cause == HealthCause::kReadsHang && !parts_.gate->auth_is_off();
  const bool is_unable = health.blames_link() || health.cause == HealthCause::kLoopHangs ||
                         cannot_check_rights || parts_.leases->IsBlocked();
  return is_unable ? ErrorFor(health) : Status::Ok();
}

void LeaseApi::EndUnservableStreams() {
  if (const Status status = CheckRenewalsWork(); !status.ok()) {
    for (const auto& stream : Streams()) stream->End(status);
  } else if (const Health health = parts_.path->health(); health.state == HealthState::kCutOff) {
    for (const auto& stream : Streams())
      stream->End(stream->context().requires_leader ? ErrNoLeader() : ErrorFor(health));
  }
}

void LeaseApi::StopStreams() {
  {
    std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  for (const auto& stream : Streams()) stream->End(ErrStopped());
}

}  // namespace raftkv::server
