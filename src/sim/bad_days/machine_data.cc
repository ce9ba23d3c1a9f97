// A machine's volume: what clients and the operator do to it, and what the judge learns of that.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "datadir/markers.h"
#include "sim/bad_days/machine.h"
#include "store/records/command.h"
#include "store/snapshot/restore.h"

namespace raftkv::sim::bad_days {

bool Machine::HasFile(const char* file) const {
  return node_.disk().Find(flags.data_dir + "/" + file) != nullptr;
}

bool Machine::IsRemoved() const {
  const InodePtr marker = node_.disk().Find(flags.data_dir + "/" + datadir::kRemovedMarker);
  return marker != nullptr && !marker->data.starts_with(datadir::kLeftOutNote);
}

Volume Machine::CopyVolume() const {
  return {node_.disk().CopyOf(flags.data_dir), truth_ ? *truth_ : Truth()};
}

Volume Machine::Mount(const Volume& volume) {
  SwitchOff();
  day_->Trace(name_ + (volume.files.empty() ? " gets an empty volume" : " gets another volume"));
  Volume before = CopyVolume();
  SimDisk& disk = node_.disk();
  disk.PutBack(flags.data_dir, volume.files);
  for (const auto& [path, bytes] : volume.files) {
    for (size_t end = path.find('/', 1); end != std::string::npos; end = path.find('/', end + 1)) {
      disk.MakeDir(path.substr(0, end));
    }
  }
  disk.SyncEverything();
  database_ = disk.Find(SimNode::kDatabase);
  truth_ = database_ ? std::make_shared<Truth>(volume.truth) : nullptr;
  truths_ = {{database_, truth_}};
  return before;
}

void Machine::DamageTable() {
  if (!runs() || truth_->is_damaged || LastApplied() == 0) return;
  Do([this] {
    // A new table is not in the cache yet.
    store::Engine& engine = *process_->started->data.engine;
    rocksdb::CompactRangeOptions all;
    all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    node_.FlushKv();
    if (!engine.db()->CompactRange(all, engine.kv().get(), nullptr, nullptr).ok()) return;
    rocksdb::ColumnFamilyMetaData tables;
    engine.db()->GetColumnFamilyMetaData(engine.kv().get(), &tables);
    for (const rocksdb::LevelMetaData& level : tables.levels) {
      for (const rocksdb::SstFileMetaData& table : level.files) {
        node_.disk().FlipBit(table.db_path + table.name, table.size / 2 * 8);
        truth_->is_damaged = true;
      }
    }
    day_->Trace(name_ + " has a flipped bit; a list says: " + ListKeys().status().ToString());
  });
}

void Machine::BreakDatabase() {
  SwitchOff();
  if (!truth_) return;
  day_->Trace(name_ + " loses the file CURRENT");
  node_.disk().SyncEverything();
  node_.disk().Lose(std::string(SimNode::kDatabase) + "/CURRENT");
  truth_->is_damaged = true;
}

void Machine::RequestRecovery(const datadir::RecoverRequest& request) {
  day_->Trace("the operator runs recover on " + name_);
  CrashAfter(UINT64_MAX);
  const Status written = datadir::WriteRecoverRequest(flags.data_dir, request, node_.env());
  if (!written.ok()) throw Crashed(written.message());
}

void Machine::Put() {
  if (!runs() || node_.core().leader().none()) return;
  const WriteNumber number = day_->judge.BeginWrite();
  etcdserverpb::PutRequest put;
  put.set_key(fmt::format("{:08}", number));
  // Values that can't be compressed give a table several blocks, so that damage spares most of it.
  std::vector<uint64_t> noise(100);
  for (uint64_t& word : noise) word = day_->rng.Next();
  put.set_value(noise.data(), noise.size() * sizeof(uint64_t));
  Do([&] {
    node_.Write(number, store::EncodeCommand(store::CommandType::kPut, number, {},
                                             put.SerializeAsString()));
  });
}

StatusOr<etcdserverpb::RangeResponse> Machine::ListKeys() const {
  etcdserverpb::RangeRequest all;
  all.set_key("0");
  all.set_range_end("a");
  return process_->started->data.recovered.kv_store->Range(all);
}

// --- For the judge --------------------------------------------------------------------------------

WriteNumber Machine::LastApplied() const {
  return day_->judge.LastAt(*truth_, node_.store().applied().position.index);
}

void Machine::CheckKeys() {
  const SimEnv::Scope scope(node_.env());
  const StatusOr<etcdserverpb::RangeResponse> list = ListKeys();
  if (!list.ok()) throw Crashed(name_ + " can't list its keys: " + list.status().message());
  std::set<WriteNumber> found;
  for (const auto& pair : list->kvs()) found.insert(std::stoull(pair.key()));
  if (found != day_->judge.PathTo(LastApplied())) {
    throw Violation(name_ + " has other keys than its history has written");
  }
}

// Goes by the disk, and not by what the Starter says that it has done.
void Machine::NoticeDatabase() {
  const SimDisk& disk = node_.disk();
  const InodePtr found = disk.Find(SimNode::kDatabase);
  if (found == database_) return;
  if (truth_ && !truth_->held.empty()) {
    const bool is_kept = std::ranges::any_of(disk.Files(), [&](const std::string& path) {
      return disk.Find(path.substr(0, path.rfind('/'))) == database_;
    });
    if (!is_kept) throw Violation(name_ + " has deleted its database");
    day_->Trace(name_ + " has set its database aside");
    day_->Count(Event::kSetAside);
    day_->judge.OnSetAside(name_, *truth_, witnesses_);
  }
  if (found && !truths_.contains(found)) {
    const bool is_auto = flags.state == start::InitialState::kAuto || flags.restore.if_empty;
    truths_[found] = std::make_shared<Truth>(
        Truth{.site = site_, .must_not_found = is_auto && day_->judge.HasBackup(site_)});
  }
  database_ = found;
  truth_ = truths_[found];
}

void Machine::NoticeRestore() {
  if (!truth_) return;
  truth_->index_base = 0;
  for (const HistoryBranch& branch : history().ancestors) {
    if (!branch.is_recovery) truth_->index_base += branch.position.index.value();
  }
  const store::AppliedRecord applied = process_->started->data.recovered.kv_store->applied();
  if (!applied.awaits_raise || applied.position != store::kRestoredPosition || truth_->newest != 0)
    return;
  const StatusOr<etcdserverpb::RangeResponse> list = ListKeys();
  if (!list.ok()) throw DiskFailed(list.status().message());
  std::set<WriteNumber> found;
  for (const auto& pair : list->kvs()) found.insert(std::stoull(pair.key()));
  truth_->newest = day_->judge.OnRestored(name_, found);
  day_->Count(Event::kRestored);
}

void Machine::OnRecovered(const SimNode& node, const wal::RecoveredLog&,
                          const store::AppliedRecord& applied) {
  OnInstalled(node, applied);
}

void Machine::OnWriting(const SimNode&, const std::vector<raft::AppendTask>& tasks) {
  for (const raft::AppendTask& task : tasks) {
    process_->unsynced.insert(process_->unsynced.end(), task.entries.begin(), task.entries.end());
  }
}

void Machine::OnSynced(const SimNode&, const Status& durable) {
  if (!durable.ok()) throw Violation(name_ + ": " + durable.message());
  for (const Entry& entry : std::exchange(process_->unsynced, {})) {
    day_->judge.OnLogged(entry, truth_.get());
  }
}

void Machine::OnApplied(const SimNode&, const Entry& entry, const store::ApplyResult&) {
  day_->judge.OnApplied(name_, entry, truth_.get());
}

void Machine::OnInstalled(const SimNode&, const store::AppliedRecord& applied) {
  truth_->held.merge(day_->judge.PathTo(day_->judge.LastAt(*truth_, applied.position.index)));
}

}  // namespace raftkv::sim::bad_days
