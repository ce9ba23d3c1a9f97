// Decides whether a member has room for a client's call, whichever front end it has come by.
//
// A call asks, in this order, for:
// - memory for itself and its request, which it holds until its response has left (call_memory.h);
// - its turn under its client's rate (call_pacer.h), and among its connection's writes (write_order.h);
// - room for what it adds: on the disk, under the quotas, and in memory for leases and users;
// - a fair share of the requests in progress (request_shares.h).
//
// The classes in rooms/ limit the other resources: connections and their buffers, scans, watches, HTTP
// requests, the log, logins and maintenance. Each part of the server owns the room for its resource,
// so that the event loops share no lock. They all use one budget (rooms/memory_budget.h).
//
// Each refusal is noted under the name of its limit (rooms/refusals.h), and only this folder may note
// one. Nothing here has a thread or a clock of its own, so the simulator can run it.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/machine/mutex.h"
#include "server/admission/client_rates.h"
#include "server/admission/quota_ledger.h"
#include "server/admission/rooms/lease_room.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/auth/credentials.h"
#include "store/engine/engine_options.h"
#include "store/engine/long_keys.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Thread-safe. No function waits.
class Admission {
 public:
  using Time = ClientRates::Time;
  // Returns the user whom credentials prove, or "".
  using FindUser = std::function<std::string(const Credentials&)>;

  // `store` and `memory` must outlive this object.
  Admission(const store::KvStore* store, MemoryBudget* memory, FindUser find_user)
      : store_(store),
        memory_(memory),
        find_user_(std::move(find_user)),
        quotas_(store, &memory->refusals()) {}

  MemoryBudget* memory() const { return memory_; }
  Refusals& refusals() const { return memory_->refusals(); }

  // --- Rates. CallPacer applies them to a call. ---

  // Returns whether any client may have a rate limit. Without rules, that takes one atomic read.
  bool limits_rates() const {
    const uint64_t stamp = store_->rules_stamp();
    return stamp != 0 && stamp != stamp_without_limits_.load(std::memory_order_relaxed);
  }
  // Returns whose limits a call is subject to.
  rpc::ConnectionOwner ClientOf(const Credentials& credentials) const;
  std::vector<raftkvpb::ClientLimit> LimitsOf(const rpc::ConnectionOwner& client);
  // Counts a call of Pace::kDeletion that has deleted nothing, with its request and response.
  void ChargeVainDeletion(const rpc::ConnectionOwner& client, uint64_t bytes, Time now);
  uint64_t delayed_calls() const { return delayed_calls_; }

  // --- What a write adds. ---

  struct Growth {
    bool has_data = false;    // refused while a disk is full, or beyond --quota-backend-bytes
    uint64_t key_weight = 0;  // the sum of store::WeightOfKey
    uint64_t leases = 0;
    uint64_t rights_bytes = 0;

    // Takes a put, or a copied change. A large value and a lease each store the key once more.
    void AddVersion(const auto& put) {
      has_data = true;
      const uint64_t copies = 1U + (put.value().size() >= store::kLargeValueBytes ? 1U : 0U) +
                              (put.lease() != 0 ? 1U : 0U);
      key_weight += copies * store::WeightOfKey(put.key().size());
    }
  };
  // Counts the growth at once. node/memory_keeper.h soon replaces the counts by those of the applied
  // state.
  Status Admit(const Growth& growth, Holder holder);
  // The store decides on sessions, because all members must agree on them. It also finds out whether a
  // deletion or a backup fits the disk. These two count a refusal if `result` is such an error.
  void NoteIfTooManySessions(const Status& result) const;
  void NoteIfNoSpace(const Status& result) const;
  QuotaLedger& quotas() { return quotas_; }
  // Lets a write wait for a quota's verdict until the result is dropped. Returns null if too many do.
  std::shared_ptr<void> HoldForQuota(size_t request_bytes);

  // --- Large messages. The responses of scans are counted in rooms/scan_room.h. ---

  // A WebSocket has no flow control, so its requests pile up if its client does not read.
  Status AdmitUnreadRequests(size_t bytes, Holder holder) const;
  // Over HTTP, hundreds of values can wait to be turned into JSON, and nothing counts them until then.
  Status AdmitValueForJson(size_t bytes, Holder holder);
  // A write's response can't be refused or made again, so its keys go to a file if they are large, or
  // if many responses wait for their clients already.
  bool MustSpill(size_t response_bytes) const;
  // On a full disk they stay in memory, where the next write's response must still find room.
  // Returns null for a refusal. The response counts until the result is dropped, because it reaches
  // its connection's buffers only after the next write may have been applied.
  std::shared_ptr<void> Keep(size_t response_bytes, Holder holder);

 private:
  friend class CallPacer;

  // Returns the rates, with the limits that are in force.
  ClientRates& CurrentRates() RAFTKV_LOCK_RULE(requires_capability(rates_mutex_));

  const store::KvStore* const store_;
  MemoryBudget* const memory_;
  const FindUser find_user_;
  QuotaLedger quotas_;
  LeaseRoom leases_{memory_};
  // These two are shared with the permits, which may outlive this object.
  const std::shared_ptr<std::atomic<uint64_t>> held_bytes_ =
      std::make_shared<std::atomic<uint64_t>>(0);
  const std::shared_ptr<std::atomic<uint64_t>> kept_bytes_ =
      std::make_shared<std::atomic<uint64_t>>(0);

  std::atomic<uint64_t> stamp_without_limits_{0};  // of rules that are only quotas
  std::atomic<uint64_t> delayed_calls_{0};
  Mutex rates_mutex_;
  ClientRates rates_ RAFTKV_GUARDED_BY(rates_mutex_);
  uint64_t rates_stamp_ RAFTKV_GUARDED_BY(rates_mutex_) = 0;
};

}  // namespace raftkv::server
