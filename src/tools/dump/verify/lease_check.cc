#include "tools/dump/verify/lease_check.h"

#include <algorithm>
#include <iterator>

#include "store/records/lease.h"
#include "store/records/mvcc.h"
#include "tools/ctl/printer.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kLeases[] = "leases";

}  // namespace

// A key's newest version comes first. What can't be decoded is reported by who checks versions.
void LeaseCheck::AddData(std::string_view key, std::string_view record) {
  const bool may_have_leases = applied_.leases_granted > 0 || awaits_leases_;
  if (!may_have_leases || store::DataPrefixOf(key) == last_prefix_) return;
  std::string user_key;
  store::Revision revision;
  store::DataRecord data;
  if (!store::DecodeDataKey(key, &user_key, &revision).ok()) return;
  last_prefix_ = store::DataPrefixOf(key);
  if (!store::DecodeDataRecord(key, record, &data).ok()) return Incomplete();
  if (data.lease == 0) return;
  const std::string attachment = store::LeaseAttachmentKey(data.lease, user_key);
  if (!second_pass_) {
    comparison_.AddLeft(attachment, "");
  } else if (comparison_.IsSuspect(attachment)) {
    suspects_[attachment].first = true;
  }
}

void LeaseCheck::AddAttachment(std::string_view key, std::string_view record) {
  int64_t lease = 0;
  std::string_view user_key;
  Status status = store::DecodeLeaseAttachmentKey(key, &lease, &user_key);
  if (status.ok()) status = store::DecodeEmptyRecord(key, record);
  if (second_pass_) {
    if (comparison_.IsSuspect(key)) suspects_[std::string(key)].second = true;
    return;
  }
  if (!status.ok()) Problem(key, status.message(), "the end of the lease aborts the node");
  comparison_.AddRight(key, "");
  ++keys_;
  if (attached_.empty() || attached_.back() != lease) attached_.push_back(lease);
}

void LeaseCheck::AddLease(std::string_view key, std::string_view record) {
  int64_t id = 0;
  if (store::DecodeLeaseKey(key, &id).ok()) leases_.push_back(id);
  const StatusOr<store::Lease> lease = store::DecodeLeaseRecord(key, record);
  if (!lease.ok()) {
    Problem(key, lease.status().message(), "the next use of the lease aborts the node");
  } else if (id == 0 || lease->ttl_s == 0 || lease->granted > applied_.position.index) {
    Problem(key,
            ctl::LeaseIdText(id) + " has a TTL of " + std::to_string(lease->ttl_s) +
                " s and was granted at index " + std::to_string(lease->granted.value()) +
                ", while the state is of index " + std::to_string(applied_.position.index.value()),
            "no command writes that: replicas of this state differ");
  }
}

void LeaseCheck::EndPass() {
  if (complete_ && leases_.size() != applied_.leases) {
    Problem({},
            "there are " + std::to_string(leases_.size()) +
                " leases, but the applied record counts " + std::to_string(applied_.leases),
            "leases are lost or left over: replicas of this state differ");
  }
  std::vector<int64_t> missing;
  std::set_difference(attached_.begin(), attached_.end(), leases_.begin(), leases_.end(),
                      std::back_inserter(missing));
  for (const int64_t id : missing) {
    if (!complete_ || awaits_leases_) break;
    Problem(store::LeaseKey(id),
            "keys are attached to lease " + ctl::LeaseIdText(id) + ", which does not exist",
            "they stay until somebody deletes them");
  }
  second_pass_ = !comparison_.Equal();
  comparison_.Narrow(kSuspectBucketsMax);
  last_prefix_.clear();
}

void LeaseCheck::EndSecondPass() {
  for (const auto& [attachment, sides] : suspects_) {
    const auto [has_lease, listed] = sides;
    int64_t lease = 0;
    std::string_view user_key;
    if (has_lease == listed ||
        !store::DecodeLeaseAttachmentKey(attachment, &lease, &user_key).ok()) {
      continue;
    }
    if (has_lease) {
      Problem(user_key,
              "the key has lease " + ctl::LeaseIdText(lease) + ", but is not listed under it",
              "it outlives its lease");
    } else {
      Problem(
          user_key,
          "the key is listed under lease " + ctl::LeaseIdText(lease) + ", which it does not have",
          "the end of the lease aborts the node");
    }
  }
}

void LeaseCheck::Problem(std::string_view key, std::string what, std::string means) {
  findings_->Damage(kLeases, {.family = family_, .key = std::string(key)}, std::move(what),
                    std::move(means));
}

}  // namespace raftkv::tools::dump
