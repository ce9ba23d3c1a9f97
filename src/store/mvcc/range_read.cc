#include "store/mvcc/range_read.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/etcd_errors.h"

namespace raftkv::store {
namespace {

using etcdserverpb::RangeRequest;
using mvccpb::KeyValue;

// -1, 0 or 1: how `a` and `b` compare by the sort target alone.
int CompareBy(RangeRequest::SortTarget target, const KeyValue& a, const KeyValue& b) {
  auto compare = [](const auto& x, const auto& y) { return x < y ? -1 : (y < x ? 1 : 0); };
  switch (target) {
    case RangeRequest::VERSION:
      return compare(a.version(), b.version());
    case RangeRequest::CREATE:
      return compare(a.create_revision(), b.create_revision());
    case RangeRequest::MOD:
      return compare(a.mod_revision(), b.mod_revision());
    case RangeRequest::VALUE:
      return compare(a.value(), b.value());
    default:
      return compare(a.key(), b.key());
  }
}

// Zero means no bound. Note that a negative maximum excludes everything, as in etcd.
bool PassesFilters(const RangeRequest& request, const KeyVersion& version) {
  auto within = [](int64_t value, int64_t min, int64_t max) {
    return (min == 0 || value >= min) && (max == 0 || value <= max);
  };
  return within(version.mod.main, request.min_mod_revision(), request.max_mod_revision()) &&
         within(version.create_revision, request.min_create_revision(),
                request.max_create_revision());
}

// Takes the keys of a range in key order and keeps those that the answer needs: in the answer
// itself, where key order is what was asked for. What it holds is taken from the answer's room.
//
// Keys that go to EncodedKeys are sorted in bounded memory: each pass over the range keeps the first
// of those that are not in the answer yet, as many as fit.
class Collector {
 private:
  // Waits to be sorted. Unless the order is by value, a value that is kept apart is loaded only if
  // its key ends up in the answer.
  struct Candidate {
    KeyValue kv;
    uint32_t sub = 0;
    size_t apart_bytes = 0;
  };

  // Equal elements are ordered by key, ascending. (etcd's order of these is unspecified.)
  // etcd returns keys in order anyway, and takes "no order" for ascending with another target.
  auto Before() const {
    return [target = request_.sort_target(),
            sign = request_.sort_order() == RangeRequest::DESCEND ? -1 : 1](const Candidate& a,
                                                                            const Candidate& b) {
      const int by_target = sign * CompareBy(target, a.kv, b.kv);
      return by_target != 0 ? by_target < 0 : a.kv.key() < b.kv.key();
    };
  }

 public:
  // `view` may be null if no value has to be loaded. `encoded` is as in RangeShortcuts.
  Collector(const RangeRequest& request, MvccView* view, AnswerRoom* room,
            etcdserverpb::RangeResponse* response, EncodedKeys* encoded = nullptr)
      : request_(request), view_(view), room_(room), response_(response), encoded_(encoded) {
    if (request.limit() > 0) limit_ = static_cast<uint64_t>(request.limit());
    if (request.sort_order() == RangeRequest::NONE && !HasRevisionFilter(request)) {
      // etcd then fetches one key more than the limit, in key order, and sorts only these. With a
      // sort target other than the key the answer depends on it.
      fetch_limit_ = limit_ == UINT64_MAX ? UINT64_MAX : limit_ + 1;
    }
  }

  // False: there is no room for it or it can't be read, and no use in going on.
  bool Add(const KeyVersion& version) {
    ++count_;
    if (request_.count_only() || matched_ >= fetch_limit_ || !PassesFilters(request_, version)) {
      return true;
    }
    ++matched_;
    if (!sorts_ && kept_ >= limit_) return true;
    KeyVersion kept = version;
    const bool sorts_by_value = request_.sort_target() == RangeRequest::VALUE;
    if (request_.keys_only() && !sorts_by_value) {
      kept.value = {};
      kept.apart_bytes = 0;
    }
    const size_t bytes = AnswerBytes(kept);
    // With passes, the first one takes the room only to refuse a huge range early.
    const bool takes_room = !has_passes() || (!after_ && matched_ <= limit_);
    if (takes_room && !room_->Take(bytes)) return false;
    if (view_ != nullptr) view_->SetKept(std::max(room_->used(), pass_bytes_));
    if (kept.apart_bytes != 0 && (!sorts_ || sorts_by_value)) {
      status_ = view_->LoadValue(&kept);
      if (!status_.ok()) return false;
    }
    if (!sorts_) {
      ++kept_;
      if (encoded_ != nullptr) {
        encoded_->Add(kept);
      } else {
        ToKeyValue(kept, response_->add_kvs());
      }
      return true;
    }
    Candidate& candidate = kvs_.emplace_back(Candidate{{}, kept.mod.sub, kept.apart_bytes});
    ToKeyValue(kept, &candidate.kv);
    if (has_passes()) {
      if (takes_room) estimated_bytes_ += bytes;
      KeepIfInPass();
      return true;
    }
    unsorted_bytes_ += bytes;
    // Memory stays bounded by the limit, not by the range.
    if (limit_ <= UINT64_MAX / 4 &&
        (kvs_.size() >= 2 * limit_ + 1024 || unsorted_bytes_ >= kUnsortedBytesMax)) {
      Truncate();
    }
    return true;
  }

  // Returns whether further keys would change nothing but the count.
  bool only_counts() const { return matched_ >= fetch_limit_; }
  // Returns the same, but also knows it for a count, an explicit order by key, and filters.
  bool is_complete() const {
    return only_counts() || request_.count_only() || (!sorts_ && matched_ > limit_);
  }
  void AddToCount(int64_t keys) { count_ += keys; }

  // Takes the keys so far for the limit, if they are in key order and have at least `bytes`.
  void EndPageAt(size_t bytes) {
    if (sorts_ || room_->used() < bytes || kept_ >= limit_) return;
    limit_ = kept_;
    fetch_limit_ = limit_ + 1;
  }

  // Returns the error with which a value could not be read.
  const Status& status() const { return status_; }

  bool has_passes() const { return sorts_ && encoded_ != nullptr; }
  // Adds the keys of this pass to the answer. Returns whether the range must be gone through again.
  StatusOr<bool> EndPass() {
    room_->Return(std::exchange(estimated_bytes_, 0));
    NarrowPassTo(limit_ - kept_);
    std::sort(kvs_.begin(), kvs_.end(), Before());
    for (const Candidate& candidate : kvs_) {
      const KeyValue& kv = candidate.kv;
      KeyVersion version{.key = kv.key(),
                         .mod = {kv.mod_revision(), candidate.sub},
                         .create_revision = kv.create_revision(),
                         .version = kv.version(),
                         .lease = kv.lease(),
                         .value = request_.keys_only() ? std::string_view() : kv.value(),
                         .apart_bytes = candidate.apart_bytes};
      if (!room_->Take(AnswerBytes(version))) return false;
      RAFTKV_RETURN_IF_ERROR(view_->LoadValue(&version));
      encoded_->Add(version);
      RAFTKV_RETURN_IF_ERROR(view_->AddWork(/*bytes=*/0));
    }
    kept_ += kvs_.size();
    if (!before_ || kept_ == limit_) return false;
    after_ = std::move(kvs_.back());
    before_.reset();
    kvs_.clear();
    pass_bytes_ = 0;
    count_ = 0;
    matched_ = 0;
    return true;
  }

  Status Finish() {
    if (encoded_ != nullptr) {
      encoded_->EndList();
    } else if (sorts_) {
      Truncate();
      std::sort(kvs_.begin(), kvs_.end(), Before());
      response_->mutable_kvs()->Reserve(static_cast<int>(kvs_.size()));
      for (Candidate& candidate : kvs_) {
        if (candidate.apart_bytes != 0) RAFTKV_RETURN_IF_ERROR(LoadValue(&candidate));
        if (request_.keys_only()) candidate.kv.clear_value();
        *response_->add_kvs() = std::move(candidate.kv);
      }
      kept_ = kvs_.size();
    }
    response_->set_count(count_);
    response_->set_more(matched_ > kept_);
    return Status::Ok();
  }

 private:
  // Gathered before what is behind the limit is dropped. Part of what kWriteAnswerBytesMax means.
  static constexpr size_t kUnsortedBytesMax = 16 << 20;

  Status LoadValue(Candidate* candidate) {
    KeyVersion version;
    version.key = candidate->kv.key();
    version.mod = {candidate->kv.mod_revision(), candidate->sub};
    version.apart_bytes = candidate->apart_bytes;
    RAFTKV_RETURN_IF_ERROR(view_->LoadValue(&version));
    candidate->kv.mutable_value()->assign(version.value);
    return view_->AddWork(/*bytes=*/0);
  }

  // Drops the newest candidate if it belongs to another pass.
  void KeepIfInPass() {
    const Candidate& newest = kvs_.back();
    if ((after_ && !Before()(*after_, newest)) || (before_ && !Before()(newest, *before_)))
      return kvs_.pop_back();
    pass_bytes_ += AnswerBytes(newest.kv);
    if (kvs_.size() > 1024 && kvs_.size() / 2 > limit_ - kept_) NarrowPassTo(limit_ - kept_);
    while (pass_bytes_ > encoded_->sort_bytes_max() && kvs_.size() > 1)
      NarrowPassTo(kvs_.size() * 2 / 3);
    encoded_->SetSortBytes(pass_bytes_);
  }

  // Leaves all but the first `keys` candidates to later passes.
  void NarrowPassTo(uint64_t keys) {
    if (kvs_.size() <= keys) return;
    const auto end = kvs_.begin() + static_cast<ptrdiff_t>(keys);
    std::nth_element(kvs_.begin(), end, kvs_.end(), Before());
    for (auto it = end; it != kvs_.end(); ++it) pass_bytes_ -= AnswerBytes(it->kv);
    before_ = std::move(*end);
    kvs_.erase(end, kvs_.end());
  }

  // Keeps the first `limit_` in sort order.
  void Truncate() {
    unsorted_bytes_ = 0;
    if (kvs_.size() <= limit_) return;
    auto end = kvs_.begin() + static_cast<ptrdiff_t>(limit_);
    std::nth_element(kvs_.begin(), end, kvs_.end(), Before());
    for (auto it = end; it != kvs_.end(); ++it)
      room_->Return(AnswerBytes(it->kv) + it->apart_bytes);
    kvs_.erase(end, kvs_.end());
  }

  const RangeRequest& request_;
  MvccView* const view_;
  AnswerRoom* const room_;
  etcdserverpb::RangeResponse* const response_;
  EncodedKeys* const encoded_;
  Status status_;
  const bool sorts_ = !IsInKeyOrder(request_);  // key order is not enough
  uint64_t limit_ = UINT64_MAX;                 // of the answer
  uint64_t fetch_limit_ = UINT64_MAX;           // of what is looked at beyond counting
  int64_t count_ = 0;
  uint64_t matched_ = 0;
  uint64_t kept_ = 0;  // in the answer
  std::vector<Candidate> kvs_;
  size_t unsorted_bytes_ = 0;  // of those added since the last truncation
  // The current pass keeps only the keys between these two.
  std::optional<Candidate> after_;
  std::optional<Candidate> before_;
  size_t pass_bytes_ = 0;
  size_t estimated_bytes_ = 0;  // the room that the first pass has taken
};

StatusOr<int64_t> CountKeys(MvccView* view, KeyRange range, int64_t at,
                            const RangeShortcuts& shortcuts) {
  int64_t count = 0;
  RAFTKV_ASSIGN_OR_RETURN(const std::optional<std::string> rest,
                          view->CountKnown(range, at, &count));
  if (!rest) return count;
  range.key = *rest;
  if (shortcuts.count) {
    RAFTKV_ASSIGN_OR_RETURN(const int64_t more, shortcuts.count(range, at));
    return count + more;
  }
  RAFTKV_RETURN_IF_ERROR(
      view->Scan(range, at, Values::kSkip, [&count](const KeyVersion&) { return ++count > 0; }));
  return count;
}

}  // namespace

void ToKeyValue(const KeyVersion& version, KeyValue* out) {
  // Not set_key(data, size): that makes a string, to copy it into the one that is kept.
  out->mutable_key()->assign(version.key);
  out->set_create_revision(version.create_revision);
  out->set_mod_revision(version.mod.main);
  out->set_version(version.version);
  if (!version.value.empty()) out->mutable_value()->assign(version.value);
  out->set_lease(version.lease);
}

bool IsInKeyOrder(const RangeRequest& request) {
  return request.sort_order() != RangeRequest::DESCEND &&
         request.sort_target() == RangeRequest::KEY;
}

bool HasRevisionFilter(const RangeRequest& request) {
  return request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
         request.min_create_revision() != 0 || request.max_create_revision() != 0;
}

Status CheckReadRevision(int64_t revision, const ReadBounds& bounds) {
  if (revision > bounds.revision) return ErrFutureRevision();
  if (revision > 0 && revision < bounds.compact_revision) return ErrCompacted();
  return Status::Ok();
}

Status ReadRange(MvccView* view, const ReadBounds& bounds, const RangeRequest& request,
                 AnswerRoom* room, etcdserverpb::RangeResponse* response,
                 const RangeShortcuts& shortcuts) {
  RAFTKV_RETURN_IF_ERROR(CheckReadRevision(request.revision(), bounds));
  const int64_t at = request.revision() > 0 ? request.revision() : bounds.revision;
  KeyRange range = KeyRange::Of(request.key(), request.range_end());
  Collector collector(request, view, room, response, shortcuts.encoded);
  struct Walk {
    const RangeShortcuts& shortcuts;
    const bool counts_apart;
    std::string rest = {};  // the first key that is left to count; empty: none is
  } walk{shortcuts, !shortcuts.skip_count && !range.single};
  // Captures only two references, which std::function holds without an allocation.
  const auto visit = [&collector, &walk](const KeyVersion& version) {
    if (!collector.Add(version)) return false;
    if (walk.shortcuts.page_bytes != 0) collector.EndPageAt(walk.shortcuts.page_bytes);
    if (walk.shortcuts.skip_count) return !collector.only_counts();
    if (!walk.counts_apart || !collector.is_complete()) return true;
    walk.rest.assign(version.key).push_back('\0');
    return false;
  };
  const bool needs_values = !request.count_only() &&
                            (!request.keys_only() || request.sort_target() == RangeRequest::VALUE);
  for (bool goes_on = true; goes_on;) {
    RAFTKV_RETURN_IF_ERROR(
        view->Scan(range, at, needs_values ? Values::kSome : Values::kSkip, visit));
    RAFTKV_RETURN_IF_ERROR(collector.status());
    if (!collector.has_passes() || room->given_up()) break;
    RAFTKV_ASSIGN_OR_RETURN(goes_on, collector.EndPass());
  }
  if (!walk.rest.empty()) {
    range.key = walk.rest;
    RAFTKV_ASSIGN_OR_RETURN(const int64_t rest, CountKeys(view, range, at, shortcuts));
    collector.AddToCount(rest);
  }
  if (room->given_up()) {
    *response = {};  // unlike Clear, frees what it held
    return Status::Ok();
  }
  RAFTKV_RETURN_IF_ERROR(collector.Finish());
  response->mutable_header()->set_revision(bounds.revision);
  return Status::Ok();
}

void AnswerOneKey(const KeyVersion* version, const ReadBounds& bounds, const RangeRequest& request,
                  etcdserverpb::RangeResponse* response) {
  AnswerRoom room = AnswerRoom::ForRead();
  Collector collector(request, /*view=*/nullptr, &room, response);
  if (version != nullptr) collector.Add(*version);
  (void)collector.Finish();  // only loading a value can fail
  response->mutable_header()->set_revision(bounds.revision);
}

}  // namespace raftkv::store
