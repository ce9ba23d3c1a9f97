#include "sim/node/node.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/coding.h"
#include "common/crc32c.h"
#include "common/etcd_errors.h"
#include "common/mutation.h"
#include "datadir/open.h"
#include "sim/judges/bad_table.h"
#include "sim/machine/seams.h"
#include "store/engine/iterator.h"
#include "store/engine/kv_kinds.h"
#include "store/files/engine_files.h"
#include "store/files/wal_scanner.h"
#include "store/records/command.h"
#include "store/records/record_kinds.h"
#include "store/records/session_limits.h"
#include "wal/log_write.h"

namespace raftkv::sim {
namespace {

// Batches end at multiples of this, so that nodes can be compared at the same positions.
constexpr uint64_t kCompareEvery = 64;

uint64_t KeysChangedBy(const store::ApplyResult& result) {
  if (const auto* removed = std::get_if<etcdserverpb::DeleteRangeResponse>(&result.response)) {
    return static_cast<uint64_t>(removed->deleted());
  }
  const auto* txn = std::get_if<etcdserverpb::TxnResponse>(&result.response);
  return txn != nullptr ? static_cast<uint64_t>(txn->responses_size()) : 1;
}

// For Mutation::kSyncRetried. RocksDB does not write to a file any more whose sync failed once, so
// that whoever wants to try again must open it anew. The second sync is fine: its pages count as
// clean.
rocksdb::Status SyncWalAgain(rocksdb::Env* env) {
  const auto files = store::WalFiles(SimNode::kDatabase, env);
  if (!files.ok()) return rocksdb::Status::IOError(files.status().message());
  for (const store::WalFile& wal : *files) {
    std::unique_ptr<rocksdb::WritableFile> file;
    rocksdb::Status status = env->ReopenWritableFile(wal.path, &file, rocksdb::EnvOptions());
    if (status.ok()) status = file->Sync();
    if (!status.ok()) return status;
  }
  return rocksdb::Status::OK();
}

}  // namespace

SimNode::SimNode(NodeId id, const NodeOptions& options, uint64_t seed)
    : id_(id),
      options_(options),
      rng_(seed),
      disk_(rng_.Next(), options.page_bytes),
      env_(&disk_, &clock_, rng_.Next(), options.wal_fill_bytes) {
  RAFTKV_CHECK(disk_.MakeDir(kDirectory) == DiskResult::kOk, "an empty disk has room");
  RAFTKV_CHECK(disk_.SyncDir("/") == DiskResult::kOk, "an empty disk works");
}

SimNode::~SimNode() {
  const SimEnv::Scope scope(&env_);
  EndProcess();
}

Status SimNode::CheckLogIsDurable(store::Engine* engine) const {
  // The power may have gone just after the sync. Then there is nothing to look at.
  if (disk_.dead()) return Status::Ok();
  const uint64_t from =
      engine->IntProperty(engine->raft_log(), rocksdb::DB::Properties::kMinLogNumberToKeep);
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<store::WalFile> files,
                          store::WalFiles(kDatabase, engine->db()->GetEnv()));
  for (const store::WalFile& file : files) {
    if (file.number < from || disk_.IsDurable(file.path)) continue;
    return {Code::kInternal, "what was synced is not on the platter: " + file.path};
  }
  return Status::Ok();
}

void SimNode::OrFail(const Status& status) {
  if (!status.ok()) throw DiskFailed(status.message());
}

// --- Start and crash --------------------------------------------------------------------------

Status SimNode::Recover(Process* process) {
  datadir::Recovered& recovered = process->recovered;
  if (options_.counts) {
    recovered.kv_store.reset();
    RAFTKV_ASSIGN_OR_RETURN(recovered.kv_store,
                            store::KvStore::Open(process->engine.get(), *options_.counts,
                                                 options_.live, options_.slices));
  }
  process->applied = recovered.kv_store->applied();
  observer_->OnRecovered(*this, recovered.log, recovered.kv_store->applied());
  const bool writes = recovered.verdict.forgot_vote;
  if (writes) {
    raft::AppendTask task;
    task.hard_state = recovered.verdict.hard_state;
    observer_->OnWriting(*this, {task});
  }
  RAFTKV_RETURN_IF_ERROR(
      datadir::BeginRun(process->engine.get(), {kDirectory, &env_}, clock_.micros, &recovered));
  if (writes) observer_->OnSynced(*this, CheckLogIsDurable(process->engine.get()));
  raft::Options raft = options_.raft;
  raft.id = id_;
  raft.random = rng_.Next() | 1;
  raft.run = recovered.fence->run();
  RAFTKV_ASSIGN_OR_RETURN(process->commit_note,
                          wal::CommitNote::Open(kFence, recovered.log, &env_));
  raft::PersistentState state = recovered.StartingState();
  state.hard_state.commit = process->commit_note.commit();
  server::ReplicaOptions replica = options_.replica;
  replica.election_ticks = raft.election_ticks;
  process->memory.SetLimit(options_.memory_bytes, /*cache_bytes=*/0, /*lasting_bytes=*/0);
  replica.memory = &process->memory;
  process->replica = std::make_unique<server::Replica>(
      replica, std::make_unique<raft::Core>(raft, state, *recovered.log_store, Rng(rng_.Next())),
      recovered.summary, static_cast<server::ReplicaIo*>(this));
  process->services = std::make_unique<Services>(this, &process->memory, process->replica.get(),
                                                 recovered.kv_store.get(), rng_.Next(),
                                                 [this](NodeId to, const peer::v1::Frame& frame) {
                                                   process_->outbox.push_back({id_, to, frame});
                                                 });
  return Status::Ok();
}

Status SimNode::Open(std::shared_ptr<datadir::Directory> directory, NodeObserver* observer,
                     NodeListener* listener) {
  const SimEnv::Scope scope(&env_);
  id_ = directory->engine->identity().node;
  observer_ = observer;
  listener_ = listener;
  std::unique_ptr<Process> process(new Process{std::move(directory)});
  RAFTKV_RETURN_IF_ERROR(Recover(process.get()));
  process_ = std::move(process);
  return Status::Ok();
}

void SimNode::EndProcess() {
  disk_.Kill();
  ended_counts_ = admission_counts();
  if (up()) process_->services.reset();  // it still posts mail
  process_.reset();
}

void SimNode::Crash(CrashKind kind) {
  const SimEnv::Scope scope(&env_);
  EndProcess();
  if (kind != CrashKind::kProcess) ++unsynced_losses_;
  disk_.Restart(kind);
}

// --- The raft thread --------------------------------------------------------------------------

server::Replica::Time SimNode::SteadyNow() const {
  return server::Replica::Time(std::chrono::microseconds(clock_.steady));
}

server::Replica::Time SimNode::Deadline() const {
  return SteadyNow() + std::chrono::microseconds(options_.request_timeout_us);
}

uint64_t SimNode::wake_at() const {
  if (!process_->mail.empty()) return clock_.steady;
  const auto at = std::min(process_->replica->NextDeadline(), process_->services->next_wake())
                      .time_since_epoch();
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::microseconds>(at).count());
}

void SimNode::Work() {
  services().BeforeTurn();
  process_->replica->Work(SteadyNow(), clock_.micros / 1000);
  if (options_.is_timed) return;
  core().CheckInvariants();
  observer_->AfterInput(*this);
}

void SimNode::AfterInput() {
  if (options_.is_timed) return;
  core().CheckInvariants();
  observer_->AfterInput(*this);
  if (options_.lazy_output && rng_.Percent(30)) return;
  Work();
}

void SimNode::TakeMail() {
  for (const auto& work : std::exchange(process_->mail, {})) {
    work(*process_->replica);
    AfterInput();
  }
}

void SimNode::Wake() {
  const SimEnv::Scope scope(&env_);
  services().Wake(SteadyNow());
  AfterCall();
  Work();
  if (options_.is_timed) AfterCall();
}

void SimNode::Receive(Packet packet) {
  const SimEnv::Scope scope(&env_);
  server::Replica& replica = *process_->replica;
  if (auto* message = std::get_if<raft::Message>(&packet.body)) {
    replica.Step(std::move(*message));
  } else if (auto* writes = std::get_if<ForwardedWrites>(&packet.body)) {
    replica.OnForward(packet.from, writes->bound_to, std::move(writes->commands));
  } else if (auto* refused = std::get_if<RefusedWrites>(&packet.body)) {
    replica.OnForwardRefused(refused->bound_to, refused->request_ids, refused->reason);
  } else if (const auto* note = std::get_if<server::HealthNote>(&packet.body)) {
    replica.OnHealthNote(packet.from, *note);
  } else if (const auto* notes = std::get_if<peer::v1::Notes>(&packet.body)) {
    return listener_->OnNotes(packet.from, *notes);
  } else if (auto* leases = std::get_if<peer::v1::Frame>(&packet.body)) {
    return services().leases().OnFrame(packet.from, std::move(*leases));
  }
  AfterInput();
}

void SimNode::Send(const std::vector<raft::Message>& messages) {
  for (const raft::Message& message : messages) {
    observer_->OnSend(*this, message);
    process_->outbox.push_back({message.from, message.to, message});
  }
}

// Now and then the stream to the leader is down, and the sender knows.
bool SimNode::Forward(NodeId leader, Term bound_to, std::vector<std::string> commands) {
  if (!options_.is_timed && rng_.Percent(10)) return false;
  process_->outbox.push_back({id_, leader, ForwardedWrites{bound_to, std::move(commands)}});
  return true;
}

void SimNode::RefuseForward(NodeId to, Term bound_to, const std::vector<uint64_t>& request_ids,
                            server::ForwardRefusal reason) {
  process_->outbox.push_back({id_, to, RefusedWrites{bound_to, request_ids, reason}});
}

void SimNode::ReadBarrier(std::function<void(Status)> ready) {
  const SimEnv::Scope scope(&env_);
  process_->replica->Read({std::move(ready), Deadline()});
  AfterInput();
}

void SimNode::ChangeMembers(server::ConfigChange change, server::ConfigDone done,
                            server::ChangeTerms terms) {
  const SimEnv::Scope scope(&env_);
  process_->replica->ChangeMembers(std::move(change), std::move(done), std::move(terms),
                                   Deadline());
  AfterInput();
}

void SimNode::TransferLeadership(NodeId to) {
  const SimEnv::Scope scope(&env_);
  process_->replica->TransferLeadership({to, [](const Status&) {}, Deadline()});
  AfterInput();
}

// --- The log writer ---------------------------------------------------------------------------

bool SimNode::HasRemovalWork() const {
  return std::any_of(process_->log_queue.begin(), process_->log_queue.end(),
                     [](const raft::AppendTask& task) {
                       return task.install.has_value() || !task.truncate_from.none();
                     });
}

void SimNode::WriteLog() {
  const SimEnv::Scope scope(&env_);
  std::vector<raft::AppendTask> tasks(std::make_move_iterator(process_->log_queue.begin()),
                                      std::make_move_iterator(process_->log_queue.end()));
  process_->log_queue.clear();
  observer_->OnWriting(*this, tasks);
  store::Engine* const engine = process_->engine.get();
  datadir::Recovered& recovered = process_->recovered;
  bool has_synced = false;
  rocksdb::WriteBatch batch;
  const auto sync = [&] {
    has_synced = true;
    rocksdb::Status synced = engine->db()->SyncWAL();
    if (Mutated(Mutation::kSyncRetried) && !synced.ok() && !disk_.dead()) {
      synced = SyncWalAgain(&env_);
    }
    return synced;
  };
  OrFail(wal::WriteToLog(engine, recovered.log_store.get(), recovered.fence.get(), tasks, &batch,
                         sync));
  if (has_synced) observer_->OnSynced(*this, CheckLogIsDurable(engine));
  for (const raft::AppendTask& task : tasks) Send(task.after_sync);
  process_->appended = tasks.back().seq;
}

void SimNode::DeleteLeftovers() {
  const SimEnv::Scope scope(&env_);
  wal::LogStore& log = *process_->recovered.log_store;
  if (log.HasLeftovers()) OrFail(log.DeleteLeftovers());
}

void SimNode::Report() {
  const SimEnv::Scope scope(&env_);
  if (const auto seq = std::exchange(process_->appended, std::nullopt)) {
    process_->replica->OnAppended(*seq);
    AfterInput();
  }
  ReportApplied();
}

void SimNode::ReportApplied() {
  const SimEnv::Scope scope(&env_);
  if (const auto applied = std::exchange(process_->applied_report, std::nullopt)) {
    process_->replica->OnApplied(*applied, SteadyNow());
    AfterInput();
  }
}

// --- The apply thread -------------------------------------------------------------------------

void SimNode::ApplySome() {
  BeginApply();
  EndApply();
}

uint64_t SimNode::BeginApply() {
  const SimEnv::Scope scope(&env_);
  auto item = std::move(process_->apply_queue.front());
  process_->apply_queue.pop_front();
  store::KvStore& store = *process_->recovered.kv_store;
  if (const Switch* change = std::get_if<Switch>(&item)) {
    store.SwitchTo(change->staged);
    RAFTKV_CHECK(store.applied().position.index == change->index,
                 "the snapshot turned out to be of another index");
    observer_->OnInstalled(*this, store.applied());
    return 0;
  }
  auto& batch = std::get<store::ApplyBatch>(item);
  if (options_.is_timed) return ApplyEntries(std::move(batch));
  std::vector<Entry>& entries = batch.entries;
  size_t n = 1 + rng_.Below(entries.size());
  for (size_t i = 0; i < n; ++i) {
    if (entries[i].index.value() % kCompareEvery == 0) n = i + 1;
  }
  const auto end = entries.begin() + static_cast<ptrdiff_t>(n);
  store::ApplyBatch now;
  now.entries.assign(std::make_move_iterator(entries.begin()), std::make_move_iterator(end));
  entries.erase(entries.begin(), end);
  store::ApplyBatch later;
  later.entries = std::move(entries);
  for (auto& [at, done] : batch.waiters) {
    if (at < n) {
      now.waiters.emplace_back(at, std::move(done));
    } else {
      later.waiters.emplace_back(at - n, std::move(done));
    }
  }
  if (!later.entries.empty()) process_->apply_queue.push_front(std::move(later));
  return ApplyEntries(std::move(now));
}

// ApplyLoop::ApplyPending.
uint64_t SimNode::ApplyEntries(store::ApplyBatch batch) {
  store::KvStore& store = *process_->recovered.kv_store;
  std::vector<bool> awaited(batch.entries.size());
  for (const auto& waiter : batch.waiters) awaited[waiter.first] = true;
  const Status noted = process_->commit_note.Write(batch.entries.back().position());
  if (!noted.ok()) ++unsynced_losses_;
  OrFail(noted);
  std::vector<store::ApplyResult> results;
  try {
    store.Apply(batch.entries, awaited, &results);
  } catch (const ProcessEnd&) {
    observer_->OnInterrupted(*this, batch.entries, results);
    throw;
  }
  uint64_t size = 0;
  for (size_t i = 0; i < batch.entries.size(); ++i) {
    observer_->OnApplied(*this, batch.entries[i], results[i]);
    size += batch.entries[i].bytes().size() + kBytesPerChange * (1 + KeysChangedBy(results[i]));
  }
  for (auto& [at, done] : batch.waiters)
    process_->unreported.emplace_back(std::move(done), std::move(results[at]));
  return size;
}

void SimNode::EndApply() {
  const SimEnv::Scope scope(&env_);
  process_->applied = store().applied();
  process_->applied_report = process_->applied.position.index;
  for (auto& [done, result] : std::exchange(process_->unreported, {})) done(std::move(result));
  listener_->OnBatchApplied();
}

bool SimNode::HasCompactionWork() const {
  const store::AppliedRecord applied = store().applied();
  return applied.compacted_to < applied.compact_revision &&
         (!process_->has_room || process_->has_room());
}

bool SimNode::ReadBesideBadTable(uint64_t pick) {
  const SimEnv::Scope scope(&env_);
  const StatusOr<bool> done =
      sim::ReadBesideBadTable(process_->engine.get(), store(), &disk_, pick);
  OrFail(done.status());
  return *done;
}

// --- Maintenance ------------------------------------------------------------------------------

void SimNode::RunBackgroundWork() { env_.RunOne(); }

Status SimNode::ReadLog(Index from, Index to, std::vector<Entry>* out) const {
  const SimEnv::Scope scope(const_cast<SimEnv*>(&env_));
  return process_->recovered.log_store->Read(from, to, UINT64_MAX, out);
}

StatusOr<uint32_t> SimNode::HashRecords() const {
  const SimEnv::Scope scope(const_cast<SimEnv*>(&env_));
  rocksdb::ReadOptions read;
  read.total_order_seek = true;
  const auto it = store::OpenIterator(process_->engine->db(), process_->engine->kv().get(), read);
  uint32_t crc = Crc32c(store::EncodeSessionLimits(store().applied().session_limits));
  for (const char kind : store::ReplicatedKinds()) {
    for (it->Seek(std::string(1, kind)); it->Valid() && it->key()[0] == kind; it->Next()) {
      for (const rocksdb::Slice& slice : {it->key(), it->value()}) {
        std::string size;
        AppendVarint(&size, slice.size());
        crc = ExtendCrc32c(ExtendCrc32c(crc, size), {slice.data(), slice.size()});
      }
    }
    // Of each: the next search forgets it.
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(it->status(), "reading the applied state"));
  }
  return crc;
}

void SimNode::FlushKv() {
  const SimEnv::Scope scope(&env_);
  OrFail(engine()->FlushKv());
}

}  // namespace raftkv::sim
