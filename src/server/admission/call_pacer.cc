#include "server/admission/call_pacer.h"

#include <algorithm>

#include "common/shares/holder.h"

namespace raftkv::server {

CallPacer::~CallPacer() {
  Cancel();
  if (prepaid_bytes_.value_or(0) > 0) Charge(0);
}

Status CallPacer::Admit(uint64_t request_bytes, bool is_stream, Pace pace,
                        std::optional<std::chrono::nanoseconds> timeout) {
  constexpr uint64_t kWaitingBytesMax = 32 << 20;
  const auto now = loop_->Now();
  is_deletion_ = pace == Pace::kDeletion;
  const ClientRates::Arrival call{
      .request_bytes = request_bytes,
      .is_stream = is_stream,
      .is_deletion = is_deletion_,
      .patience = timeout.value_or(std::chrono::nanoseconds::max()),
      .waiting_bytes_max = admission_->memory_->ForBuffer(kWaitingBytesMax)};
  const MutexLock lock(&admission_->rates_mutex_);
  const StatusOr<ClientRates::Turn> turn = admission_->CurrentRates().Admit(client_, call, now);
  if (!turn.ok()) {
    admission_->refusals().Note(Limit::kRate,
                                ClientKey(client_.user, client_.certificate, client_.host));
    return turn.status();
  }
  if (turn->wait.count() > 0) ++admission_->delayed_calls_;
  if (!is_stream) prepaid_bytes_ = turn->prepaid_bytes;
  until_ = now + turn->wait;
  limits_version_ = admission_->rates_.VersionOf(client_);
  return Status::Ok();
}

void CallPacer::AdmitWithinStream(uint64_t request_bytes) {
  if (!admission_->limits_rates()) return;
  const auto now = loop_->Now();
  const MutexLock lock(&admission_->rates_mutex_);
  ClientRates& rates = admission_->CurrentRates();
  until_ = now + rates.AdmitWithinStream(client_, request_bytes, now);
  if (until_ > now) ++admission_->delayed_calls_;
  limits_version_ = rates.VersionOf(client_);
}

void CallPacer::Charge(uint64_t bytes) {
  if (is_deletion_ || !admission_->limits_rates()) return;
  const auto now = loop_->Now();
  const MutexLock lock(&admission_->rates_mutex_);
  ClientRates& rates = admission_->CurrentRates();
  if (prepaid_bytes_) rates.Settle(client_, *prepaid_bytes_, bytes);
  prepaid_bytes_.reset();
  until_ = now + rates.Charge(client_, bytes, now);
  limits_version_ = rates.VersionOf(client_);
}

bool CallPacer::Defer(std::function<void()> then) {
  if (until_ <= loop_->Now()) return false;
  then_ = std::move(then);
  SetTimer();
  return true;
}

bool CallPacer::Cancel() {
  loop_->CancelTimer(timer_);
  return std::exchange(then_, nullptr) != nullptr;
}

// A stream's wait can be hours, and must end when the operator lifts the limit.
void CallPacer::SetTimer() {
  timer_ = loop_->SetTimer(std::min(until_, loop_->Now() + std::chrono::seconds(1)),
                           [this] { OnTimer(); });
}

void CallPacer::OnTimer() {
  {
    const MutexLock lock(&admission_->rates_mutex_);
    if (admission_->CurrentRates().VersionOf(client_) != limits_version_) until_ = {};
  }
  if (loop_->Now() < until_) return SetTimer();
  std::exchange(then_, nullptr)();
}

}  // namespace raftkv::server
