// Holds the applied state, which is a multi-version key-value store with etcd's semantics on
// RocksDB's kv column family. Memory holds as many live keys as there is room for
// (live/live_index.h), and no history.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "rpc.pb.h"
#include "store/engine/engine.h"
#include "store/live/live_index.h"
#include "store/live/miss_rate.h"
#include "store/live/warm_up.h"
#include "store/mvcc/answer_room.h"
#include "store/mvcc/changes.h"
#include "store/mvcc/compactor.h"
#include "store/mvcc/delete_count.h"
#include "store/mvcc/history.h"
#include "store/mvcc/key_counts.h"
#include "store/mvcc/key_total.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/range_read.h"
#include "store/records/applied_record.h"
#include "store/records/apply_result.h"
#include "store/records/lease.h"
#include "store/rights/auth_state.h"
#include "store/slices/sliced_batch.h"
#include "store/tables/cluster_state.h"
#include "store/tables/lease_table.h"
#include "store/tables/revision_times.h"
#include "store/tables/session_table.h"

namespace raftkv::store {

class PrefixCounts;

struct ReadLimits {
  size_t answer_bytes_max = kReadAnswerBytesMax;
  MayGoOn may_go_on = nullptr;
  // See RangeShortcuts. Only Range has pages.
  size_t page_bytes = 0;
  EncodedKeys* encoded = nullptr;
};

// Reads are thread-safe and may run during Apply. Only the apply thread may call Apply and
// CompactStep.
class KvStore {
 public:
  // Opens the store. Reads the applied record and checks it, also against the newest revision in
  // the revision index. Returns kCorruption when the record is damaged or of a newer format.
  // Without `live`, the index gets its share of the engine's cache.
  static StatusOr<std::unique_ptr<KvStore>> Open(Engine* engine, const KeyCountLimits& counts = {},
                                                 std::optional<LiveIndexLimits> live = {},
                                                 const SliceLimits& slices = {});

  // Return the state as of the last Apply that returned. Any thread.
  AppliedRecord applied() const;
  int64_t revision() const;
  int64_t compact_revision() const;
  // Returns the applied record on disk, which is what a crash now would leave.
  StatusOr<AppliedRecord> DurableApplied() const;

  // Applies entries in order, starting at position `first`, and writes them in one RocksDB batch
  // without WAL, together with the applied record. Returns the position after the last entry
  // applied, which may be before the end if the entries take much memory. The results go to the
  // same positions in `results`, which has one element for each entry, empty before the call
  // (monostate for no-ops). Requests that fail (compacted, key not found...) are results. An entry
  // that can't be decoded, or a RocksDB error, aborts the process, because going on would let this
  // replica diverge. A batch that does not fit into memory is written in slices, just as atomically.
  //
  // `awaited` says for each position whether somebody waits for the answer. Other answers may lack
  // the parts that need extra reads, so that a follower or a replay does not pay for those reads.
  size_t ApplySome(std::span<const Entry> entries, size_t first, const std::vector<bool>& awaited,
                   std::vector<ApplyResult>* results);
  // Applies all entries, as ApplySome does.
  void Apply(std::span<const Entry> entries, const std::vector<bool>& awaited,
             std::vector<ApplyResult>* results);
  // Applies all entries, with complete answers.
  void Apply(std::span<const Entry> entries, std::vector<ApplyResult>* results);

  // Removes old versions that the compact revision made unreachable, but never the version that a
  // read at the compact revision needs. Looks at up to `versions_max` changes of the revision
  // index. Returns true while more remain.
  bool CompactStep(size_t versions_max);

  // Takes one step of the walk that follows a start or a snapshot. The walk reads live keys and leases
  // into memory (live/warm_up.h), and counts the keys as it goes. Once the store is warm, it only
  // counts the rest. Any thread, but only one at a time; may wait for the disk.
  WarmUpPace WarmUpStep(const MayGoOn& may_go_on = nullptr,
                        size_t keys_per_step = WarmUp::kKeysPerStep) const;
  // Returns whether WarmUpStep has work. Snapshots and some commands give it more. Any thread.
  bool needs_warm_up_step() const { return !is_warm() || !key_total().has_value(); }
  // Returns whether the walk reads no more into memory. A snapshot makes this false again. Any thread.
  bool is_warm() const { return Serve()->is_warm; }
  // Returns how much memory the live keys and leases take. Any thread.
  size_t live_index_bytes() const;
  // Fits them, and the counts of ranges, to Engine::live_index_bytes. That lasts until a snapshot is
  // installed. Any thread.
  void FitIndexToEngine();

  // Returns the number of live keys, once WarmUpStep has counted them all. Any thread.
  std::optional<int64_t> key_total() const { return Serve()->total.Get(); }
  // Returns how many keys were put and deleted since the start. Any thread.
  KeyWrites key_writes() const { return {puts_.load(), deletes_.load()}; }

  // Makes the staged family `id` the state from now on (Engine::AdoptStagedKv). Its applied record
  // must be ahead of the current one. Reads in progress finish on the old state. Aborts if the new
  // state is damaged, since the snapshot was verified before. Apply thread only.
  void SwitchTo(uint64_t staged_id);

  // Reports all changes to `observer` from now on. The observer must outlive the store's last
  // Apply.
  void SetObserver(ChangeObserver* observer) { observer_ = observer; }
  // Returns whether there is an observer that wants changes now.
  bool is_observed() const {
    const ChangeObserver* const observer = observer_.load();
    return observer != nullptr && observer->WantsChanges();
  }

  // Holds past changes, or says that some of them are gone.
  struct History {
    // If not 0: `from` lies below this compact revision, and `changes` is null.
    int64_t compacted = 0;
    std::shared_ptr<const Changes> changes;
  };
  // Reads the changes of revisions from `request.from` on, until one of its limits is reached or
  // there are no more. Any thread; may wait for the disk.
  StatusOr<History> ReadHistory(const HistoryRequest& request) const;
  // The store begins a hold at each large revision that is observed. The observer must end it.
  HeldHistory* held_history() const { return &held_history_; }
  // Reads one version from memory and calls `use` with it, or with null if compaction has removed
  // it. Returns false, without a call, if the version would have to be read from disk. Any thread.
  bool UseVersionInMemory(std::string_view key, Revision revision,
                          const std::function<void(const KeyVersion*)>& use) const;

  // Returns the users, roles and rights as of the last Apply that returned, or a later one. Never
  // null.
  std::shared_ptr<const AuthState> auth() const;
  // Returns 0 while authentication is off, else a number that changes whenever users or roles
  // change. The number changes before any later write can be read. So if it is the same before and
  // after a read, the read has returned nothing that was written after a change of rights.
  uint64_t auth_stamp() const { return auth_stamp_.load(); }
  // Sets a function that the apply thread calls when auth_stamp() has changed, before
  // ChangeObserver learns of later writes. It must not block. Call this before the first Apply.
  void SetAuthObserver(std::function<void()> observer) { auth_observer_ = std::move(observer); }

  // Returns the quotas and the limits on clients (records/rules.h) as of the last Apply that returned.
  // Never null.
  std::shared_ptr<const Rules> rules() const;
  // Returns 0 while there are no rules, else a number that changes whenever they do. Takes no lock.
  // A later call of rules() returns the rules of that stamp, or newer ones.
  uint64_t rules_stamp() const { return rules_stamp_.load(); }
  // Returns the use of the prefixes that have quotas. It includes a write before its client is answered.
  PrefixCounts* prefix_counts() const { return prefix_counts_.get(); }
  // Completes the count of one of these prefixes, in one pass over its keys. Any thread; waits for
  // the disk, or for another thread's pass.
  Status CountPrefix(std::string_view prefix, const MayGoOn& may_go_on = nullptr) const;
  // Returns whether the session has come as far as this write, so that applying the write would change
  // no key. `now_ms` is the time of the ClusterClock. Any thread; may wait for the disk.
  StatusOr<bool> IsRepeated(const SessionRef& session, uint64_t now_ms) const;

  // Returns the last configuration applied, or nothing before the first.
  std::optional<Membership> Configuration() const;
  // Returns the calendar, which is empty until a leader has noted the time.
  Calendar calendar() const;
  // Returns the start of the last term whose first entry was applied since Open.
  TermStart term_start() const;
  // Returns a reader for the times of revisions.
  StatusOr<std::unique_ptr<RevisionTimes>> ReadTimes() const;
  // Returns the alarms that are raised.
  std::vector<etcdserverpb::AlarmMember> Alarms() const;

  // Says which kinds of alarm are raised. The alignment keeps an atomic of it free of locks.
  struct alignas(4) RaisedAlarms {
    bool no_space = false;      // by any member
    bool corrupt = false;       // for any member
    bool self_corrupt = false;  // for this member
  };
  // Takes no lock. The answer changes before anybody can see that the alarm's entry is applied.
  RaisedAlarms raised_alarms() const { return raised_alarms_.load(); }
  // Sets a function that the apply thread calls after a change of members, of their attributes or
  // of rights, before it answers any client. Call this before the first Apply.
  void SetClusterObserver(std::function<void()> observer) {
    cluster_observer_ = std::move(observer);
  }

  // Counts and logs `status` if it says that stored data is damaged, and returns it. Reads do this
  // themselves.
  Status NoteDamage(Status status) const;
  // Returns how many reads have met damaged data since the start.
  uint64_t damaged_reads() const { return damaged_reads_.load(); }

  // Holds the result of HashAt.
  struct Hash {
    uint32_t hash = 0;
    int64_t revision = 0;
    int64_t compact_revision = 0;
    // The hash of the leases, their keys, and the users and roles. These have no revisions, so the
    // hash is as of the applied index `leases_index`.
    uint32_t leases_hash = 0;
    Index leases_index;
  };
  // Returns a hash of the logical state at `revision` (0: the current one): every live key with its
  // value, lease, version and revisions, in order. The hash is equal on all nodes, whatever each
  // has compacted or flushed. Reads everything. Fails as a read at that revision would. Calls
  // `stop` now and then, and returns kCancelled if it returns true.
  StatusOr<Hash> HashAt(int64_t revision, const std::function<bool()>& stop) const;

  // Reads at one consistent revision. Errors: ErrCompacted; ErrFutureRevision; ErrReadTooLarge when
  // the answer would take more memory than `answer_bytes_max`; kCorruption, with the key, for a
  // record that fails its checksum.
  StatusOr<etcdserverpb::RangeResponse> Range(const etcdserverpb::RangeRequest& request,
                                              const ReadLimits& limits = {}) const;
  // Reads one key (no range_end), on a thread that must not wait. Returns nothing if that would
  // need a disk read, or is likely to, or would take long for another reason.
  std::optional<StatusOr<etcdserverpb::RangeResponse>> GetInMemory(
      const etcdserverpb::RangeRequest& request) const;
  // Runs a transaction for which IsReadOnly is true. The limits are for the whole of it.
  StatusOr<etcdserverpb::TxnResponse> ReadOnlyTxn(const etcdserverpb::TxnRequest& request,
                                                  const ReadLimits& limits = {}) const;

  // Call `read` with one consistent view, for questions that no request can ask. The second is for
  // one pass over much data, and leaves the caches alone.
  using ViewReader = std::function<Status(MvccView*, const ReadBounds&)>;
  Status ReadView(const MayGoOn& may_go_on, const ViewReader& read) const;
  Status ReadInBulk(const MayGoOn& may_go_on, const ViewReader& read) const;

  // Checks that one write may delete as much as `request`, a DeleteRangeRequest or a TxnRequest,
  // would delete now (delete_count.h). Reads the keys that it would delete, up to the limit.
  template <typename Request>
  Status CheckDeletes(const Request& request, const MayGoOn& may_go_on = nullptr,
                      const DeleteLimits& limits = {}) const;

  // The next four functions read leases as of the last Apply that returned. Any thread may call
  // them, and they may wait for the disk. They fail with kCorruption or with the disk's error.
  //
  // Returns the lease with this id, if it exists.
  StatusOr<std::optional<Lease>> FindLease(int64_t id) const;
  // Returns up to `max` leases by ascending id, from the first one whose id is above `after`.
  StatusOr<std::vector<Lease>> Leases(std::optional<int64_t> after, size_t max) const;
  // Writes the keys attached to a lease to `keys`, in byte order. Returns ErrReadTooLarge when they
  // take more than kReadAnswerBytesMax.
  Status EncodeLeaseKeys(int64_t id, const MayGoOn& may_go_on, EncodedKeys* keys) const;
  // Returns whether the lease has a key that is not in `keys`.
  StatusOr<bool> LeaseHasKeyOutside(int64_t id, const KeySet& keys) const;
  // Sets a function that the apply thread calls with what happened to leases: in order, when the
  // changes can be read, and before any client is answered. It must not block. Call this before the
  // first Apply.
  void SetLeaseObserver(std::function<void(std::vector<LeaseEvent>)> observer);

  // Returns the attributes that members published (name, client URLs), by node id. They are in
  // memory, so this never waits for the disk.
  std::vector<etcdserverpb::Member> Members() const;

 private:
  // Holds a column family and the bounds that its readers use (take_view.h explains their order).
  // They are one object, so that nobody can read one family with the bounds of another.
  struct Served {
    Served(FamilyHandle family, const LiveIndexLimits& live, const KeyCountLimits& limits,
           const AppliedRecord& applied)
        : kv(std::move(family)),
          keys({live.memory_bytes / 8 * 7, live.leaf_keys}, applied.revision),
          unversioned({live.memory_bytes / 8, live.leaf_keys},
                      static_cast<int64_t>(applied.position.index.value())),
          counts(limits, applied.revision),
          total(applied.revision),
          index(applied.position.index),
          revision(applied.revision),
          compact_revision(applied.compact_revision) {}

    const FamilyHandle kv;
    LiveIndex keys;
    LiveIndex unversioned;  // see tables/unversioned_records.h
    WarmUp keys_warm_up{"", ""};
    WarmUp leases_warm_up{std::string(1, kLeaseKeyKind), std::string(1, kLeaseKind + 1)};
    WarmUp sessions_warm_up{std::string(1, kSessionTimeKind), std::string(1, kSessionTimeKind + 1)};
    std::atomic<bool> is_warm{false};
    KeyCounts counts;
    KeyTotal total;
    std::atomic<Index> index;
    std::atomic<int64_t> revision;
    std::atomic<int64_t> compact_revision;
  };

  // Holds what a column family contains besides the data.
  struct Contents {
    AppliedRecord applied;
    ClusterState cluster;
    AuthState auth;
  };

  KvStore(Engine* engine, const KeyCountLimits& counts, const LiveIndexLimits& live,
          const SliceLimits& slices, FamilyHandle kv, Contents contents);

  static StatusOr<Contents> ReadContents(Engine* engine, const FamilyHandle& kv);
  std::shared_ptr<Served> Serve() const;
  std::pair<MvccView, ReadBounds> Take(
      const std::function<MvccView(const FamilyHandle&)>& make) const;
  // Calls `read` with a view for ranges, its bounds, and shortcuts that use the counts. Returns the
  // Status that `read` returns.
  template <typename Read>
  Status ReadRanges(const MayGoOn& may_go_on, const Read& read) const;
  KeyCounts::ReadChanges ChangesOf(const Served& served, MvccView* view) const;
  // Walks and counts up to `keys_max` keys from `begin` on. Returns where to go on, if anywhere.
  StatusOr<std::optional<std::string>> WalkKeys(Served* served, std::string_view begin,
                                                size_t keys_max, const MayGoOn& may_go_on) const;
  // Calls `read` with the UnversionedRecords, and returns the StatusOr that it returns.
  template <typename Read>
  auto WithLeases(const Read& read) const;
  bool GetRemembered(const etcdserverpb::RangeRequest& request, const rocksdb::ReadOptions& options,
                     etcdserverpb::RangeResponse* response) const;
  void Write(rocksdb::WriteBatch* batch);
  void CommitSlices(const AppliedRecord& after);
  void TellLeaseObserver(std::vector<LeaseEvent> events) const;
  void Publish(const AppliedRecord& applied, bool cluster_changed);
  void PublishAlarms();
  void TrackQuotas(bool has_same_keys);
  void PublishCluster();  // needs the mutex
  void PublishAuth(std::shared_ptr<const AuthState> auth);
  void Report(int64_t before, const std::vector<Change>& changes, bool complete,
              std::optional<KeyBounds> bounds = std::nullopt) const;
  void Install(FamilyHandle kv, Contents contents);

  Engine* const engine_;
  const KeyCountLimits count_limits_;
  const LiveIndexLimits live_limits_;
  const std::shared_ptr<PrefixCounts> prefix_counts_;
  std::function<void(std::vector<LeaseEvent>)> lease_observer_;
  std::function<void()> auth_observer_;
  std::function<void()> cluster_observer_;

  // Used by the apply thread only. Those from sessions_ to applying_ belong to one column family,
  // and are made anew for another.
  AppliedRecord current_;
  rocksdb::WriteBatch batch_;  // kept, so that the next batch reuses its memory
  SlicedBatch slices_;
  ClusterState cluster_;
  std::optional<SessionTable> sessions_;
  std::optional<LeaseTable> leases_;
  std::optional<Compactor> compactor_;
  Served* applying_ = nullptr;   // served_, without the mutex
  std::vector<Change> changes_;  // the current batch's changes, for the observer

  mutable HeldHistory held_history_;
  std::atomic<ChangeObserver*> observer_{nullptr};
  std::atomic<uint64_t> auth_stamp_{0};
  std::atomic<uint64_t> rules_stamp_{0};
  std::atomic<RaisedAlarms> raised_alarms_{RaisedAlarms()};
  mutable std::atomic<uint64_t> damaged_reads_{0};
  // These are about gets that the index can't answer, and the block cache.
  mutable MissRate cache_misses_{0};
  mutable std::atomic<uint32_t> gets_in_memory_{0};
  mutable std::atomic<uint32_t> gets_on_disk_{0};
  std::atomic<uint64_t> puts_{0};
  std::atomic<uint64_t> deletes_{0};

  // What readers use. All of it is guarded by mutex_, and changes together when the state is
  // replaced.
  mutable std::mutex mutex_;
  std::shared_ptr<Served> served_;
  AppliedRecord published_;
  ClusterState published_cluster_;
  uint64_t rule_changes_ = 0;
  TermStart term_start_;
  std::shared_ptr<const AuthState> auth_;
};

}  // namespace raftkv::store
