#include "wal/first_start.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "common/check.h"
#include "common/coding.h"
#include "common/mutation.h"
#include "common/sealed_record.h"
#include "store/files/engine_files.h"

namespace raftkv::wal {
namespace {

constexpr uint8_t kFirstStartVersion = 1;
constexpr std::string_view kFirstStartKey = "first-start";

}  // namespace

StatusOr<FirstStart::Record> FirstStart::Read(const std::string& path, rocksdb::Env* env) {
  std::string bytes;
  const rocksdb::Status read = rocksdb::ReadFileToString(env, path, &bytes);
  if (read.IsNotFound() || read.IsPathNotFound()) return Record{};
  if (!read.ok()) return Status(Code::kIoError, "cannot read " + path + ": " + read.ToString());
  std::optional<std::string_view> body = OpenSealed(kFirstStartKey, bytes);
  uint8_t version = 0;
  if (body && ConsumeByte(&*body, &version) && version > kFirstStartVersion) {
    return Status(Code::kFailedPrecondition,
                  path + " is of a newer format (" + std::to_string(version) +
                      ") than this raftkvd knows: use the version that wrote it, or a later one");
  }
  Record record;
  uint8_t started = 0;
  uint64_t count = 0;
  bool is_whole = body && ConsumeLittleEndian64(&*body, &record.directory) &&
                  ConsumeByte(&*body, &started) && ConsumeVarint(&*body, &count);
  for (uint64_t i = 0; is_whole && i < count; ++i) {
    uint64_t id = 0;
    uint64_t directory = 0;
    is_whole = ConsumeLittleEndian64(&*body, &id) && ConsumeLittleEndian64(&*body, &directory);
    record.others[NodeId(id)] = directory;
  }
  if (!is_whole || !body->empty() || record.directory == 0) {
    return Status(Code::kCorruption,
                  path +
                      " is damaged: it says which data directories the members of this cluster "
                      "had at their first start");
  }
  record.started = started != 0;
  return record;
}

Status FirstStart::Write(const Record& record) const {
  std::string bytes(1, static_cast<char>(kFirstStartVersion));
  AppendLittleEndian64(&bytes, record.directory);
  bytes.push_back(static_cast<char>(record.started));
  AppendVarint(&bytes, record.others.size());
  for (const auto& [id, directory] : record.others) {
    AppendLittleEndian64(&bytes, id.value());
    AppendLittleEndian64(&bytes, directory);
  }
  Seal(kFirstStartKey, &bytes);
  return store::ReplaceFile(path_, bytes, env_);
}

StatusOr<std::unique_ptr<FirstStart>> FirstStart::Open(const std::string& path,
                                                       const std::set<NodeId>& others,
                                                       uint64_t new_directory, rocksdb::Env* env) {
  RAFTKV_CHECK(new_directory != 0, "0 stands for no directory");
  if (env == nullptr) env = rocksdb::Env::Default();
  std::unique_ptr<FirstStart> first(new FirstStart(path, env));
  RAFTKV_ASSIGN_OR_RETURN(Record record, Read(path, env));
  const bool same_others =
      record.others.size() == others.size() &&
      std::ranges::all_of(others, [&](NodeId id) { return record.others.contains(id); });
  if (record.directory == 0 || !same_others) {
    // A new directory; or the operator has corrected --initial-cluster since, and those who are
    // new in it must be asked.
    record = {record.directory == 0 ? new_directory : record.directory, false, {}};
    for (const NodeId id : others) record.others[id] = 0;
    RAFTKV_RETURN_IF_ERROR(first->Write(record));
  }
  first->record_ = std::move(record);
  RAFTKV_RETURN_IF_ERROR(first->StartIfComplete());
  return first;
}

StatusOr<std::unique_ptr<FirstStart>> FirstStart::OfStarted(const std::string& path,
                                                            rocksdb::Env* env) {
  if (env == nullptr) env = rocksdb::Env::Default();
  std::unique_ptr<FirstStart> first(new FirstStart(path, env));
  RAFTKV_ASSIGN_OR_RETURN(first->record_, Read(path, env));
  first->record_.started = true;
  return first;
}

FirstStartAnswer FirstStart::Answer(NodeId asker) const {
  std::lock_guard lock(mutex_);
  FirstStartAnswer answer{record_.directory, record_.started, 0};
  const auto known = record_.others.find(asker);
  if (record_.started && known != record_.others.end()) answer.asker_directory = known->second;
  if (!record_.started) answer.restore = offer_;
  return answer;
}

void FirstStart::SetOffer(const std::optional<RestoreOffer>& offer) {
  std::lock_guard lock(mutex_);
  offer_ = offer;
}

Status FirstStart::Take(NodeId from, const FirstStartAnswer& answer) {
  std::lock_guard lock(mutex_);
  const auto other = record_.others.find(from);
  if (record_.started || other == record_.others.end()) return Status::Ok();
  if (answer.started && answer.asker_directory != record_.directory &&
      !Mutated(Mutation::kWipedStarts)) {
    return {Code::kFailedPrecondition,
            "this member has run before, and the data directory that it had is gone"};
  }
  if (answer.directory == 0) return Status::Ok();
  other->second = answer.directory;
  return StartIfComplete();
}

bool FirstStart::HasAllAnswers() const {
  return std::ranges::all_of(record_.others, [](const auto& other) { return other.second != 0; });
}

// What the others will hear from now on must be on disk before they can hear it.
Status FirstStart::StartIfComplete() {
  if (record_.started || !HasAllAnswers()) return Status::Ok();
  Record started = record_;
  started.started = true;
  RAFTKV_RETURN_IF_ERROR(Write(started));
  record_ = std::move(started);
  return Status::Ok();
}

bool FirstStart::may_start() const {
  std::lock_guard lock(mutex_);
  return record_.started;
}

std::map<NodeId, uint64_t> FirstStart::Directories(NodeId self) const {
  std::lock_guard lock(mutex_);
  if (record_.directory == 0 || !HasAllAnswers()) return {};
  std::map<NodeId, uint64_t> directories = record_.others;
  directories[self] = record_.directory;
  return directories;
}

std::set<NodeId> FirstStart::missing() const {
  std::lock_guard lock(mutex_);
  std::set<NodeId> missing;
  for (const auto& [id, directory] : record_.others) {
    if (directory == 0) missing.insert(id);
  }
  return missing;
}

}  // namespace raftkv::wal
