#include "server/activity/rate_limiter.h"

#include <algorithm>

#include "common/shares/holder.h"

namespace raftkv::server {

rpc::ConnectionOwner RateLimiter::ClientOf(const Credentials& credentials) const {
  return {.host = std::string(WithoutPort(credentials.address)),
          .certificate = credentials.certificate_name,
          .user = credentials.empty() ? "" : find_user_(credentials)};
}

std::vector<raftkvpb::ClientLimit> RateLimiter::LimitsOf(const rpc::ConnectionOwner& client) {
  const MutexLock lock(&mutex_);
  return CurrentRates().LimitsOf(client);
}

ClientRates& RateLimiter::CurrentRates() {
  const uint64_t stamp = store_->rules_stamp();
  if (std::exchange(stamp_, stamp) == stamp) return rates_;
  const std::shared_ptr<const store::Rules> rules = store_->rules();
  rates_.SetLimits(rules->client_limits);
  stamp_without_limits_ = rules->client_limits.empty() ? stamp : 0;
  return rates_;
}

CallPacer::~CallPacer() {
  Cancel();
  if (prepaid_bytes_.value_or(0) > 0) Charge(0);
}

Status CallPacer::Admit(uint64_t request_bytes, bool is_stream,
                        std::optional<std::chrono::nanoseconds> timeout) {
  constexpr uint64_t kWaitingBytesMax = 32 << 20;
  const auto now = rpc::EventLoop::Clock::now();
  const ClientRates::Arrival call{
      .request_bytes = request_bytes,
      .is_stream = is_stream,
      .patience = timeout.value_or(std::chrono::nanoseconds::max()),
      .waiting_bytes_max = limiter_->memory_->ForBuffer(kWaitingBytesMax)};
  const MutexLock lock(&limiter_->mutex_);
  const StatusOr<ClientRates::Turn> turn = limiter_->CurrentRates().Admit(client_, call, now);
  if (!turn.ok()) {
    ++limiter_->refused_calls_;
    return turn.status();
  }
  if (turn->wait.count() > 0) ++limiter_->delayed_calls_;
  if (!is_stream) prepaid_bytes_ = turn->prepaid_bytes;
  until_ = now + turn->wait;
  limits_version_ = limiter_->rates_.VersionOf(client_);
  return Status::Ok();
}

void CallPacer::AdmitWithinStream(uint64_t request_bytes) {
  if (!limiter_->is_active()) return;
  const auto now = rpc::EventLoop::Clock::now();
  const MutexLock lock(&limiter_->mutex_);
  ClientRates& rates = limiter_->CurrentRates();
  until_ = now + rates.AdmitWithinStream(client_, request_bytes, now);
  if (until_ > now) ++limiter_->delayed_calls_;
  limits_version_ = rates.VersionOf(client_);
}

void CallPacer::Charge(uint64_t bytes) {
  if (!limiter_->is_active()) return;
  const auto now = rpc::EventLoop::Clock::now();
  const MutexLock lock(&limiter_->mutex_);
  ClientRates& rates = limiter_->CurrentRates();
  if (prepaid_bytes_) rates.Settle(client_, *prepaid_bytes_, bytes);
  prepaid_bytes_.reset();
  until_ = now + rates.Charge(client_, bytes, now);
  limits_version_ = rates.VersionOf(client_);
}

bool CallPacer::Defer(std::function<void()> then) {
  if (until_ <= rpc::EventLoop::Clock::now()) return false;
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
  timer_ = loop_->SetTimer(std::min(until_, rpc::EventLoop::Clock::now() + std::chrono::seconds(1)),
                           [this] { OnTimer(); });
}

void CallPacer::OnTimer() {
  {
    const MutexLock lock(&limiter_->mutex_);
    if (limiter_->CurrentRates().VersionOf(client_) != limits_version_) until_ = {};
  }
  if (rpc::EventLoop::Clock::now() < until_) return SetTimer();
  std::exchange(then_, nullptr)();
}

}  // namespace raftkv::server
