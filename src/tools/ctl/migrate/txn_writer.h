// Writes the events of one cluster to another as transactions, through etcd's API alone.
#pragma once

#include <map>
#include <span>
#include <string_view>

#include "tools/ctl/migrate/lease_mirror.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

using EventSpan = std::span<const mvccpb::Event>;

// Removes the events of the first revision from `events`, and returns them.
EventSpan TakeRevision(EventSpan* events);

// Both ways to write take the events of one revision.
class TxnWriter {
 public:
  // Both must outlive this object.
  TxnWriter(Side* copy, LeaseMirror* leases) : copy_(copy), leases_(leases) {}

  // Writes one transaction, or several if it would exceed etcd's default limits or change a key twice.
  Status WriteInParts(EventSpan events);

  // Makes exactly one revision, with the events' own number. The copy must be at the one before.
  // Returns false if that revision existed already.
  StatusOr<bool> WriteExactly(EventSpan events);

 private:
  using PutsByKey = std::multimap<std::string_view, const mvccpb::Event*>;

  Status AddOperation(const mvccpb::Event& event, etcdserverpb::TxnRequest* txn);
  StatusOr<etcdserverpb::TxnResponse> SendAsOne(EventSpan events);
  Status AddDeletions(EventSpan run, const PutsByKey& puts, etcdserverpb::TxnRequest* txn);
  StatusOr<int64_t> FindEndedLease(EventSpan events);

  Side* const copy_;
  LeaseMirror* const leases_;
};

}  // namespace raftkv::tools::ctl
