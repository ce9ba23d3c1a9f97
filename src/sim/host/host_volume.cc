// A machine's volume: what happens to it, and what the judges learn of that.
#include <algorithm>
#include <utility>

#include "datadir/markers.h"
#include "sim/host/host.h"
#include "sim/judges/backup_judge.h"
#include "sim/judges/history_judge.h"

namespace raftkv::sim {

bool Host::HasFile(const char* file) const {
  return node.disk().Find(flags.data_dir + "/" + file) != nullptr;
}

bool Host::IsRemoved() const {
  const InodePtr marker = node.disk().Find(flags.data_dir + "/" + datadir::kRemovedMarker);
  return marker != nullptr && !marker->data.starts_with(datadir::kLeftOutNote);
}

Volume Host::CopyVolume() const {
  Volume copy{node.disk().CopyOf(flags.data_dir), truth_ ? *truth_ : Truth(),
              node.unsynced_losses()};
  if (runs()) {
    copy.truth.run = 0;
    copy.truth.log = cluster()->checker.SyncedLog(node.id());
  }
  return copy;
}

Volume Host::Mount(const Volume& volume) {
  SwitchOff();
  world_->Trace(name_ + (volume.files.empty() ? " gets an empty volume" : " gets another volume"));
  Volume before = CopyVolume();
  SimDisk& disk = node.disk();
  disk.PutBack(flags.data_dir, volume.files);
  for (const auto& [path, bytes] : volume.files) {
    for (size_t end = path.find('/', 1); end != std::string::npos; end = path.find('/', end + 1)) {
      disk.MakeDir(path.substr(0, end));
    }
  }
  disk.SyncEverything();
  node.SetUnsyncedLosses(volume.unsynced_losses);
  database_ = disk.Find(SimNode::kDatabase);
  truth_ = database_ ? std::make_shared<Truth>(volume.truth) : nullptr;
  truths_ = {{database_, truth_}};
  return before;
}

void Host::DamageTable() {
  if (!runs() || truth_->is_rotten || node.store().revision() <= 1) return;
  Do([this] {
    // A new table is not in the cache yet.
    rocksdb::CompactRangeOptions all;
    all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    node.FlushKv();
    if (!engine()->db()->CompactRange(all, engine()->kv().get(), nullptr, nullptr).ok()) return;
    rocksdb::ColumnFamilyMetaData tables;
    engine()->db()->GetColumnFamilyMetaData(engine()->kv().get(), &tables);
    for (const rocksdb::LevelMetaData& level : tables.levels) {
      for (const rocksdb::SstFileMetaData& table : level.files) {
        node.disk().FlipBit(table.db_path + table.name, table.size / 2 * 8);
        truth_->is_rotten = true;
      }
    }
    etcdserverpb::RangeRequest keys;
    keys.set_key("0");
    keys.set_range_end("z");
    world_->Trace(name_ +
                  " has a flipped bit; a list says: " + state()->Range(keys).status().ToString());
  });
}

void Host::BreakDatabase() {
  SwitchOff();
  if (!truth_) return;
  world_->Trace(name_ + " loses the file CURRENT");
  node.disk().SyncEverything();
  node.disk().Lose(std::string(SimNode::kDatabase) + "/CURRENT");
  truth_->is_rotten = true;
}

void Host::LeaveRequest(const std::string& command, const std::function<Status()>& write) {
  world_->Trace("the operator runs " + command + " on " + name_);
  node.disk().KillAfter(UINT64_MAX);
  const Status written = write();
  if (!written.ok() && !HasDiskFault()) throw Crashed(written.message());
  if (node.disk().dead()) Crash(CrashKind::kPower, 0);
}

void Host::RequestRecovery(const datadir::RecoverRequest& request) {
  truth_->keeps_revisions = truth_->keeps_revisions || request.keeps_revisions;
  LeaveRequest("recover",
               [&] { return datadir::WriteRecoverRequest(flags.data_dir, request, node.env()); });
}

void Host::RequestTakeover() {
  LeaveRequest("site take-over", [&] {
    return datadir::WriteTakeoverRequest(flags.data_dir, datadir::TakeoverStep::kCarryOut,
                                         node.env());
  });
}

void Host::ChooseRollback(datadir::RollbackChoice::Kind choice) {
  const bool accepts = choice == datadir::RollbackChoice::Kind::kAccept;
  LeaveRequest(accepts ? "rollback accept" : "rollback reject",
               [&] { return datadir::WriteRollbackChoice(flags.data_dir, {choice}, node.env()); });
}

// Goes by the disk, and not by what the Starter says that it has done.
void Host::NoticeDatabase() {
  const SimDisk& disk = node.disk();
  const InodePtr found = disk.Find(SimNode::kDatabase);
  if (found == database_) return;
  if (truth_ && truth_->cluster != nullptr && !truth_->log.last().none()) {
    const bool is_kept = std::ranges::any_of(disk.Files(), [&](const std::string& path) {
      return disk.Find(path.substr(0, path.rfind('/'))) == database_;
    });
    if (!is_kept) throw Violation(name_ + " has deleted its database");
    world_->Trace(name_ + " has set its database aside");
    world_->Count(Event::kSetAside);
    world_->histories->OnSetAside(*this, *truth_, witnesses_);
  }
  if (found && !truths_.contains(found)) {
    const bool is_auto = flags.state == start::InitialState::kAuto || flags.restore.if_empty;
    truths_[found] = std::make_shared<Truth>(Truth{
        .site = site_, .must_not_found = is_auto && world_->backups->LastShipped(site_) != 0});
  }
  database_ = found;
  truth_ = truths_[found];
}

}  // namespace raftkv::sim
