#include "server/admission/admission.h"

#include "common/etcd_errors.h"
#include "common/machine/thresholds.h"

namespace raftkv::server {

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

Status Admission::AdmitData() {
  if (!store_->raised_alarms().no_space) return Status::Ok();
  refusals().Note(Limit::kSpace, /*holder=*/0);
  return ErrNoSpace();
}

Status Admission::AdmitPuts(uint64_t key_weight, Holder holder) {
  RAFTKV_RETURN_IF_ERROR(AdmitData());
  if (key_weight == 0 || memory_->TryTake(MemoryBudget::kLongKeys, key_weight, MemoryBudget::kCall))
    return Status::Ok();
  refusals().Note(Limit::kKeyMemory, holder.client);
  return {Code::kResourceExhausted,
          "raftkv: this member's memory limit has no room for more versions of keys of 8 KiB or "
          "more; delete those that you don't need, compact and then defragment, or give it more "
          "memory"};
}

Status Admission::AdmitLeases(uint64_t leases, Holder holder) {
  if (leases == 0 || leases_.Take(holder.client, leases * kLeaseMemoryBytes)) return Status::Ok();
  return {Code::kResourceExhausted,
          "raftkv: this member's memory limit has no room for more leases; revoke some, let keys "
          "share a lease, or give it more memory"};
}

Status Admission::AdmitRights(uint64_t bytes, Holder holder) {
  if (memory_->TryTake(MemoryBudget::kUsers, bytes, MemoryBudget::kCall)) return Status::Ok();
  refusals().Note(Limit::kUserMemory, holder.client);
  return {Code::kResourceExhausted,
          "raftkv: this member's memory limit has no room for more users, roles or permissions; "
          "delete some, or give it more memory"};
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
  const uint64_t kept = kept_bytes_->fetch_add(response_bytes);
  std::shared_ptr<void> permit(kept_bytes_.get(), [count = kept_bytes_, response_bytes](void*) {
    *count -= response_bytes;
  });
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
