#include "store/kv_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>
#include <rocksdb/slice.h>
#include <rocksdb/write_batch.h>

#include "common/check.h"
#include "common/events/events.h"
#include "common/log.h"
#include "common/mutation.h"
#include "store/batch_applier.h"
#include "store/engine/iterator.h"
#include "store/quotas/prefix_counts.h"
#include "store/records/mvcc.h"
#include "store/records/rules.h"
#include "store/slices/state_write.h"
#include "store/tables/auth_reader.h"

namespace raftkv::store {
namespace {

constexpr AppliedRecord kNothingApplied{.layout = ValueLayout::kApart};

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
    contents.applied = kNothingApplied;
  } else {
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "kv: read the applied record"));
    RAFTKV_ASSIGN_OR_RETURN(contents.applied, DecodeAppliedRecord(bytes));
    RAFTKV_RETURN_IF_ERROR(CheckAgainstData(engine, kv, contents.applied));
  }
  RAFTKV_ASSIGN_OR_RETURN(contents.cluster, ReadClusterState(engine->db(), kv));
  RAFTKV_ASSIGN_OR_RETURN(const auto members, ReadMembers(engine->db(), kv));
  for (const auto& member : members) contents.cluster.members[NodeId(member.id())] = member;
  RAFTKV_ASSIGN_OR_RETURN(contents.auth, ReadAuthState(engine->db(), kv));
  if (contents.auth.revision() != contents.applied.auth_revision) {
    return Status(Code::kCorruption, "kv: the applied record says auth revision " +
                                         std::to_string(contents.applied.auth_revision) +
                                         ", but the users and roles are of " +
                                         std::to_string(contents.auth.revision()));
  }
  return contents;
}

StatusOr<std::unique_ptr<KvStore>> KvStore::Open(Engine* engine, const KeyCountLimits& counts,
                                                 std::optional<LiveIndexLimits> live,
                                                 const SliceLimits& slices) {
  FamilyHandle kv = engine->kv();
  RAFTKV_ASSIGN_OR_RETURN(Contents contents, ReadContents(engine, kv));
  if (!live) live = LiveIndexLimits{engine->live_index_bytes()};
  KeyCountLimits fitted = counts;
  fitted.memory_bytes = std::min<size_t>(counts.memory_bytes,
                                         std::max<size_t>(engine->live_index_bytes() / 2, 2 << 20));
  return std::unique_ptr<KvStore>(
      new KvStore(engine, fitted, *live, slices, std::move(kv), std::move(contents)));
}

KvStore::KvStore(Engine* engine, const KeyCountLimits& counts, const LiveIndexLimits& live,
                 const SliceLimits& slices, FamilyHandle kv, Contents contents)
    : engine_(engine),
      count_limits_(counts),
      live_limits_(live),
      prefix_counts_(std::make_shared<PrefixCounts>()),
      slices_(engine, slices) {
  Install(std::move(kv), std::move(contents));
}

void KvStore::Install(FamilyHandle kv, Contents contents) {
  current_ = contents.applied;
  cluster_ = std::move(contents.cluster);
  compactor_.emplace(engine_->db(), kv);
  auto served = std::make_shared<Served>(std::move(kv), live_limits_, count_limits_, current_);
  sessions_.emplace(engine_->db(), served->kv, &served->unversioned);
  leases_.emplace(engine_->db(), served->kv, &served->unversioned, &slices_);
  applying_ = served.get();
  PublishAuth(std::make_shared<const AuthState>(std::move(contents.auth)));
  PublishAlarms();
  std::lock_guard lock(mutex_);
  served_.swap(served);  // freeing the former index takes long, and must not hold up readers
  published_ = current_;
  // Under the mutex, so that a count that begins from now on reads the new family.
  TrackQuotas(/*has_same_keys=*/false);
  PublishCluster();
}

void KvStore::TrackQuotas(bool has_same_keys) {
  std::vector<std::string> prefixes;
  for (const auto& [prefix, quota] : cluster_.rules->quotas) prefixes.push_back(prefix);
  prefix_counts_->Track(std::move(prefixes), current_.revision, has_same_keys);
}

void KvStore::PublishCluster() {
  if (published_cluster_.rules != cluster_.rules)
    rules_stamp_ = cluster_.rules->empty() ? 0 : ++rule_changes_;
  published_cluster_ = cluster_;
}

std::shared_ptr<const Rules> KvStore::rules() const {
  std::lock_guard lock(mutex_);
  return published_cluster_.rules;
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
  held_history_.Release();
  Install(std::move(kv), std::move(contents).value());
  if (cluster_observer_) cluster_observer_();
  Report(before, {}, /*complete=*/false);
  TellLeaseObserver({{LeaseEvent::Kind::kReplaced}});
}

// Reports the revisions after `before`. The observer gets copies: the batch's own memory is about to
// go.
void KvStore::Report(int64_t before, const std::vector<Change>& changes, bool complete,
                     std::optional<KeyBounds> bounds) const {
  ChangeObserver* const observer = observer_.load();
  if (observer == nullptr || current_.revision == before || !observer->WantsChanges()) return;
  size_t bytes = 0;
  for (const Change& change : changes) {
    bytes += change.version.key.size() + change.version.value.size();
  }
  auto report = std::make_shared<Changes>(before + 1, current_.revision, bytes);
  report->complete = complete;
  report->bounds = std::move(bounds);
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
    if (bytes.status().code() == Code::kNotFound) return kNothingApplied;
    return bytes.status();
  }
  return DecodeAppliedRecord(*bytes);
}

size_t KvStore::ApplySome(std::span<const Entry> entries, size_t first,
                          const std::vector<bool>& awaited, std::vector<ApplyResult>* results) {
  StopCountingOnThisThread();
  const bool observed = is_observed();
  changes_.clear();
  BatchApplier applier(engine_, &*sessions_, &*leases_, &cluster_, &applying_->keys, current_,
                       auth(), &batch_, &slices_, observed ? &changes_ : nullptr, prefix_counts(),
                       [this](std::string_view prefix) { return CountPrefix(prefix); });
  size_t next = first;
  do {
    applier.Apply(entries[next], awaited[next], &(*results)[next]);
  } while (++next < entries.size() && !applier.full());
  applier.Finish();
  const std::shared_ptr<const AuthState> changed_auth = applier.ChangedAuth();
  if (changed_auth) PublishAuth(changed_auth);
  BatchWriter& writer = applier.writer();
  const bool is_sliced = writer.is_sliced();
  if (is_sliced) {
    CommitSlices(applier.applied());
    writer.IndexEmptiedRanges();
  } else {
    // Write may wait for a flush to free memtables, which the view's iterators would keep alive. So the
    // view ends here, and can't be used afterwards.
    (void)MvccView(std::move(*writer.view()));
    Write(&batch_);
  }
  ClearForReuse(&batch_);
  if (Mutated(Mutation::kAppliedApart) && entries[next - 1].index.value() % 2 == 0) {
    rocksdb::WriteBatch apart;
    (void)apart.Put(engine_->kv().get(), AppliedKey(), EncodeAppliedRecord(applier.applied()));
    Write(&apart);
  }
  const int64_t before = current_.revision;
  // Watches must read past a raise in the store, which tells them of the compaction.
  const bool was_raised = applier.applied().bumped_to != current_.bumped_to || applier.has_gaps();
  if (was_raised) {
    held_history_.Release();
  } else if (applier.applied().compact_revision != current_.compact_revision) {
    held_history_.BeforeCompaction(engine_->db(), applying_->kv, current_.compact_revision,
                                   applier.applied().revision);
  }
  current_ = applier.applied();
  const bool has_gaps = applier.has_gaps();
  if (has_gaps || is_sliced) applying_->counts.ForgetBefore(current_.revision);
  applying_->counts.Follow(*writer.overlay(), current_.revision);
  const KeyWrites writes =
      is_sliced ? applying_->total.Follow(writer.sliced_writes(), current_.revision, has_gaps)
                : applying_->total.Follow(*writer.overlay(), current_.revision, has_gaps);
  applier.quotas().Publish(current_.revision);
  if (applier.cluster_changed()) TrackQuotas(/*has_same_keys=*/true);
  puts_ += writes.puts;
  deletes_ += writes.deletes;
  if (applier.term_start()) {
    std::lock_guard lock(mutex_);
    term_start_ = *applier.term_start();
  }
  if (applier.cluster_changed()) PublishAlarms();
  Publish(current_, applier.cluster_changed());
  if ((applier.cluster_changed() || changed_auth) && cluster_observer_) cluster_observer_();
  Report(before, changes_, observed && !was_raised && !is_sliced,
         was_raised ? std::nullopt : writer.sliced_bounds());
  TellLeaseObserver(std::move(applier.lease_events()));
  return next;
}

// The indexes did not get the changes of the slices, so they forget the keys around each.
void KvStore::CommitSlices(const AppliedRecord& after) {
  const auto index = static_cast<int64_t>(after.position.index.value());
  std::string forgotten_to;  // a key of kv
  slices_.Add(&batch_);
  slices_.Commit([&](std::string_view key) {
    if (key.front() == kDataKind && key >= forgotten_to) {
      std::string user_key;
      Revision unused;
      CheckStateWritten(DecodeDataKey(key, &user_key, &unused));
      const std::string end = applying_->keys.Forget(user_key, after.revision);
      forgotten_to = end.empty() ? std::string(1, kDataKind + 1) : DataPrefix(end);
    } else if (key.front() == kLeaseKeyKind && key >= forgotten_to) {
      const std::string end = applying_->unversioned.Forget(key, index);
      forgotten_to = end.empty() ? std::string(1, kLeaseKeyKind + 1) : end;
    }
  });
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
  engine_->AwaitRoomInKv(batch->GetDataSize());
  const rocksdb::Status status = engine_->db()->Write(options, batch);
  // Whether any of it is readable now is unknown. The restart starts from what is flushed.
  CheckStateWritten(status);
}

void KvStore::Publish(const AppliedRecord& applied, bool cluster_changed) {
  std::lock_guard lock(mutex_);
  if (cluster_changed) PublishCluster();
  served_->index.store(applied.position.index);
  served_->revision.store(applied.revision);
  served_->compact_revision.store(applied.compact_revision);
  published_ = applied;
}

void KvStore::PublishAlarms() {
  RaisedAlarms raised;
  for (const Alarm& alarm : cluster_.alarms) {
    if (alarm.type == etcdserverpb::NOSPACE) raised.no_space = true;
    if (alarm.type != etcdserverpb::CORRUPT) continue;
    raised.corrupt = true;
    if (alarm.member == engine_->identity().node) raised.self_corrupt = true;
  }
  raised_alarms_ = raised;
}

Status KvStore::NoteDamage(Status status) const {
  // Only the first is logged, because clients may repeat the read without end.
  if (status.code() == Code::kCorruption && damaged_reads_.fetch_add(1) == 0) {
    LogEvent(EventKind::kAlarm, LogLevel::kError,
             "this member's data is damaged, so heal it (raftkvctl member heal): {}",
             status.message());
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

std::optional<Membership> KvStore::Configuration() const {
  std::lock_guard lock(mutex_);
  return published_cluster_.configuration;
}

Calendar KvStore::calendar() const {
  std::lock_guard lock(mutex_);
  return published_cluster_.calendar;
}

TermStart KvStore::term_start() const {
  std::lock_guard lock(mutex_);
  return term_start_;
}

StatusOr<std::unique_ptr<RevisionTimes>> KvStore::ReadTimes() const {
  return RevisionTimes::Open(engine_->db(), Serve()->kv);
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

void KvStore::SetLeaseObserver(std::function<void(std::vector<LeaseEvent>)> observer) {
  lease_observer_ = std::move(observer);
}

void KvStore::TellLeaseObserver(std::vector<LeaseEvent> events) const {
  if (lease_observer_ && !events.empty()) lease_observer_(std::move(events));
}

std::vector<etcdserverpb::Member> KvStore::Members() const {
  std::vector<etcdserverpb::Member> members;
  std::lock_guard lock(mutex_);
  for (const auto& [id, member] : published_cluster_.members) members.push_back(member);
  return members;
}

}  // namespace raftkv::store
