#include "server/activity/lock_list.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "common/formats/terminal.h"
#include "common/usage/prefix_end.h"
#include "decode/kubernetes.h"

namespace raftkv::server {
namespace {

constexpr size_t kLockKeyBytesMax = 1024;
constexpr size_t kIdentityBytesMax = 200;

// etcd's recipes put NAME/LEASE, with the lease in hexadecimal. Returns NAME.
std::optional<std::string_view> QueueNameOf(const store::KeyVersion& version) {
  const std::string suffix = fmt::format("/{:x}", version.lease);
  if (!version.key.ends_with(suffix)) return std::nullopt;
  return version.key.substr(0, version.key.size() - suffix.size());
}

raftkvpb::LockClaim ClaimOf(const store::KeyVersion& version, std::string_view identity) {
  raftkvpb::LockClaim claim;
  claim.set_key(std::string(version.key.substr(0, 2 * kLockKeyBytesMax)));
  claim.set_lease(version.lease);
  claim.set_revision(version.create_revision);
  if (identity.size() <= kIdentityBytesMax && EscapeControls(identity) == identity)
    claim.set_identity(std::string(identity));
  return claim;
}

int64_t LeaseTimeMs(int64_t seconds) {
  return std::clamp<int64_t>(seconds, 0, int64_t{1} << 40) * 1000;
}

// Keeps a bounded number of locks. A crowd with similar names, such as the heartbeats of Kubernetes'
// nodes, must not push out the few others, so names that begin differently share the room evenly.
class LockSample {
 public:
  using Locks = std::map<std::string, raftkvpb::HeldLock, std::less<>>;

  // The result is valid until the next call.
  raftkvpb::HeldLock* Add(std::string_view name) {
    if (locks_.size() >= 2 * kListedLocksMax) Trim();
    return &locks_[std::string(name)];
  }

  void Trim() {
    if (locks_.size() <= kListedLocksMax) return;
    has_dropped_ = true;
    std::vector<Locks::iterator> all;
    for (auto it = locks_.begin(); it != locks_.end(); ++it) all.push_back(it);
    Keep(all, kListedLocksMax);
  }

  Locks& locks() { return locks_; }
  bool has_dropped() const { return has_dropped_; }

 private:
  using Group = std::span<const Locks::iterator>;

  void Keep(Group group, size_t room) {
    if (group.size() <= room) return;
    if (room == 0) {
      for (const Locks::iterator& it : group) locks_.erase(it);
      return;
    }
    const std::string_view first = group.front()->first;
    const auto common =
        static_cast<size_t>(std::ranges::mismatch(first, group.back()->first).in1 - first.begin());
    const auto branch = [&](size_t i) {
      return std::string_view(group[i]->first).substr(common, 1);
    };
    std::vector<Group> parts;
    for (size_t begin = 0, end = 0; begin < group.size(); begin = end) {
      while (end < group.size() && branch(end) == branch(begin)) ++end;
      parts.push_back(group.subspan(begin, end - begin));
    }
    // The small ones come first, and leave what they don't need to the others.
    std::ranges::stable_sort(parts, {}, [](Group part) { return part.size(); });
    for (size_t left = parts.size(); const Group part : parts) {
      const size_t share = std::min(part.size(), (room + left - 1) / left);
      Keep(part, share);
      room -= share;
      --left;
    }
  }

  Locks locks_;
  bool has_dropped_ = false;
};

class LockFinder {
 public:
  LockFinder(const store::KvStore& store, store::MvccView* view, const store::ReadBounds& bounds,
             raftkvpb::LocksResponse* response)
      : store_(store), view_(view), bounds_(bounds), response_(response) {}

  Status Find(const std::string& prefix) {
    const std::string end = PrefixEnd(prefix);
    Status added;
    RAFTKV_RETURN_IF_ERROR(view_->Scan(store::KeyRange::Of(prefix, end), bounds_.revision,
                                       store::Values::kSome, [&](const store::KeyVersion& version) {
                                         added = Add(version, prefix.size());
                                         return added.ok();
                                       }));
    RAFTKV_RETURN_IF_ERROR(added);
    ListSamples();
    RAFTKV_ASSIGN_OR_RETURN(times_, store_.ReadTimes());
    for (raftkvpb::HeldLock& lock : *response_->mutable_locks())
      RAFTKV_RETURN_IF_ERROR(Complete(&lock));
    return Status::Ok();
  }

 private:
  void ListSamples() {
    std::multimap<std::string, raftkvpb::HeldLock*> by_key;
    for (LockSample* const sample : {&keys_, &kubernetes_, &queues_, &contended_queues_}) {
      sample->Trim();
      if (sample->has_dropped()) response_->set_more(true);
      for (auto& [name, lock] : sample->locks())
        by_key.emplace(lock.kind() == "queue" ? name + "/" : name, &lock);
    }
    for (const auto& [key, lock] : by_key) response_->add_locks()->Swap(lock);
  }

  // Returns null if the name is too long.
  raftkvpb::HeldLock* NewLock(LockSample* sample, const std::string& kind, std::string_view name) {
    if (name.size() > kLockKeyBytesMax) {
      response_->set_more(true);
      return nullptr;
    }
    raftkvpb::HeldLock* const lock = sample->Add(name);
    lock->set_kind(kind);
    lock->set_name(std::string(name));
    return lock;
  }

  Status Add(store::KeyVersion version, size_t prefix_bytes) {
    if (version.lease == 0 && !version.key.contains("/leases/")) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(view_->LoadValue(&version));
    if (version.value.starts_with(decode::kKubernetesMagic)) {
      AddIfKubernetesLease(version);  // its events have leases too, but are no locks
    } else if (version.lease == 0) {
      return Status::Ok();
    } else if (const std::optional<std::string_view> name = QueueNameOf(version)) {
      if (name->size() + 1 < prefix_bytes) {
        return InvalidArgument(
            "raftkv: this prefix covers only a part of a lock's queue, so the holder can't be "
            "told; "
            "end it at the last slash");
      }
      AddClaimInQueue(std::string(*name));
    } else if (raftkvpb::HeldLock* const lock = NewLock(&keys_, "key", version.key)) {
      *lock->mutable_holder() = ClaimOf(version, version.value);
    }
    return Status::Ok();
  }

  void AddClaimInQueue(const std::string& name) {
    if (contended_queues_.locks().contains(name)) return;
    NewLock(queues_.locks().erase(name) > 0 ? &contended_queues_ : &queues_, "queue", name);
  }

  void AddIfKubernetesLease(const store::KeyVersion& version) {
    const std::optional<decode::KubernetesLease> lease = decode::ReadKubernetesLease(version.value);
    if (!lease || lease->holder.empty()) return;
    raftkvpb::HeldLock* const lock = NewLock(&kubernetes_, "kubernetes", version.key);
    if (lock == nullptr) return;
    *lock->mutable_holder() = ClaimOf(version, lease->holder);
    lock->mutable_holder()->set_lease_seconds(lease->duration_s);
    lock->mutable_holder()->set_renewed_ms(LeaseTimeMs(lease->renewed_s));
    lock->set_held_since_ms(LeaseTimeMs(lease->acquired_s));
  }

  // As for the recipes, every key below NAME/ stands in the queue, also a stray one without a lease.
  Status ReadQueue(const store::KeyRange& queue, raftkvpb::HeldLock* lock) {
    std::multimap<int64_t, raftkvpb::LockClaim> oldest;
    uint64_t claims = 0;
    RAFTKV_RETURN_IF_ERROR(view_->Scan(
        queue, bounds_.revision, store::Values::kLoad, [&](const store::KeyVersion& version) {
          ++claims;
          oldest.emplace(version.create_revision, ClaimOf(version, version.value));
          if (oldest.size() > 1 + kListedWaitersMax) oldest.erase(std::prev(oldest.end()));
          return true;
        }));
    for (auto& [revision, claim] : oldest)
      *(lock->has_holder() ? lock->add_waiters() : lock->mutable_holder()) = std::move(claim);
    lock->set_waiting(claims - 1);
    return Status::Ok();
  }

  // Returns the revision at which the last older claim was deleted, or 0 if that is compacted. Older
  // claims only ever get fewer, so it can be found by halving.
  StatusOr<int64_t> FindTurn(const store::KeyRange& queue, int64_t claimed) {
    const int64_t first = std::max(claimed, bounds_.compact_revision);
    int64_t turn = bounds_.revision;
    for (int64_t from = first, at = first; from < turn; at = from + (turn - from) / 2) {
      bool waits = false;
      RAFTKV_RETURN_IF_ERROR(
          view_->Scan(queue, at, store::Values::kSkip, [&](const store::KeyVersion& version) {
            waits = version.create_revision < claimed;
            return !waits;
          }));
      if (waits) {
        from = at + 1;
      } else {
        turn = at;
      }
    }
    return turn == first && claimed < first ? 0 : turn;
  }

  Status AddTimes(raftkvpb::LockClaim* claim) {
    claim->set_is_older(claim->revision() < bounds_.compact_revision);
    RAFTKV_ASSIGN_OR_RETURN(const int64_t since_ms,
                            times_->TimeOf(std::max(claim->revision(), bounds_.compact_revision)));
    claim->set_since_ms(since_ms);
    if (claim->lease() == 0) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<store::Lease> lease,
                            store_.FindLease(claim->lease()));
    if (lease) claim->set_lease_seconds(lease->ttl_s);
    return Status::Ok();
  }

  Status Complete(raftkvpb::HeldLock* lock) {
    if (lock->kind() == "kubernetes") return Status::Ok();
    int64_t turn = lock->holder().revision();
    if (lock->kind() == "queue") {
      const std::string begin = lock->name() + "/";
      const std::string end = PrefixEnd(begin);
      const store::KeyRange queue = store::KeyRange::Of(begin, end);
      RAFTKV_RETURN_IF_ERROR(ReadQueue(queue, lock));
      RAFTKV_ASSIGN_OR_RETURN(turn, FindTurn(queue, lock->holder().revision()));
    }
    if (turn > 0 && turn >= bounds_.compact_revision) {
      RAFTKV_ASSIGN_OR_RETURN(const int64_t turn_ms, times_->TimeOf(turn));
      lock->set_held_since_ms(turn_ms);
    }
    for (raftkvpb::LockClaim& waiter : *lock->mutable_waiters())
      RAFTKV_RETURN_IF_ERROR(AddTimes(&waiter));
    return AddTimes(lock->mutable_holder());
  }

  const store::KvStore& store_;
  store::MvccView* const view_;
  const store::ReadBounds bounds_;
  raftkvpb::LocksResponse* const response_;
  std::unique_ptr<store::RevisionTimes> times_;
  LockSample keys_;
  LockSample kubernetes_;
  LockSample queues_;
  LockSample contended_queues_;  // have room of their own, because somebody waits for them
};

}  // namespace

StatusOr<raftkvpb::LocksResponse> ListLocks(const store::KvStore& store, const std::string& prefix,
                                            const store::MayGoOn& may_go_on) {
  raftkvpb::LocksResponse response;
  RAFTKV_RETURN_IF_ERROR(
      store.ReadView(may_go_on, [&](store::MvccView* view, const store::ReadBounds& bounds) {
        response.mutable_header()->set_revision(bounds.revision);
        return LockFinder(store, view, bounds, &response).Find(prefix);
      }));
  return response;
}

}  // namespace raftkv::server
