#include "tools/ctl/migrate/txn_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/errors/reason.h"

namespace raftkv::tools::ctl {
namespace {

// The default of etcd's --max-txn-ops, and well below that of --max-request-bytes.
constexpr size_t kTxnOperationsMax = 128;
constexpr size_t kTxnBytesMax = 1 << 20;

bool IsDeletion(const mvccpb::Event& event) { return event.type() == mvccpb::Event::DELETE; }
const std::string& KeyOfEvent(const mvccpb::Event& event) { return event.kv().key(); }

// Returns how many of the first events fit into a transaction as one operation each; at least one.
size_t CountFitting(EventSpan events) {
  std::set<std::string_view> keys;
  size_t bytes = 0;
  for (const mvccpb::Event& event : events) {
    bytes += event.ByteSizeLong();
    const bool is_full =
        keys.size() == kTxnOperationsMax || (bytes > kTxnBytesMax && !keys.empty());
    if (is_full || !keys.insert(KeyOfEvent(event)).second) break;
  }
  return keys.size();
}

// Returns how many of the first events are deletions in ascending order, as a range delete makes them.
size_t CountAscendingDeletions(EventSpan events) {
  size_t count = 0;
  while (count < events.size() && IsDeletion(events[count]) &&
         (count == 0 || KeyOfEvent(events[count - 1]) < KeyOfEvent(events[count]))) {
    ++count;
  }
  return count;
}

// etcd limits the operations along each path of nested transactions, not their total. So four levels
// of 32 hold a million.
void NestOperations(etcdserverpb::TxnRequest* txn) {
  constexpr int kFanOut = 32;
  if (std::cmp_less_equal(txn->success_size(), kTxnOperationsMax)) return;
  while (txn->success_size() > kFanOut) {
    etcdserverpb::TxnRequest parent;
    etcdserverpb::TxnRequest* child = nullptr;
    for (int i = 0; i < txn->success_size(); ++i) {
      if (i % kFanOut == 0) child = parent.add_success()->mutable_request_txn();
      child->add_success()->Swap(txn->mutable_success(i));
    }
    *txn = std::move(parent);
  }
}

// etcd has no sessions. These conditions hold before the revision and not after it, so a transaction
// that is sent again changes nothing.
void GuardAgainstRepetition(const mvccpb::Event& first, etcdserverpb::TxnRequest* txn) {
  etcdserverpb::Compare* const is_older = txn->add_compare();
  is_older->set_key(KeyOfEvent(first));
  is_older->set_target(etcdserverpb::Compare::MOD);
  is_older->set_result(etcdserverpb::Compare::LESS);
  is_older->set_mod_revision(first.kv().mod_revision());
  etcdserverpb::Compare* const version = txn->add_compare();
  version->set_key(KeyOfEvent(first));
  version->set_target(etcdserverpb::Compare::VERSION);
  version->set_result(IsDeletion(first) ? etcdserverpb::Compare::GREATER
                                        : etcdserverpb::Compare::EQUAL);
  version->set_version(IsDeletion(first) ? 0 : first.kv().version() - 1);
}

}  // namespace

EventSpan TakeRevision(EventSpan* events) {
  const auto end = std::ranges::find_if(*events, [&](const mvccpb::Event& event) {
    return event.kv().mod_revision() != events->front().kv().mod_revision();
  });
  const EventSpan taken(events->begin(), end);
  *events = events->subspan(taken.size());
  return taken;
}

Status TxnWriter::WriteInParts(EventSpan events) {
  while (!events.empty()) {
    const EventSpan part = events.first(CountFitting(events));
    etcdserverpb::TxnRequest txn;
    for (const mvccpb::Event& event : part) RAFTKV_RETURN_IF_ERROR(AddOperation(event, &txn));
    RAFTKV_RETURN_IF_ERROR(copy_->Write(txn));
    events = events.subspan(part.size());
  }
  return Status::Ok();
}

StatusOr<bool> TxnWriter::WriteExactly(EventSpan events) {
  const int64_t revision = events.front().kv().mod_revision();
  StatusOr<etcdserverpb::TxnResponse> response = SendAsOne(events);
  if (response.status().reason() == Reason::kLeaseNotFound) {
    // A lease that expired without keys has made no revision, and can be granted again.
    for (const mvccpb::Event& event : events) leases_->Forget(event.kv().lease());
    response = SendAsOne(events);
  }
  if (!response.ok()) {
    return response.status().WithMessage(
        fmt::format("revision {} can't be copied: {}", revision, response.status().message()));
  }
  if (response->header().revision() == revision) return response->succeeded();
  return Status(Code::kFailedPrecondition,
                fmt::format("the clusters differ: the {} is at revision {} instead of {}, because "
                            "another client wrote to it or a lease expired there",
                            copy_->name(), response->header().revision(), revision));
}

Status TxnWriter::AddOperation(const mvccpb::Event& event, etcdserverpb::TxnRequest* txn) {
  if (IsDeletion(event)) {
    txn->add_success()->mutable_request_delete_range()->set_key(KeyOfEvent(event));
    return Status::Ok();
  }
  etcdserverpb::PutRequest* const put = txn->add_success()->mutable_request_put();
  put->set_key(KeyOfEvent(event));
  put->set_value(event.kv().value());
  put->set_lease(event.kv().lease());
  return put->lease() == 0 ? Status::Ok() : leases_->Add(put->lease());
}

// A revision that does not fit a request came from a range delete or from the end of a lease. It is
// sent in that form again, so etcd's default limits are enough.
StatusOr<etcdserverpb::TxnResponse> TxnWriter::SendAsOne(EventSpan events) {
  const bool fits = CountFitting(events) == events.size();
  PutsByKey puts;
  if (!fits) {
    for (const mvccpb::Event& event : events) {
      if (!IsDeletion(event)) puts.emplace(KeyOfEvent(event), &event);
    }
    RAFTKV_ASSIGN_OR_RETURN(const int64_t lease, FindEndedLease(events));
    if (lease != 0) {
      leases_->Forget(lease);
      RAFTKV_RETURN_IF_ERROR(copy_->Revoke(lease));
      return copy_->Call(&etcdserverpb::KV::Stub::Txn, etcdserverpb::TxnRequest());
    }
  }
  etcdserverpb::TxnRequest txn;
  for (EventSpan rest = events; !rest.empty();) {
    const size_t deletions = fits ? 0 : CountAscendingDeletions(rest);
    RAFTKV_RETURN_IF_ERROR(deletions > 0 ? AddDeletions(rest.first(deletions), puts, &txn)
                                         : AddOperation(rest.front(), &txn));
    rest = rest.subspan(std::max<size_t>(deletions, 1));
  }
  NestOperations(&txn);
  GuardAgainstRepetition(events.front(), &txn);
  return copy_->Call(&etcdserverpb::KV::Stub::Txn, txn);
}

// Deletes the keys of `run` with few ranges, none of which holds another key. `puts` are those of the
// same revision.
Status TxnWriter::AddDeletions(EventSpan run, const PutsByKey& puts,
                               etcdserverpb::TxnRequest* txn) {
  const std::string& first = KeyOfEvent(run.front());
  const std::string& last = KeyOfEvent(run.back());
  auto put = puts.lower_bound(first);
  const bool covers_put = put != puts.end() && put->first <= last;
  bool would_delete_put = false;
  size_t existing = run.size();  // before the transaction
  for (; covers_put && !would_delete_put && put != puts.end(); ++put) {
    const mvccpb::Event& event = *put->second;
    if (&event > run.data()) continue;
    if (!std::ranges::binary_search(run, KeyOfEvent(event), {}, KeyOfEvent)) {
      would_delete_put = true;
    } else if (event.kv().version() == 1) {
      --existing;
    }
  }
  // etcd allows a put within a deleted range only if the range is open-ended. Such a range must not
  // reach an earlier put of this transaction that is meant to stay.
  if (covers_put ? !would_delete_put : run.size() > 1) {
    etcdserverpb::RangeRequest range;
    range.set_key(first);
    range.set_range_end(covers_put ? kAllKeys : last + '\0');
    range.set_count_only(true);
    RAFTKV_ASSIGN_OR_RETURN(const auto found, copy_->Range(range));
    if (std::cmp_equal(found.count(), existing)) {
      auto* const deletion = txn->add_success()->mutable_request_delete_range();
      deletion->set_key(first);
      deletion->set_range_end(range.range_end());
      return Status::Ok();
    }
  }
  if (run.size() == 1) return AddOperation(run.front(), txn);
  RAFTKV_RETURN_IF_ERROR(AddDeletions(run.first(run.size() / 2), puts, txn));
  return AddDeletions(run.subspan(run.size() / 2), puts, txn);
}

// Returns the lease whose revocation at the copy would make exactly these events, or 0.
StatusOr<int64_t> TxnWriter::FindEndedLease(EventSpan events) {
  if (CountAscendingDeletions(events) < events.size()) return int64_t{0};
  RAFTKV_ASSIGN_OR_RETURN(const auto first, copy_->Range(KeyAt(KeyOfEvent(events.front()), 0)));
  const int64_t lease = first.kvs().empty() ? 0 : first.kvs(0).lease();
  if (lease == 0) return lease;
  RAFTKV_ASSIGN_OR_RETURN(std::vector<std::string> keys, copy_->KeysOfLease(lease));
  std::ranges::sort(keys);
  return std::ranges::equal(keys, events, {}, {}, KeyOfEvent) ? lease : 0;
}

}  // namespace raftkv::tools::ctl
