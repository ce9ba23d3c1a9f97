#include "server/admission/admission.h"

#include "common/errors/wire_texts.h"
#include "common/etcd_errors.h"
#include "common/machine/thresholds.h"

namespace raftkv::server {
namespace {

Status NoRoomFor(const std::string& what_and_advice) {
  return {Code::kResourceExhausted,
          std::string(TextOfReason(Reason::kNoMemory)) + " " + what_and_advice +
              ", or give it more memory",
          Reason::kNoMemory};
}

std::shared_ptr<void> CountUntilDropped(const std::shared_ptr<std::atomic<uint64_t>>& count,
                                        size_t bytes) {
  *count += bytes;
  return {count.get(), [count, bytes](void*) { *count -= bytes; }};
}

}  // namespace

rpc::ConnectionOwner Admission::ClientOf(const Credentials& credentials) const {
  return {.host = std::string(WithoutPort(credentials.address)),
          .certificate = credentials.certificate_name,
          .user = credentials.empty() ? "" : find_user_(credentials)};
}

std::vector<raftkvpb::ClientLimit> Admission::LimitsOf(const rpc::ConnectionOwner& client) {
  const MutexLock lock(&rates_mutex_);
  return CurrentRates().LimitsOf(client);
}

void Admission::ChargeVainDeletion(const rpc::ConnectionOwner& client, uint64_t bytes, Time now) {
  const MutexLock lock(&rates_mutex_);
  CurrentRates().ChargeVainDeletion(client, bytes, now);
}

ClientRates& Admission::CurrentRates() {
  const uint64_t stamp = store_->rules_stamp();
  if (std::exchange(rates_stamp_, stamp) == stamp) return rates_;
  const std::shared_ptr<const store::Rules> rules = store_->rules();
  rates_.SetLimits(rules->client_limits);
  stamp_without_limits_ = rules->client_limits.empty() ? stamp : 0;
  return rates_;
}

Status Admission::Admit(const Growth& growth, Holder holder) {
  if (growth.has_data && store_->raised_alarms().no_space) {
    refusals().Note(Limit::kSpace, /*holder=*/0);
    return ErrNoSpace();
  }
  const auto fits = [&](MemoryBudget::Use use, uint64_t bytes) {
    if (bytes == 0 || memory_->TryTake(use, bytes)) return true;
    refusals().Note(MemoryBudget::LimitOf(use), /*holder=*/0);  // what is stored has no owner
    return false;
  };
  if (!fits(MemoryBudget::kLongKeys, growth.key_weight)) {
    return NoRoomFor(
        "versions of keys of 8 KiB or more; delete those that you don't need, compact and then "
        "defragment");
  }
  if (growth.leases > 0 && !leases_.Take(holder.client, growth.leases * kLeaseMemoryBytes))
    return NoRoomFor("leases; revoke some, let keys share a lease");
  if (!fits(MemoryBudget::kUsers, growth.rights_bytes))
    return NoRoomFor("users, roles or permissions; delete some");
  return Status::Ok();
}

std::shared_ptr<void> Admission::HoldForQuota(size_t request_bytes) {
  constexpr size_t kCallBytes = 4096;
  if (*held_bytes_ >= memory_->ForBuffer(64 << 20)) return nullptr;
  return CountUntilDropped(held_bytes_, request_bytes + kCallBytes);
}

void Admission::NoteIfTooManySessions(const Status& result) const {
  if (result.reason() == Reason::kTooManySessions) refusals().Note(Limit::kSessions, /*holder=*/0);
}

void Admission::NoteIfNoSpace(const Status& result) const {
  if (result.code() == Code::kResourceExhausted) refusals().Note(Limit::kSpace, /*holder=*/0);
}

Status Admission::AdmitUnreadRequests(size_t bytes, Holder holder) const {
  constexpr size_t kUnreadBytesMax = 4 << 20;
  if (bytes <= kUnreadBytesMax) return Status::Ok();
  refusals().Note(Limit::kBufferMemory, holder.client);
  return {Code::kResourceExhausted,
          "raftkv: too many requests wait on this WebSocket; read its answers"};
}

Status Admission::AdmitValueForJson(size_t bytes, Holder holder) {
  constexpr size_t kMargin = 24;  // for the JSON of this value, and of those that wait before it
  if (bytes <= MemoryBudget::kSmallBytes || memory_->HeadroomBytes() >= kMargin * bytes)
    return Status::Ok();
  return refusals().Refuse(Limit::kBufferMemory, memory_->Culprit(holder.client));
}

bool Admission::MustSpill(size_t response_bytes) const {
  return response_bytes > Threshold(MemoryBudget::kSmallBytes, 64) &&
         4 * response_bytes + memory_->used(MemoryBudget::kConnections) >
             Threshold(memory_->pool_bytes() / 4, 0);
}

std::shared_ptr<void> Admission::Keep(size_t response_bytes, Holder holder) {
  std::shared_ptr<void> permit = CountUntilDropped(kept_bytes_, response_bytes);
  const uint64_t kept = *kept_bytes_ - response_bytes;
  const uint64_t waiting = std::max(kept, memory_->used(MemoryBudget::kConnections));
  if (response_bytes <= store::kWriteAnswerBytesMax / 16 ||
      response_bytes + waiting <= memory_->pool_bytes() ||
      response_bytes <= memory_->SpareBytes()) {
    return permit;
  }
  refusals().Note(Limit::kResponseMemory, holder.client);
  return nullptr;
}

}  // namespace raftkv::server
