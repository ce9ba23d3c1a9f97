// A machine's volume: what happens to it, and what the judges learn of that.
#include <algorithm>
#include <utility>

#include "common/sealed_record.h"
#include "datadir/file_names.h"
#include "datadir/request_files.h"
#include "sim/host/host.h"
#include "sim/judges/backup_judge.h"
#include "sim/judges/history_judge.h"
#include "sim/judges/loss_judge.h"

namespace raftkv::sim {
namespace {

// Returns the body of a sealed file, or "".
std::string BodyOfFile(const SimDisk& disk, const std::string& data_dir, const char* name) {
  const InodePtr file = disk.Find(data_dir + "/" + name);
  return file == nullptr ? "" : std::string(OpenSealed(name, file->data).value_or(""));
}

}  // namespace

bool Host::HasFile(const char* file) const {
  return node.disk().Find(flags.data_dir + "/" + file) != nullptr;
}

start::StartRecord Host::Record() const {
  const std::string body = BodyOfFile(node.disk(), flags.data_dir, datadir::kStartRecordFile);
  start::StartRecord record;
  if (!body.empty()) (void)record.ParseFromString(body.substr(1));
  return record;
}

bool Host::IsRemoved() const {
  const start::StartRecord record = Record();
  return record.has_removal() && !record.removal().starts_with(datadir::kLeftOutNote);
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

void Host::WriteAsOperator(const std::function<Status()>& write) {
  node.disk().KillAfter(UINT64_MAX);
  const Status written = write();
  if (!written.ok() && !HasDiskFault()) throw Crashed(written.message());
  if (node.disk().dead()) Crash(CrashKind::kPower, 0);
}

void Host::LeaveRequest(const start::RecoverRequest& request) {
  if (request.kind() != start::RecoverRequest::SURVEY) {
    world_->Trace("the operator requests " + start::RecoverRequest::Kind_Name(request.kind()) +
                  " on " + name_);
  }
  WriteAsOperator([&] { return datadir::AddRequest(flags.data_dir, request, node.env()); });
}

void Host::WithdrawRequest(uint64_t id) {
  WriteAsOperator([&] { return datadir::RemoveRequest(flags.data_dir, id, node.env()).status(); });
}

std::optional<start::RecoverResponse> Host::ResponseTo(uint64_t id) const {
  start::RecoverResponse response;
  const bool is_there =
      !HasFile(datadir::kRequestFile) &&
      response.ParseFromString(BodyOfFile(node.disk(), flags.data_dir, datadir::kResponseFile));
  return is_there && response.id() == id ? std::optional(response) : std::nullopt;
}

void Host::RequestRecovery(bool keeps_revisions, bool ignores_better_survivors) {
  truth_->keeps_revisions = truth_->keeps_revisions || keeps_revisions;
  start::RecoverRequest request;
  request.set_kind(start::RecoverRequest::GO_ON_ALONE);
  request.set_id(world_->NewId());
  request.set_keeps_revisions(keeps_revisions);
  request.set_ignores_better_survivors(ignores_better_survivors);
  LeaveRequest(request);
}

void Host::ChooseRollback(start::RecoverRequest::Kind choice) {
  world_->losses->GiveUpAllSoFar(site_);
  start::RecoverRequest request;
  request.set_kind(choice);
  request.set_id(world_->NewId());
  LeaveRequest(request);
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
    // A new cluster does not wait for storage that fails.
    const bool sees_backup = world_->plan().of(Fault::kBackup) == 0 || flags.restore.if_empty ||
                             flags.state == start::InitialState::kAuto;
    const bool has_backup = world_->backups->LastShipped(site_) != 0;
    truths_[found] = std::make_shared<Truth>(
        Truth{.site = site_, .must_not_found = sees_backup && has_backup && !may_begin_empty});
  }
  database_ = found;
  truth_ = truths_[found];
}

}  // namespace raftkv::sim
