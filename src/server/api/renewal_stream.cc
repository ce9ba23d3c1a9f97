#include "server/api/renewal_stream.h"

#include <utility>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"

namespace raftkv::server {
namespace {

// More requests are not read before earlier ones are answered.
constexpr size_t kAnswersMax = 1000;

}  // namespace

RenewalStream::RenewalStream(StreamCall* call, std::shared_ptr<Room> room, Hooks hooks)
    : call_(call),
      room_(std::move(room)),
      hooks_(std::move(hooks)),
      requires_leader_(call->context.requires_leader) {
  ++room_->streams;
}

RenewalStream::~RenewalStream() {
  room_->waiting -= answers_.size();
  --room_->streams;
}

void RenewalStream::Start() {
  self_ = shared_from_this();
  call_->Serve(this);
  std::lock_guard lock(mutex_);
  if (!finished_) call_->StartRead();
}

void RenewalStream::End(const Status& status) {
  std::lock_guard lock(mutex_);
  FinishOnce(status);
}

void RenewalStream::FinishOnce(const Status& status) {
  if (!std::exchange(finished_, true)) call_->Finish(status);
}

// Clients that don't read their responses can fill the room, so each stream has an equal share too.
bool RenewalStream::HasRoom() const {
  constexpr size_t kAnswersMin = 2;
  constexpr uint64_t kBytesPerRequest = 512;
  if (answers_.size() < kAnswersMin) return true;
  const uint64_t places = room_->memory->ForBuffer(UINT64_MAX) / kBytesPerRequest;
  return answers_.size() < kAnswersMax &&
         (room_->waiting < places || answers_.size() < places / 2 / room_->streams);
}

// A gRPC call stays open while its renewals are in progress, so that the memory budget still counts it.
void RenewalStream::FinishIfAbandoned() {
  if (renewed_ == first_ + answers_.size())
    FinishOnce({Code::kCancelled, "the client has gone away"});
}

void RenewalStream::OnRead(bool ok) {
  Request renewal;
  {
    std::lock_guard lock(mutex_);
    if (finished_ || is_cancelled_) return;
    if (!ok) {
      read_all_ = true;
      if (answers_.empty() && !writing_) FinishOnce(Status::Ok());
      return;
    }
    etcdserverpb::LeaseKeepAliveRequest request;
    if (!call_->Parse(&request)) {
      FinishOnce({Code::kInternal, "raftkv: the request is not a valid message"});
      return;
    }
    const uint64_t number = first_ + answers_.size();
    Answer& answer = answers_.emplace_back();
    ++room_->waiting;
    *answer.response.mutable_header() = hooks_.header();
    renewal = {number, request.id(), answer.response.header().revision()};
  }
  hooks_.renew(renewal.id,
               [self = shared_from_this(), renewal](const StatusOr<LeaseStanding>& standing) {
                 self->OnRenewed(renewal, standing);
               });
  std::lock_guard lock(mutex_);
  if (finished_) return;
  paused_ = !HasRoom();
  if (!paused_) call_->StartRead();
}

void RenewalStream::OnRenewed(const Request& request, const StatusOr<LeaseStanding>& standing) {
  std::lock_guard lock(mutex_);
  if (finished_) return;
  const uint64_t number = keeps_order_ ? request.number : renewed_;
  ++renewed_;
  if (is_cancelled_) return FinishIfAbandoned();
  // An error that another member may not have is passed on at once, so that no lease ends meanwhile.
  if (!standing.ok() && !IsRefusedByRights(standing.status())) return FinishOnce(standing.status());
  Answer& answer = answers_[number - first_];
  answer.response.mutable_header()->set_revision(request.revision);
  answer.response.set_id(request.id);
  if (standing.ok()) answer.response.set_ttl(standing->ttl_s);
  answer.status = standing.status();
  answer.ready = true;
  WriteNext();
}

void RenewalStream::OnWritten() {
  std::lock_guard lock(mutex_);
  writing_ = false;
  if (finished_ || is_cancelled_) return;
  WriteNext();
  if (!writing_ && answers_.empty() && read_all_) FinishOnce(Status::Ok());
}

void RenewalStream::WriteNext() {
  if (writing_ || answers_.empty() || !answers_.front().ready) return;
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

void RenewalStream::OnCancelled() {
  std::lock_guard lock(mutex_);
  is_cancelled_ = true;
  FinishIfAbandoned();
}

void RenewalStream::OnDone() {
  const std::shared_ptr<RenewalStream> self = std::move(self_);
  hooks_.gone(self);
}

}  // namespace raftkv::server
