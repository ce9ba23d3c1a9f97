// The functions of KvStore that read, on any thread.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/options.h>
#include <rocksdb/snapshot.h>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "store/kv_store.h"
#include "store/mvcc/delete_count.h"
#include "store/mvcc/live_hash.h"
#include "store/mvcc/take_view.h"
#include "store/mvcc/txn.h"
#include "store/quotas/prefix_counts.h"
#include "store/records/session.h"
#include "store/tables/lease_reader.h"
#include "store/validate.h"

namespace raftkv::store {
namespace {

// In a store that is far larger than the block cache, most gets miss it. Trying the cache first then
// doubles a get's work, and so few blocks are used again that keeping all costs more than it saves. So only
// some gets do either. Blocks that are used often, such as those of the indexes, still get in.
constexpr double kMostlyMisses = 0.7;
constexpr uint32_t kGetsPerTry = 16;
constexpr uint32_t kGetsPerCachedBlock = 8;

// Picks one in `among` numbers, but in no rhythm that a client's cycle of keys could have too.
bool IsDrawn(uint32_t number, uint32_t among) {
  constexpr uint32_t kGoldenRatio = 0x9e3779b9;
  return number * kGoldenRatio < UINT32_MAX / among;
}

rocksdb::ReadOptions InMemoryOptions() {
  rocksdb::ReadOptions options;
  options.read_tier = rocksdb::kBlockCacheTier;
  return options;
}

StatusOr<KeyTotal::Stretch> CountStretch(MvccView* view, std::string_view begin, int64_t at,
                                         size_t keys_max) {
  KeyTotal::Stretch stretch;
  const auto add = [&](const KeyVersion& version) {
    if (std::cmp_less(stretch.keys, keys_max)) {
      ++stretch.keys;
    } else {
      stretch.next = version.key;
    }
    return !stretch.next.has_value();
  };
  RAFTKV_RETURN_IF_ERROR(view->Scan({.key = begin, .unbounded = true}, at, Values::kSkip, add));
  return stretch;
}

}  // namespace

std::pair<MvccView, ReadBounds> KvStore::Take(
    const std::function<MvccView(const FamilyHandle&)>& make) const {
  const std::shared_ptr<Served> served = Serve();
  StopCountingOnThisThread();
  return TakeView(served->revision, served->compact_revision, [&] { return make(served->kv); });
}

KeyCounts::ReadChanges KvStore::ChangesOf(const Served& served, MvccView* view) const {
  return
      [this, &served, view](int64_t after, int64_t to) -> std::optional<std::vector<CountChange>> {
        auto changes = ReadCountChanges(engine_->db(), served.kv, after, to, view);
        // Check for a compaction after the read, for the reason that take_view.h gives.
        if (!NoteDamage(changes.status()).ok() || after < served.compact_revision.load()) {
          return std::nullopt;
        }
        return *std::move(changes);
      };
}

template <typename Read>
Status KvStore::ReadRanges(const MayGoOn& may_go_on, const Read& read) const {
  const std::shared_ptr<Served> served = Serve();
  StopCountingOnThisThread();
  auto taken = TakeView(served->revision, served->compact_revision,
                        [&] { return MvccView::ForAll(engine_->db(), served->kv, &served->keys); });
  MvccView* const view = &taken.first;
  view->Supervise(&may_go_on);
  const KeyCounts::ReadChanges read_changes = ChangesOf(*served, view);
  RangeShortcuts shortcuts;
  shortcuts.count = [&](const KeyRange& range, int64_t at) {
    return served->counts.Count(view, range, at, read_changes);
  };
  return NoteDamage(read(view, taken.second, std::move(shortcuts)));
}

StatusOr<etcdserverpb::RangeResponse> KvStore::Range(const etcdserverpb::RangeRequest& request,
                                                     const ReadLimits& limits) const {
  etcdserverpb::RangeResponse response;
  AnswerRoom room = AnswerRoom::ForRead(limits.answer_bytes_max);
  const auto read = [&](MvccView* view, const ReadBounds& bounds, RangeShortcuts shortcuts) {
    shortcuts.skip_count = request.skip_count();
    shortcuts.page_bytes = limits.page_bytes;
    shortcuts.encoded = limits.encoded;
    return ReadRange(view, bounds, request, &room, &response, shortcuts);
  };
  if (limits.encoded != nullptr) limits.encoded->Clear();
  Status status;
  if (request.range_end().empty()) {
    StopCountingOnThisThread();
    const bool is_plain =
        limits.encoded == nullptr && limits.answer_bytes_max == kReadAnswerBytesMax;
    if (is_plain && GetRemembered(request, {}, &response)) return response;
    const bool caches =
        cache_misses_.share() < kMostlyMisses || IsDrawn(++gets_on_disk_, kGetsPerCachedBlock);
    auto [view, bounds] =
        Take([&](const FamilyHandle& kv) { return MvccView::ForKey(engine_->db(), kv, caches); });
    status = NoteDamage(read(&view, bounds, {}));
  } else {
    status = ReadRanges(limits.may_go_on, read);
  }
  if (status.ok() && room.given_up()) status = ErrReadTooLarge(limits.answer_bytes_max);
  RAFTKV_RETURN_IF_ERROR(status);
  return response;
}

// Answers a get of a key's newest version, if the index knows which version that is. This needs no
// iterator that searches every level. Returns false if it can't answer, for whatever reason; the
// caller then searches.
bool KvStore::GetRemembered(const etcdserverpb::RangeRequest& request,
                            const rocksdb::ReadOptions& options,
                            etcdserverpb::RangeResponse* response) const {
  if (request.revision() > 0) return false;
  const std::shared_ptr<Served> served = Serve();
  const ReadBounds bounds{.revision = served->revision.load()};
  std::optional<KeyVersion> version;
  std::string value;
  if (!served->keys.TryFind(request.key(), bounds.revision, &version, &value)) return false;
  rocksdb::PinnableSlice bytes;
  if (version && version->apart_bytes != 0) {
    const auto whole = ReadVersion(engine_->db(), options, served->kv, request.key(), version->mod,
                                   &bytes, version->apart_bytes);
    if (!whole.ok() || !*whole) return false;
    version = *whole;
  }
  AnswerOneKey(version ? &*version : nullptr, bounds, request, response);
  return true;
}

std::optional<StatusOr<etcdserverpb::RangeResponse>> KvStore::GetInMemory(
    const etcdserverpb::RangeRequest& request) const {
  RAFTKV_CHECK(request.range_end().empty(), "a range may take long");
  StopCountingOnThisThread();
  etcdserverpb::RangeResponse response;
  if (GetRemembered(request, InMemoryOptions(), &response)) return response;
  const bool is_sample = cache_misses_.share() >= kMostlyMisses;
  if (is_sample && !IsDrawn(++gets_in_memory_, kGetsPerTry)) return std::nullopt;
  auto [view, bounds] =
      Take([this](const FamilyHandle& kv) { return MvccView::ForKeyInMemory(engine_->db(), kv); });
  AnswerRoom room = AnswerRoom::ForRead();
  const Status status = ReadRange(&view, bounds, request, &room, &response);
  cache_misses_.Add(view.missed(), is_sample ? kGetsPerTry : 1);
  if (view.missed()) return std::nullopt;
  if (!status.ok()) return NoteDamage(status);
  return response;
}

StatusOr<etcdserverpb::TxnResponse> KvStore::ReadOnlyTxn(const etcdserverpb::TxnRequest& request,
                                                         const ReadLimits& limits) const {
  RAFTKV_CHECK(IsReadOnly(request), "a transaction with writes was not proposed");
  etcdserverpb::TxnResponse response;
  const auto read = [&](MvccView* view, const ReadBounds& bounds, RangeShortcuts shortcuts) {
    shortcuts.encoded = limits.encoded;
    Transaction transaction(view, bounds, AnswerRoom::ForRead(limits.answer_bytes_max),
                            std::move(shortcuts));
    RAFTKV_RETURN_IF_ERROR(transaction.Run(request, &response));
    return transaction.room().given_up() ? ErrReadTooLarge(limits.answer_bytes_max) : Status::Ok();
  };
  RAFTKV_RETURN_IF_ERROR(ReadRanges(limits.may_go_on, read));
  return response;
}

template <typename Request>
Status KvStore::CheckDeletes(const Request& request, const MayGoOn& may_go_on,
                             const DeleteLimits& limits) const {
  DeleteLimits with_disk = limits;
  if (!limits.free_bytes) {
    with_disk.free_bytes = [this] {
      const StatusOr<uint64_t> bytes = engine_->FreeBytes();
      return bytes.ok() ? *bytes : UINT64_MAX;
    };
  }
  return ReadView(may_go_on, [&](MvccView* view, const ReadBounds& bounds) {
    return store::CheckDeletes(view, bounds.revision, request, with_disk);
  });
}

template Status KvStore::CheckDeletes(const etcdserverpb::DeleteRangeRequest&, const MayGoOn&,
                                      const DeleteLimits&) const;
template Status KvStore::CheckDeletes(const etcdserverpb::TxnRequest&, const MayGoOn&,
                                      const DeleteLimits&) const;

StatusOr<KvStore::History> KvStore::ReadHistory(const HistoryRequest& request) const {
  const std::shared_ptr<Served> served = Serve();
  StopCountingOnThisThread();
  // In this order, for the reasons that take_view.h gives.
  const int64_t revision = served->revision.load();
  rocksdb::ManagedSnapshot snapshot(engine_->db());
  History history;
  const int64_t compact_revision = served->compact_revision.load();
  // A compaction at `from` itself removes the versions that it replaced.
  if (request.may_use_held && request.from <= compact_revision) {
    if (const auto view = held_history_.Find(request.from)) {
      auto held = store::ReadHistory(engine_->db(), view->kv, view->snapshot->snapshot(), request,
                                     std::min(view->last, std::max(revision, request.from - 1)));
      if (!held.ok()) return NoteDamage(held.status());
      history.changes = *std::move(held);
      return history;
    }
  }
  if (request.from < compact_revision) {
    history.compacted = compact_revision;
    return history;
  }
  auto changes = store::ReadHistory(engine_->db(), served->kv, snapshot.snapshot(), request,
                                    std::max(revision, request.from - 1));
  if (!changes.ok()) return NoteDamage(changes.status());
  history.changes = *std::move(changes);
  return history;
}

bool KvStore::UseVersionInMemory(std::string_view key, Revision revision,
                                 const std::function<void(const KeyVersion*)>& use) const {
  rocksdb::PinnableSlice bytes;
  const auto version =
      ReadVersion(engine_->db(), InMemoryOptions(), Serve()->kv, key, revision, &bytes);
  if (!version.ok()) return false;
  use(*version ? &**version : nullptr);
  return true;
}

Status KvStore::ReadView(const MayGoOn& may_go_on, const ViewReader& read) const {
  return ReadRanges(may_go_on, [&](MvccView* view, const ReadBounds& bounds,
                                   const RangeShortcuts&) { return read(view, bounds); });
}

Status KvStore::ReadInBulk(const MayGoOn& may_go_on, const ViewReader& read) const {
  auto [view, bounds] = Take([this](const FamilyHandle& kv) {
    return MvccView::ForBulk(engine_->db(), kv, engine_->readahead_bytes());
  });
  view.Supervise(&may_go_on);
  return NoteDamage(read(&view, bounds));
}

Status KvStore::CountPrefix(std::string_view prefix, const MayGoOn& may_go_on) const {
  while (const std::shared_ptr<std::mutex> turn = prefix_counts_->TurnToCount(prefix)) {
    const std::lock_guard lock(*turn);
    const std::optional<PrefixCounts::Pass> pass = prefix_counts_->BeginPass(prefix);
    if (!pass) break;
    RAFTKV_RETURN_IF_ERROR(ReadInBulk(may_go_on, [&](MvccView* view, const ReadBounds& bounds) {
      // A compaction has come between the two steps. The next pass has a newer revision.
      if (bounds.compact_revision > pass->revision) return Status::Ok();
      return prefix_counts_->RunPass(*pass, view);
    }));
  }
  return Status::Ok();
}

StatusOr<bool> KvStore::IsRepeated(const SessionRef& session, uint64_t now_ms) const {
  const std::shared_ptr<Served> served = Serve();
  const std::string key = SessionKey(session.client);
  rocksdb::PinnableSlice bytes;
  const rocksdb::Status status = engine_->db()->Get({}, served->kv.get(), key, &bytes);
  if (status.IsNotFound()) return false;
  RAFTKV_RETURN_IF_ERROR(NoteDamage(FromRocksDb(status, "kv: read a session")));
  const StatusOr<SessionRecord> record = DecodeSessionRecord(key, bytes.ToStringView());
  if (!record.ok()) return NoteDamage(record.status());
  // An expired record stays until the next write in a session, and then number 1 begins a new session.
  const bool has_expired = now_ms > record->last_used_ms + applied().session_limits.ttl_ms;
  return session.sequence <= record->sequence && !(has_expired && session.sequence == 1);
}

StatusOr<KvStore::Hash> KvStore::HashAt(int64_t revision, const std::function<bool()>& stop) const {
  Hash hash;
  const auto hash_keys = [&](MvccView* view, const ReadBounds& bounds) -> Status {
    RAFTKV_RETURN_IF_ERROR(CheckReadRevision(revision, bounds));
    hash.revision = revision > 0 ? revision : bounds.revision;
    hash.compact_revision = bounds.compact_revision;
    RAFTKV_ASSIGN_OR_RETURN(hash.hash, HashLiveKeys(view, hash.revision, stop));
    return Status::Ok();
  };
  RAFTKV_RETURN_IF_ERROR(ReadInBulk(/*may_go_on=*/nullptr, hash_keys));
  RAFTKV_ASSIGN_OR_RETURN(const UnversionedHash leases,
                          HashUnversioned(engine_->db(), Serve()->kv, stop));
  hash.leases_hash = leases.hash;
  hash.leases_index = leases.applied;
  return hash;
}

template <typename Read>
auto KvStore::WithLeases(const Read& read) const {
  const std::shared_ptr<Served> served = Serve();
  return read(UnversionedRecords(engine_->db(), served->kv, &served->unversioned, served->index));
}

StatusOr<std::optional<Lease>> KvStore::FindLease(int64_t id) const {
  return ReadLease(engine_->db(), Serve()->kv, id);
}

StatusOr<std::vector<Lease>> KvStore::Leases(std::optional<int64_t> after, size_t max) const {
  return WithLeases(
      [&](const UnversionedRecords& records) { return ReadLeases(records, after, max); });
}

Status KvStore::EncodeLeaseKeys(int64_t id, const MayGoOn& may_go_on, EncodedKeys* keys) const {
  const auto add = [&](std::string_view key) -> StatusOr<bool> {
    keys->AddLeaseKey(key);
    if (keys->bytes() > kReadAnswerBytesMax) return ErrReadTooLarge(kReadAnswerBytesMax);
    if (may_go_on({.keys = static_cast<size_t>(keys->keys()), .kept = keys->bytes()})) return true;
    return ErrReadCancelled();
  };
  RAFTKV_RETURN_IF_ERROR(WithLeases(
      [&](const UnversionedRecords& records) { return records.ForEachLeaseKey(id, "", add); }));
  keys->EndList();
  return Status::Ok();
}

StatusOr<bool> KvStore::LeaseHasKeyOutside(int64_t id, const KeySet& keys) const {
  const auto check = [&](const UnversionedRecords& records) {
    return store::LeaseHasKeyOutside(
        std::bind_front(&UnversionedRecords::ForEachLeaseKey, &records, id), keys);
  };
  // A list of leases asks this of each, and opening an iterator costs more with every table.
  const std::shared_ptr<Served> served = Serve();
  StatusOr<bool> known =
      check(UnversionedRecords(/*db=*/nullptr, served->kv, &served->unversioned, served->index));
  return known.ok() ? known : WithLeases(check);
}

StatusOr<std::optional<std::string>> KvStore::WalkKeys(Served* served, std::string_view begin,
                                                       size_t keys_max,
                                                       const MayGoOn& may_go_on) const {
  return served->total.Step(begin, [&](int64_t at) -> StatusOr<KeyTotal::Stretch> {
    // Once the store is warm, the index is left to what clients read.
    LiveIndex* const live = served->is_warm ? nullptr : &served->keys;
    MvccView view = MvccView::ForWarmUp(engine_->db(), served->kv, live);
    // The view may lack versions of a compacted revision (take_view.h). The next step has a newer one.
    if (served->compact_revision > at) return KeyTotal::Stretch{.next = std::string(begin)};
    view.Supervise(&may_go_on);
    if (live == nullptr) return CountStretch(&view, begin, at, keys_max);
    // Without room, the index takes only aged ranges. Of the others, at least keep the counts.
    StatusOr<KeyTotal::Stretch> scanned =
        live->has_room()
            ? CountStretch(&view, begin, at, keys_max)
            : served->counts.CountAhead(&view, begin, at, keys_max, ChangesOf(*served, &view));
    if (scanned.status().code() != Code::kCancelled) return scanned;
    // The scan has ended among dead records, but the index has learned what came before them.
    KeyTotal::Stretch learned;
    learned.next = live->Count(begin, "", at, &learned.keys);
    if (learned.next && *learned.next == begin) return scanned;
    return learned;
  });
}

WarmUpPace KvStore::WarmUpStep(const MayGoOn& may_go_on, size_t keys_per_step) const {
  const std::shared_ptr<Served> served = Serve();
  StopCountingOnThisThread();
  const auto walk_records = [&](std::string_view begin, std::string_view end,
                                size_t records_max) -> StatusOr<std::optional<std::string>> {
    const UnversionedRecords records(engine_->db(), served->kv, &served->unversioned,
                                     served->index);
    const auto go_on = [](std::string_view, std::string_view) { return true; };
    RAFTKV_RETURN_IF_ERROR(records.Walk(begin, end, go_on, records_max));
    return std::optional<std::string>();
  };
  const auto walk_keys = [&](std::string_view begin, std::string_view, size_t records_max) {
    return WalkKeys(served.get(), begin, keys_per_step, [&](const ScanWork& work) {
      return work.keys < records_max && (!may_go_on || may_go_on(work));
    });
  };
  if (!served->is_warm) {
    if (served->sessions_warm_up.Step(&served->unversioned, walk_records) ||
        served->leases_warm_up.Step(&served->unversioned, walk_records) ||
        served->keys_warm_up.Step(&served->keys, walk_keys)) {
      return WarmUpPace::kAtOnce;
    }
    served->is_warm = true;
  } else if (const std::optional<std::string> rest = served->total.first_uncounted()) {
    // These steps can be longer, because the index need not keep up with the writes. Damage is left
    // for reads and the comparison of members to report.
    if (!WalkKeys(served.get(), *rest, 4 * keys_per_step, may_go_on).ok())
      return WarmUpPace::kAfterError;
  }
  return served->total.Get().has_value() ? WarmUpPace::kDone : WarmUpPace::kSlowly;
}

void KvStore::FitIndexToEngine() {
  const std::shared_ptr<Served> served = Serve();
  const size_t bytes = engine_->live_index_bytes();
  served->keys.LimitMemory(bytes / 8 * 7);
  served->unversioned.LimitMemory(bytes / 8);
  served->counts.LimitMemory(std::clamp<size_t>(bytes / 2, 2 << 20, KeyCountLimits().memory_bytes));
}

size_t KvStore::live_index_bytes() const {
  const std::shared_ptr<Served> served = Serve();
  return served->keys.memory() + served->unversioned.memory();
}

}  // namespace raftkv::store
