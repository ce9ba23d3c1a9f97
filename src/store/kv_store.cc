#include "store/kv_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>
#include <rocksdb/slice.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/write_batch.h>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/mutation.h"
#include "store/batch_applier.h"
#include "store/engine/iterator.h"
#include "store/mvcc/delete_count.h"
#include "store/mvcc/live_hash.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/range_read.h"
#include "store/mvcc/take_view.h"
#include "store/mvcc/txn.h"
#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/tables/auth_reader.h"
#include "store/tables/bounded_iterator.h"
#include "store/tables/lease_reader.h"
#include "store/validate.h"

namespace raftkv::store {
namespace {

constexpr uint8_t kNoSpaceBit = 1;
constexpr uint8_t kCorruptBit = 2;
constexpr uint8_t kSelfCorruptBit = 4;

// Whether the column family holds anything at all.
StatusOr<bool> IsEmpty(Engine* engine, const FamilyHandle& kv) {
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  const auto it = OpenIterator(engine->db(), kv.get(), options);
  it->SeekToFirst();
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: look for the first key"));
  return !it->Valid();
}

// The newest revision in the index; 0 when there is none.
StatusOr<int64_t> NewestIndexed(Engine* engine, const FamilyHandle& kv) {
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  const auto it = OpenIterator(engine->db(), kv.get(), options);
  it->SeekForPrev(std::string(1, kRevisionKind + 1));
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: look for the newest revision"));
  if (!it->Valid() || it->key().ToStringView().front() != kRevisionKind) return int64_t{0};
  Revision revision;
  RAFTKV_RETURN_IF_ERROR(DecodeRevisionKey(it->key().ToStringView(), &revision));
  return revision.main;
}

// The applied record and the data are written together, so they must tell the same story.
Status CheckAgainstData(Engine* engine, const FamilyHandle& kv, const AppliedRecord& applied) {
  RAFTKV_ASSIGN_OR_RETURN(const int64_t newest, NewestIndexed(engine, kv));
  if (applied.FitsNewestChange(newest)) return Status::Ok();
  return {Code::kCorruption,
          "kv: the applied record says revision " + std::to_string(applied.revision) +
              ", but the newest change in the revision index is of " + std::to_string(newest)};
}

rocksdb::ReadOptions InMemoryOptions() {
  rocksdb::ReadOptions options;
  options.read_tier = rocksdb::kBlockCacheTier;
  return options;
}

// Keeps the memory, unless that would hold on to what one large batch took.
void ClearForReuse(rocksdb::WriteBatch* batch) {
  constexpr size_t kBytesKept = 4 << 20;
  if (batch->GetDataSize() > kBytesKept) {
    *batch = rocksdb::WriteBatch();
  } else {
    batch->Clear();
  }
}

}  // namespace

StatusOr<KvStore::Contents> KvStore::ReadContents(Engine* engine, const FamilyHandle& kv) {
  std::string bytes;
  const rocksdb::Status status =
      engine->db()->Get(rocksdb::ReadOptions(), kv.get(), AppliedKey(), &bytes);
  Contents contents;
  if (status.IsNotFound()) {
    RAFTKV_ASSIGN_OR_RETURN(const bool empty, IsEmpty(engine, kv));
    if (!empty) {
      return Status(Code::kCorruption,
                    "kv: there is data, but no applied record to say what it stands for");
    }
  } else {
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "kv: read the applied record"));
    RAFTKV_ASSIGN_OR_RETURN(contents.applied, DecodeAppliedRecord(bytes));
    RAFTKV_RETURN_IF_ERROR(CheckAgainstData(engine, kv, contents.applied));
  }
  RAFTKV_ASSIGN_OR_RETURN(contents.cluster, ReadClusterState(engine->db(), kv));
  RAFTKV_RETURN_IF_ERROR(ReadMembers(engine, kv).status());
  RAFTKV_ASSIGN_OR_RETURN(contents.auth, ReadAuthState(engine->db(), kv));
  if (contents.auth.revision() != contents.applied.auth_revision) {
    return Status(Code::kCorruption, "kv: the applied record says auth revision " +
                                         std::to_string(contents.applied.auth_revision) +
                                         ", but the users and roles are of " +
                                         std::to_string(contents.auth.revision()));
  }
  return contents;
}

StatusOr<std::unique_ptr<KvStore>> KvStore::Open(Engine* engine, const KeyCountLimits& counts) {
  FamilyHandle kv = engine->kv();
  RAFTKV_ASSIGN_OR_RETURN(Contents contents, ReadContents(engine, kv));
  return std::unique_ptr<KvStore>(new KvStore(engine, counts, std::move(kv), std::move(contents)));
}

KvStore::KvStore(Engine* engine, const KeyCountLimits& counts, FamilyHandle kv, Contents contents)
    : engine_(engine), count_limits_(counts) {
  Install(std::move(kv), std::move(contents));
}

void KvStore::Install(FamilyHandle kv, Contents contents) {
  current_ = contents.applied;
  cluster_ = std::move(contents.cluster);
  sessions_.emplace(engine_->db(), kv);
  leases_.emplace(engine_->db(), kv);
  compactor_.emplace(engine_->db(), kv);
  newest_ = std::make_shared<NewestVersions>(engine_->newest_versions_bytes());
  auto served = std::make_shared<Served>(std::move(kv), newest_, count_limits_, current_);
  counts_ = &served->counts;
  PublishAuth(std::make_shared<const AuthState>(std::move(contents.auth)));
  PublishAlarms();
  std::lock_guard lock(mutex_);
  served_ = std::move(served);
  published_ = current_;
  published_cluster_ = cluster_;
}

void KvStore::SwitchTo(uint64_t staged_id) {
  Status status = engine_->AdoptStagedKv(staged_id);
  RAFTKV_CHECK(status.ok(), "switching to a snapshot: " + status.ToString());
  FamilyHandle kv = engine_->kv();
  StatusOr<Contents> contents = ReadContents(engine_, kv);
  RAFTKV_CHECK(contents.ok(), "the state of a snapshot: " + contents.status().ToString());
  RAFTKV_CHECK(contents->applied.position.index > current_.position.index,
               "a snapshot of index " + std::to_string(contents->applied.position.index.value()) +
                   " is not ahead of the applied index " +
                   std::to_string(current_.position.index.value()));
  const int64_t before = current_.revision;
  Install(std::move(kv), std::move(contents).value());
  if (cluster_observer_) cluster_observer_();
  Report(before, {}, /*complete=*/false);
  TellLeaseObserver({{LeaseEvent::Kind::kReplaced}});
}

// Reports the revisions after `before`. The observer gets copies: the batch's own memory is about to
// go.
void KvStore::Report(int64_t before, const std::vector<Change>& changes, bool complete) const {
  ChangeObserver* const observer = observer_.load();
  if (observer == nullptr || current_.revision == before || !observer->WantsChanges()) return;
  size_t bytes = 0;
  for (const Change& change : changes) {
    bytes += change.version.key.size() + change.version.value.size();
  }
  auto report = std::make_shared<Changes>(before + 1, current_.revision, bytes);
  report->complete = complete;
  report->list.reserve(changes.size());
  for (const Change& change : changes) {
    report->list.push_back({report->Keep(change.version), change.previous});
  }
  observer->OnChanges(std::move(report));
}

AppliedRecord KvStore::applied() const {
  std::lock_guard lock(mutex_);
  return published_;
}

std::shared_ptr<KvStore::Served> KvStore::Serve() const {
  std::lock_guard lock(mutex_);
  return served_;
}

int64_t KvStore::revision() const { return Serve()->revision.load(); }
int64_t KvStore::compact_revision() const { return Serve()->compact_revision.load(); }

StatusOr<AppliedRecord> KvStore::DurableApplied() const {
  if (Mutated(Mutation::kCutBeyondDurable)) return applied();
  const StatusOr<std::string> bytes = engine_->GetFlushedKv(AppliedKey());
  if (!bytes.ok()) {
    if (bytes.status().code() == Code::kNotFound) return AppliedRecord{};
    return bytes.status();
  }
  return DecodeAppliedRecord(*bytes);
}

size_t KvStore::ApplySome(std::span<const Entry> entries, size_t first,
                          const std::vector<bool>& awaited, std::vector<ApplyResult>* results) {
  StopCountingOnThisThread();
  const ChangeObserver* const observer = observer_.load();
  const bool observed = observer != nullptr && observer->WantsChanges();
  changes_.clear();
  BatchApplier applier(engine_, &*sessions_, &*leases_, &cluster_, newest_.get(), current_, auth(),
                       &batch_, observed ? &changes_ : nullptr);
  size_t next = first;
  do {
    applier.Apply(entries[next], awaited[next], &(*results)[next]);
  } while (++next < entries.size() && !applier.full());
  applier.Finish();
  const std::shared_ptr<const AuthState> changed_auth = applier.ChangedAuth();
  if (changed_auth) PublishAuth(changed_auth);
  Write(&batch_);
  ClearForReuse(&batch_);
  if (Mutated(Mutation::kAppliedApart) && entries[next - 1].index.value() % 2 == 0) {
    rocksdb::WriteBatch apart;
    (void)apart.Put(engine_->kv().get(), AppliedKey(), EncodeAppliedRecord(applier.applied()));
    Write(&apart);
  }
  const int64_t before = current_.revision;
  // Watches must read past a raise in the store, which tells them of the compaction.
  const bool was_raised = applier.applied().bumped_to != current_.bumped_to;
  current_ = applier.applied();
  counts_->Follow(applier.written(), current_.revision);
  if (applier.cluster_changed()) PublishAlarms();
  Publish(current_, applier.cluster_changed());
  if ((applier.cluster_changed() || changed_auth) && cluster_observer_) cluster_observer_();
  Report(before, changes_, observed && !was_raised);
  TellLeaseObserver(std::move(applier.lease_events()));
  return next;
}

void KvStore::Apply(std::span<const Entry> entries, const std::vector<bool>& awaited,
                    std::vector<ApplyResult>* results) {
  results->clear();
  results->resize(entries.size());
  for (size_t next = 0; next < entries.size();) next = ApplySome(entries, next, awaited, results);
}

void KvStore::Apply(std::span<const Entry> entries, std::vector<ApplyResult>* results) {
  Apply(entries, std::vector<bool>(entries.size(), true), results);
}

bool KvStore::CompactStep(size_t versions_max) {
  if (current_.compacted_to >= current_.compact_revision) return false;
  rocksdb::WriteBatch batch;
  const bool more = compactor_->Step(versions_max, &current_, &batch);
  const rocksdb::Status status =
      batch.Put(engine_->kv().get(), AppliedKey(), EncodeAppliedRecord(current_));
  RAFTKV_CHECK(status.ok(), status.ToString());
  Write(&batch);
  Publish(current_, /*cluster_changed=*/false);
  return more;
}

void KvStore::Write(rocksdb::WriteBatch* batch) {
  rocksdb::WriteOptions options;
  // The Raft log brings back what a crash takes from the memtable, and the applied record in this
  // very batch says from where; writing it to RocksDB's log as well would double the bytes.
  options.disableWAL = true;
  const rocksdb::Status status = engine_->db()->Write(options, batch);
  // Whether any of it is readable now is unknown. The restart starts from what is flushed.
  RAFTKV_CHECK(status.ok(), "writing applied state: " + status.ToString() +
                                "; nothing acknowledged is lost, once the cause is gone (a full "
                                "disk: make room) start the node again");
}

void KvStore::Publish(const AppliedRecord& applied, bool cluster_changed) {
  std::lock_guard lock(mutex_);
  if (cluster_changed) published_cluster_ = cluster_;
  served_->revision.store(applied.revision);
  served_->compact_revision.store(applied.compact_revision);
  published_ = applied;
}

void KvStore::PublishAlarms() {
  uint8_t bits = 0;
  for (const Alarm& alarm : cluster_.alarms) {
    if (alarm.type == etcdserverpb::NOSPACE) bits |= kNoSpaceBit;
    if (alarm.type != etcdserverpb::CORRUPT) continue;
    bits |= kCorruptBit;
    if (alarm.member == engine_->identity().node) bits |= kSelfCorruptBit;
  }
  raised_alarms_ = bits;
}

KvStore::RaisedAlarms KvStore::raised_alarms() const {
  const uint8_t bits = raised_alarms_.load();
  return {.no_space = (bits & kNoSpaceBit) != 0,
          .corrupt = (bits & kCorruptBit) != 0,
          .self_corrupt = (bits & kSelfCorruptBit) != 0};
}

Status KvStore::NoteDamage(Status status) const {
  // Only the first is logged, because clients may repeat the read without end.
  if (status.code() == Code::kCorruption && damaged_reads_.fetch_add(1) == 0) {
    LogError("this member's data is damaged, so replace the member: {}", status.message());
  }
  return status;
}

void KvStore::PublishAuth(std::shared_ptr<const AuthState> auth) {
  // Disabling raises the revision, so that no two states with rights have the same stamp.
  const uint64_t stamp = auth->enabled() ? auth->revision() : 0;
  {
    std::lock_guard lock(mutex_);
    auth_ = std::move(auth);
  }
  if (auth_stamp_.exchange(stamp) != stamp && auth_observer_) auth_observer_();
}

std::shared_ptr<const AuthState> KvStore::auth() const {
  std::lock_guard lock(mutex_);
  return auth_;
}

std::pair<MvccView, ReadBounds> KvStore::Take(
    const std::function<MvccView(const FamilyHandle&)>& make) const {
  const std::shared_ptr<Served> served = Serve();
  StopCountingOnThisThread();
  return TakeView(served->revision, served->compact_revision, [&] { return make(served->kv); });
}

StatusOr<etcdserverpb::RangeResponse> KvStore::Range(const etcdserverpb::RangeRequest& request,
                                                     const ReadLimits& limits) const {
  const std::shared_ptr<Served> served = Serve();
  StopCountingOnThisThread();
  auto [view, bounds] = TakeView(served->revision, served->compact_revision, [&] {
    return request.range_end().empty() ? MvccView::ForKey(engine_->db(), served->kv)
                                       : MvccView::ForAll(engine_->db(), served->kv);
  });
  view.Supervise(&limits.may_go_on);
  RangeShortcuts shortcuts{.skip_count = request.skip_count(), .page_bytes = limits.page_bytes};
  if (!request.range_end().empty()) {
    shortcuts.count = std::bind_front(&KvStore::Count, this, served.get(), &view);
  }
  etcdserverpb::RangeResponse response;
  AnswerRoom room = AnswerRoom::ForRead(limits.answer_bytes_max);
  RAFTKV_RETURN_IF_ERROR(
      NoteDamage(ReadRange(&view, bounds, request, &room, &response, shortcuts)));
  if (room.given_up()) return ErrReadTooLarge(limits.answer_bytes_max);
  return response;
}

StatusOr<int64_t> KvStore::Count(Served* served, MvccView* view, const KeyRange& range,
                                 int64_t at) const {
  const auto read_changes = [&](int64_t after,
                                int64_t to) -> std::optional<std::vector<CountChange>> {
    auto changes = ReadCountChanges(engine_->db(), served->kv, after, to, view);
    // Check for a compaction after the read, for the reason that take_view.h gives.
    if (!NoteDamage(changes.status()).ok() || after < served->compact_revision.load()) {
      return std::nullopt;
    }
    return *std::move(changes);
  };
  return served->counts.Count(view, range, at, read_changes);
}

// Answers a get of a key's newest version, if the apply thread remembers which version that is.
// This looks up one record, and needs no iterator that searches every level. Returns false if it
// can't answer, for whatever reason; the caller then searches.
//
// The revision is read first: whatever was written up to it had been stored by then, so that what
// is remembered is the newest version at that revision, unless it is newer still.
bool KvStore::GetRemembered(const etcdserverpb::RangeRequest& request,
                            etcdserverpb::RangeResponse* response) const {
  if (request.revision() > 0) return false;
  const std::shared_ptr<Served> served = Serve();
  const ReadBounds bounds{.revision = served->revision.load()};
  Revision mod;
  bool tombstone = false;
  if (!served->newest->FindRevision(request.key(), &mod, &tombstone)) return false;
  if (mod.main > bounds.revision) return false;
  if (tombstone) {
    AnswerOneKey(nullptr, bounds, request, response);
    return true;
  }
  rocksdb::PinnableSlice bytes;
  const auto version =
      ReadVersion(engine_->db(), InMemoryOptions(), served->kv, request.key(), mod, &bytes);
  if (!version.ok() || !*version) return false;
  AnswerOneKey(&**version, bounds, request, response);
  return true;
}

std::optional<StatusOr<etcdserverpb::RangeResponse>> KvStore::GetInMemory(
    const etcdserverpb::RangeRequest& request) const {
  RAFTKV_CHECK(request.range_end().empty(), "a range may take long");
  StopCountingOnThisThread();
  etcdserverpb::RangeResponse response;
  if (GetRemembered(request, &response)) return response;
  auto [view, bounds] =
      Take([this](const FamilyHandle& kv) { return MvccView::ForKeyInMemory(engine_->db(), kv); });
  AnswerRoom room = AnswerRoom::ForRead();
  const Status status = ReadRange(&view, bounds, request, &room, &response);
  if (view.missed()) return std::nullopt;
  if (!status.ok()) return NoteDamage(status);
  return response;
}

StatusOr<etcdserverpb::TxnResponse> KvStore::ReadOnlyTxn(const etcdserverpb::TxnRequest& request,
                                                         const ReadLimits& limits) const {
  RAFTKV_CHECK(IsReadOnly(request), "a transaction with writes was not proposed");
  auto [view, bounds] =
      Take([this](const FamilyHandle& kv) { return MvccView::ForAll(engine_->db(), kv); });
  view.Supervise(&limits.may_go_on);
  etcdserverpb::TxnResponse response;
  Transaction transaction(&view, bounds, AnswerRoom::ForRead(limits.answer_bytes_max));
  RAFTKV_RETURN_IF_ERROR(NoteDamage(transaction.Run(request, &response)));
  if (transaction.room().given_up()) return ErrReadTooLarge(limits.answer_bytes_max);
  return response;
}

template <typename Request>
Status KvStore::CheckDeletes(const Request& request, const MayGoOn& may_go_on) const {
  auto [view, bounds] =
      Take([this](const FamilyHandle& kv) { return MvccView::ForAll(engine_->db(), kv); });
  view.Supervise(&may_go_on);
  return NoteDamage(store::CheckDeletes(&view, bounds.revision, request));
}

template Status KvStore::CheckDeletes(const etcdserverpb::DeleteRangeRequest&,
                                      const MayGoOn&) const;
template Status KvStore::CheckDeletes(const etcdserverpb::TxnRequest&, const MayGoOn&) const;

StatusOr<KvStore::History> KvStore::ReadHistory(const HistoryRequest& request) const {
  const std::shared_ptr<Served> served = Serve();
  StopCountingOnThisThread();
  // In this order, for the reasons that take_view.h gives.
  const int64_t revision = served->revision.load();
  rocksdb::ManagedSnapshot snapshot(engine_->db());
  History history;
  const int64_t compact_revision = served->compact_revision.load();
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

std::optional<Membership> KvStore::Configuration() const {
  std::lock_guard lock(mutex_);
  return published_cluster_.configuration;
}

std::vector<etcdserverpb::AlarmMember> KvStore::Alarms() const {
  std::vector<etcdserverpb::AlarmMember> alarms;
  std::lock_guard lock(mutex_);
  for (const Alarm& alarm : published_cluster_.alarms) {
    etcdserverpb::AlarmMember& member = alarms.emplace_back();
    member.set_memberid(alarm.member.value());
    member.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
  }
  return alarms;
}

StatusOr<KvStore::Hash> KvStore::HashAt(int64_t revision, const std::function<bool()>& stop) const {
  auto [view, bounds] =
      Take([this](const FamilyHandle& kv) { return MvccView::ForBulk(engine_->db(), kv); });
  RAFTKV_RETURN_IF_ERROR(CheckReadRevision(revision, bounds));
  Hash hash;
  hash.revision = revision > 0 ? revision : bounds.revision;
  hash.compact_revision = bounds.compact_revision;
  const StatusOr<uint32_t> keys = HashLiveKeys(&view, hash.revision, stop);
  if (!keys.ok()) return NoteDamage(keys.status());
  hash.hash = *keys;
  RAFTKV_ASSIGN_OR_RETURN(const UnversionedHash leases,
                          HashUnversioned(engine_->db(), Serve()->kv, stop));
  hash.leases_hash = leases.hash;
  hash.leases_index = leases.applied;
  return hash;
}

StatusOr<std::optional<Lease>> KvStore::FindLease(int64_t id) const {
  return ReadLease(engine_->db(), Serve()->kv, id);
}

StatusOr<std::vector<Lease>> KvStore::Leases(std::optional<int64_t> after, size_t max) const {
  return ReadLeases(engine_->db(), Serve()->kv, after, max);
}

StatusOr<std::vector<std::string>> KvStore::LeaseKeys(int64_t id) const {
  RAFTKV_ASSIGN_OR_RETURN(LeaseKeysRead read,
                          ReadLeaseKeys(engine_->db(), Serve()->kv, id, kReadAnswerBytesMax));
  if (read.more) return ErrReadTooLarge(kReadAnswerBytesMax);
  return std::move(read.keys);
}

StatusOr<bool> KvStore::LeaseHasKeyOutside(int64_t id, const KeySet& keys) const {
  return store::LeaseHasKeyOutside(engine_->db(), Serve()->kv, id, keys);
}

void KvStore::SetLeaseObserver(std::function<void(std::vector<LeaseEvent>)> observer) {
  lease_observer_ = std::move(observer);
}

void KvStore::TellLeaseObserver(std::vector<LeaseEvent> events) const {
  if (lease_observer_ && !events.empty()) lease_observer_(std::move(events));
}

std::vector<etcdserverpb::Member> KvStore::Members() const {
  return ReadMembers(engine_, Serve()->kv).value();
}

StatusOr<std::vector<etcdserverpb::Member>> KvStore::ReadMembers(Engine* engine,
                                                                 const FamilyHandle& kv) {
  const BoundedIterator it(engine->db(), kv.get(), std::string(1, kMemberKind + 1));
  std::vector<etcdserverpb::Member> members;
  for (it->Seek(std::string(1, kMemberKind)); it->Valid(); it->Next()) {
    RAFTKV_ASSIGN_OR_RETURN(
        const std::string_view bytes,
        DecodeMemberRecord(it->key().ToStringView(), it->value().ToStringView()));
    if (!members.emplace_back().ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return Status(Code::kCorruption, "kv: the record under key \"" +
                                           Printable(it->key().ToStringView()) +
                                           "\" holds no member");
    }
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the members"));
  return members;
}

}  // namespace raftkv::store
