#include "server/api/renewal_stream.h"

#include <utility>

namespace raftkv::server {
namespace {

// More requests are not read before earlier ones are answered.
constexpr size_t kAnswersMax = 1000;

}  // namespace

RenewalStream::RenewalStream(StreamCall* call, Hooks hooks)
    : call_(call), hooks_(std::move(hooks)), requires_leader_(call->context.requires_leader) {}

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

void RenewalStream::OnRead(bool ok) {
  uint64_t number = 0;
  int64_t id = 0;
  {
    std::lock_guard lock(mutex_);
    if (finished_) return;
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
    id = request.id();
    number = first_ + answers_.size();
    Answer& answer = answers_.emplace_back();
    *answer.response.mutable_header() = hooks_.header();
    answer.response.set_id(id);
  }
  hooks_.renew(id, [self = shared_from_this(), number](const StatusOr<LeaseStanding>& standing) {
    self->OnRenewed(number, standing);
  });
  std::lock_guard lock(mutex_);
  if (finished_) return;
  paused_ = answers_.size() >= kAnswersMax;
  if (!paused_) call_->StartRead();
}

void RenewalStream::OnRenewed(uint64_t number, const StatusOr<LeaseStanding>& standing) {
  std::lock_guard lock(mutex_);
  if (finished_) return;
  if (!standing.ok()) {
    FinishOnce(standing.status());
    return;
  }
  Answer& answer = answers_[number - first_];
  answer.response.set_ttl(standing->ttl_s);
  answer.ready = true;
  WriteNext();
}

void RenewalStream::OnWritten() {
  std::lock_guard lock(mutex_);
  writing_ = false;
  if (finished_) return;
  WriteNext();
  if (!writing_ && answers_.empty() && read_all_) FinishOnce(Status::Ok());
}

void RenewalStream::WriteNext() {
  if (writing_ || answers_.empty() || !answers_.front().ready) return;
  writing_ = true;
  call_->StartWrite(Encode(answers_.front().response));
  answers_.pop_front();
  ++first_;
  if (paused_ && answers_.size() < kAnswersMax) {
    paused_ = false;
    call_->StartRead();
  }
}

void RenewalStream::OnCancelled() { End({Code::kCancelled, "the client has gone away"}); }

void RenewalStream::OnDone() {
  const std::shared_ptr<RenewalStream> self = std::move(self_);
  hooks_.gone(self);
}

}  // namespace raftkv::server
