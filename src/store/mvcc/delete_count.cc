#include "store/mvcc/delete_count.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>

#include "common/etcd_errors.h"

namespace raftkv::store {
namespace {

using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Ops = google::protobuf::RepeatedPtrField<RequestOp>;

class Counter {
 public:
  struct Deleted {
    uint64_t keys = 0;
    uint64_t key_bytes = 0;
    uint64_t disk_bytes = 0;
  };

  Counter(MvccView* view, int64_t at, const DeleteLimits& limits)
      : view_(view), at_(at), limits_(limits) {}

  // Adds what `request` deletes to `deleted`; an error as soon as that is too much.
  Status Add(const DeleteRangeRequest& request, Deleted* deleted) {
    if (!DeletesRanges(request)) return Status::Ok();
    KeyRange range = KeyRange::Of(request.key(), request.range_end());
    Status refusal;
    std::string previous;
    std::string rest;  // the first key that the first scan has left
    const auto count = [&](const KeyVersion& version) {
      if (looked_at_ == kCachedKeysMax && rest.empty()) {
        rest = version.key;
        return false;
      }
      ++looked_at_;
      ++deleted->keys;
      deleted->key_bytes += version.key.size();
      deleted->disk_bytes += DiskBytes(version.key, previous);
      previous = version.key;
      return IsAllowed(*deleted, &refusal);
    };
    RAFTKV_RETURN_IF_ERROR(view_->Scan(range, at_, Values::kSkip, count));
    if (!rest.empty()) {
      view_->StopCaching();
      range.key = rest;
      RAFTKV_RETURN_IF_ERROR(view_->Scan(range, at_, Values::kSkip, count));
    }
    return refusal;
  }

  Status Add(const TxnRequest& request, Deleted* deleted) {
    Deleted success = *deleted;
    Deleted failure = *deleted;
    RAFTKV_RETURN_IF_ERROR(Add(request.success(), &success));
    RAFTKV_RETURN_IF_ERROR(Add(request.failure(), &failure));
    deleted->keys = std::max(success.keys, failure.keys);
    deleted->key_bytes = std::max(success.key_bytes, failure.key_bytes);
    deleted->disk_bytes = std::max(success.disk_bytes, failure.disk_bytes);
    return Status::Ok();
  }

 private:
  // Of nested transactions every branch is looked at, and there can be as many as a request has
  // room for.
  static constexpr uint64_t kBranchesMax = 4;
  // What this scan caches helps to apply a small delete. A large one would push out all else.
  static constexpr uint64_t kCachedKeysMax = 20'000;

  // A deletion has two records with its key. This is a low estimate, so as not to refuse what fits.
  static uint64_t DiskBytes(std::string_view key, std::string_view previous_key) {
    const size_t size = std::min(key.size(), previous_key.size());
    size_t shared = 0;
    while (shared + 8 <= size && std::memcmp(&key[shared], &previous_key[shared], 8) == 0)
      shared += 8;
    while (shared < size && key[shared] == previous_key[shared]) ++shared;
    return 2 * (key.size() - shared) + 32;
  }

  bool IsAllowed(const Deleted& deleted, Status* refusal) {
    constexpr uint64_t kSmallBytes = 1 << 20;
    if (deleted.disk_bytes > kSmallBytes && !free_bytes_ && limits_.free_bytes)
      free_bytes_ = limits_.free_bytes();
    if (deleted.keys > limits_.keys_max || deleted.key_bytes > limits_.key_bytes_max ||
               looked_at_ > kBranchesMax * limits_.keys_max) {
      *refusal = ErrTooManyDeletes(limits_.keys_max, limits_.key_bytes_max);
    } else if (deleted.disk_bytes > free_bytes_.value_or(UINT64_MAX)) {
      // A part must also leave room for its compaction.
      *refusal = {Code::kResourceExhausted,
                  "raftkv: this member's disk is too full to record so many deletions at once; "
                  "delete at most " +
                      std::to_string(deleted.keys / 4 + 1) +
                      " keys at a time and compact after each part, or add disk space"};
    }
    return refusal->ok();
  }

  Status Add(const Ops& ops, Deleted* deleted) {
    for (const RequestOp& op : ops) {
      if (op.has_request_delete_range()) {
        RAFTKV_RETURN_IF_ERROR(Add(op.request_delete_range(), deleted));
      } else if (op.has_request_txn()) {
        RAFTKV_RETURN_IF_ERROR(Add(op.request_txn(), deleted));
      }
    }
    return Status::Ok();
  }

  MvccView* const view_;
  const int64_t at_;
  const DeleteLimits limits_;
  uint64_t looked_at_ = 0;
  std::optional<uint64_t> free_bytes_;
};

bool OpsDeleteRanges(const Ops& ops) {
  return std::any_of(ops.begin(), ops.end(), [](const RequestOp& op) {
    return (op.has_request_delete_range() && DeletesRanges(op.request_delete_range())) ||
           (op.has_request_txn() && DeletesRanges(op.request_txn()));
  });
}

}  // namespace

Status CheckDeletes(MvccView* view, int64_t at, const DeleteRangeRequest& request,
                    const DeleteLimits& limits) {
  Counter::Deleted deleted;
  return Counter(view, at, limits).Add(request, &deleted);
}

Status CheckDeletes(MvccView* view, int64_t at, const TxnRequest& request,
                    const DeleteLimits& limits) {
  Counter::Deleted deleted;
  return Counter(view, at, limits).Add(request, &deleted);
}

bool DeletesRanges(const DeleteRangeRequest& request) { return !request.range_end().empty(); }

bool DeletesRanges(const TxnRequest& request) {
  return OpsDeleteRanges(request.success()) || OpsDeleteRanges(request.failure());
}

}  // namespace raftkv::store
