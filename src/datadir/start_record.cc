#include "datadir/start_record.h"

#include "common/events/events.h"
#include "common/sealed_record.h"
#include "datadir/file_names.h"
#include "datadir/markers.h"
#include "store/files/rocksdb_status.h"

namespace raftkv::datadir {
namespace {

constexpr char kStartRecordVersion = 1;

std::string RecordPath(const std::string& data_dir) { return data_dir + "/" + kStartRecordFile; }

// After a downgrade, 0.5.0 has written markers beside the record, and those are newer.
bool UsesMarkers(const std::string& data_dir, rocksdb::Env* env) {
  return PathExists(RecordPath(data_dir), env) ? HasMemberMarker(data_dir, env)
                                               : HasMarkers(data_dir, env);
}

}  // namespace

StatusOr<StartRecord> ReadStartRecord(const std::string& data_dir, rocksdb::Env* env) {
  if (UsesMarkers(data_dir, env)) return ReadMarkers(data_dir, env);
  const std::string path = RecordPath(data_dir);
  StartRecord record;
  if (!PathExists(path, env)) return record;
  const std::optional<std::string> bytes = ReadSmallFile(data_dir, kStartRecordFile, env);
  if (!bytes) return Status(Code::kIoError, "can't read " + path);
  const std::string_view body = OpenSealed(kStartRecordFile, *bytes).value_or("");
  if (!body.empty() && body.front() != kStartRecordVersion)
    return Status(Code::kFailedPrecondition, "a newer raftkv wrote " + path + ": run that one");
  if (body.empty() || !record.ParseFromString(std::string(body.substr(1))))
    return Status(Code::kCorruption, path + " is damaged");
  return record;
}

Status WriteStartRecord(const std::string& data_dir, const StartRecord& record, rocksdb::Env* env) {
  std::string bytes = kStartRecordVersion + record.SerializeAsString();
  Seal(kStartRecordFile, &bytes);
  return store::ReplaceFile(RecordPath(data_dir), bytes, env);
}

bool HasHeldMember(const std::string& data_dir, rocksdb::Env* env) {
  const StatusOr<StartRecord> record = ReadStartRecord(data_dir, env);
  return !record.ok() || record->has_name();
}

StatusOr<std::shared_ptr<StartRecordFile>> StartRecordFile::Open(const std::string& data_dir,
                                                                 rocksdb::Env* env) {
  std::shared_ptr<StartRecordFile> file(new StartRecordFile(data_dir, env));
  file->uses_markers_ = UsesMarkers(data_dir, env);
  StatusOr<StartRecord> record = ReadStartRecord(data_dir, env);
  if (record.status().code() != Code::kCorruption) {
    RAFTKV_ASSIGN_OR_RETURN(file->record_, std::move(record));
    return file;
  }
  LogEvent(EventKind::kRepair, LogLevel::kWarning, "{}, so it is made anew",
           record.status().message());
  file->record_.set_name("");
  file->record_.set_was_forced(true);
  file->is_stored_ = false;
  return file;
}

StartRecord StartRecordFile::Get() const {
  const std::lock_guard lock(mutex_);
  return record_;
}

Status StartRecordFile::Update(const std::function<void(StartRecord*)>& change) {
  const std::lock_guard write_lock(write_mutex_);
  const StartRecord before = Get();
  StartRecord record = before;
  change(&record);
  if (is_stored_ && record.SerializeAsString() == before.SerializeAsString()) return Status::Ok();
  {
    const std::lock_guard lock(mutex_);
    record_ = record;
  }
  Status written = uses_markers_ ? WriteMarkers(data_dir_, record, env_)
                                 : WriteStartRecord(data_dir_, record, env_);
  is_stored_ = written.ok();
  if (!written.ok()) {
    // The operator is told that the request has failed, so it must not be carried out later.
    const std::lock_guard lock(mutex_);
    if (!before.has_go_on_alone()) record_.clear_go_on_alone();
    if (!before.has_about_backup()) record_.clear_about_backup();
    if (!before.has_replacement()) record_.clear_replacement();
  }
  return written;
}

Status StartRecordFile::ConvertMarkers() {
  const std::lock_guard write_lock(write_mutex_);
  if (uses_markers_) RAFTKV_RETURN_IF_ERROR(WriteStartRecord(data_dir_, Get(), env_));
  // A crash may have left some markers beside the record.
  Status removed = RemoveMarkers(data_dir_, env_);
  uses_markers_ = HasMemberMarker(data_dir_, env_);
  return removed;
}

}  // namespace raftkv::datadir
