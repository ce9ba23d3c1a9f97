#include "etcd/log_reader.h"

#include <algorithm>

#include <map>
#include <optional>
#include <utility>

#include "common/coding.h"
#include "common/crc32c.h"
#include "etcd/input_file.h"
#include "etcd/log_files.h"

namespace raftkv::etcd {
namespace {

// After a crash, the database is normally a tenth of a second behind the log.
constexpr uint64_t kKeptBytesMax = 256 << 20;
constexpr uint64_t kEntryOverheadBytes = 128;

// Builds the log from its records.
class LogBuilder {
 public:
  explicit LogBuilder(Index after) : after_(after) {}

  // Returns false if the record is malformed or out of place.
  bool Add(const pb::WalRecord& record) {
    switch (record.type()) {
      case pb::WalRecord::METADATA:
        return AddMetadata(record.data());
      case pb::WalRecord::ENTRY:
        return AddEntry(record.data());
      case pb::WalRecord::STATE:
        return state_.ParseFromString(record.data());
      case pb::WalRecord::SNAPSHOT:
        kept_bytes_ += kEntryOverheadBytes;
        return snapshots_.emplace_back().ParseFromString(record.data());
      default:
        return record.type() == pb::WalRecord::CRC;
    }
  }

  bool is_too_long() const { return kept_bytes_ > kKeptBytesMax; }

  Log Finish() {
    log_.term = Term(state_.term());
    log_.commit = Index(state_.commit());
    // etcd notes a snapshot from the leader before it notes that it is committed.
    for (const pb::WalSnapshot& snapshot : snapshots_) {
      const Index index(snapshot.index());
      if (index <= log_.commit && index > log_.snapshot.index) {
        log_.snapshot = {index, Term(snapshot.term())};
      }
    }
    // A snapshot from the leader takes the place of the entries before it, whatever their index.
    if (log_.last.index < log_.snapshot.index || log_.last.term < log_.snapshot.term) {
      log_.last = log_.snapshot;
      log_.entries.clear();
    }
    return std::move(log_);
  }

 private:
  bool AddMetadata(const std::string& data) {
    pb::WalMetadata metadata;
    if (!metadata.ParseFromString(data) || metadata.member() == 0) return false;
    if (!log_.member.none()) return log_.member == NodeId(metadata.member());
    log_.member = NodeId(metadata.member());
    log_.cluster = ClusterId(metadata.cluster());
    return true;
  }

  // An entry replaces the one with its index, and all later ones.
  bool AddEntry(const std::string& data) {
    pb::Entry entry;
    if (!entry.ParseFromString(data)) return false;
    while (!log_.entries.empty() && log_.entries.back().index() >= entry.index()) {
      kept_bytes_ -= kEntryOverheadBytes + log_.entries.back().data().size();
      log_.entries.pop_back();
    }
    log_.last = {Index(entry.index()), Term(entry.term())};
    NoteV2Request(entry);
    if (log_.last.index <= after_ && entry.type() == pb::Entry::REQUEST) return true;
    kept_bytes_ += kEntryOverheadBytes + entry.data().size();
    log_.entries.push_back(std::move(entry));
    return true;
  }

  void NoteV2Request(const pb::Entry& entry) {
    auto& requests = log_.v2_requests;
    requests.erase(requests.lower_bound(Index(entry.index())), requests.end());
    pb::V2Request request;
    if (entry.type() != pb::Entry::REQUEST || !request.ParseFromString(entry.data())) return;
    // Request.v2 has the same number as the method.
    if (request.path().empty() && !request.ParseFromString(std::string(request.method()))) return;
    if (request.method().empty() || !request.path().starts_with("/1")) return;
    request.DiscardUnknownFields();
    requests.emplace(Index(entry.index()), request);
  }

  const Index after_;
  Log log_;
  pb::HardState state_;
  std::vector<pb::WalSnapshot> snapshots_;
  uint64_t kept_bytes_ = 0;
};

// Reads the records of one file after the other. One checksum runs through all of them.
class SegmentReader {
 public:
  SegmentReader(LogBuilder* builder, Progress* progress) : builder_(builder), progress_(progress) {}

  // Returns whether the file has a torn end.
  StatusOr<bool> Read(const InputFile& file, bool is_last) {
    for (uint64_t offset = 0; offset < file.size();) {
      RAFTKV_RETURN_IF_ERROR(file.Read(offset, kWordBytes, &bytes_));
      const auto [size, padding] = DecodeFrame(bytes_);
      if (IsZeros(bytes_)) {
        RAFTKV_RETURN_IF_ERROR(CheckRestIsEmpty(file, offset, offset));
        return false;
      }
      const uint64_t begin = offset + kWordBytes;
      const uint64_t end = begin + size + padding;
      if (size > kWalRecordBytesMax) return BadRecordAt(file, offset);
      if (end > file.size() && is_last && file.size() >= kSegmentBytes) return true;
      RAFTKV_RETURN_IF_ERROR(file.Read(begin, size + padding, &bytes_));
      if (!ParseRecord(size)) {
        if (!is_last || !HasEmptySector(bytes_, begin)) return BadRecordAt(file, offset);
        RAFTKV_RETURN_IF_ERROR(CheckRestIsEmpty(file, end, offset));
        return true;
      }
      if (!builder_->Add(record_)) return BadRecordAt(file, offset);
      if (builder_->is_too_long()) {
        return Status(Code::kFailedPrecondition,
                      "etcd's database is too far behind its log; start etcd, and stop it again");
      }
      RAFTKV_RETURN_IF_ERROR(progress_->Add(end - offset));
      offset = end;
    }
    return false;
  }

 private:
  static Status BadRecordAt(const InputFile& file, uint64_t offset) {
    return file.Damaged("the record at offset " + std::to_string(offset) + " is not valid");
  }

  bool ParseRecord(uint64_t size) {
    if (!record_.ParseFromArray(bytes_.data(), static_cast<int>(size))) return false;
    // Older files are deleted, so the first one says how far the checksum had come.
    if (!crc_ && record_.type() != pb::WalRecord::CRC) return false;
    crc_ = ExtendCrc32c(crc_.value_or(record_.crc()), record_.data());
    return crc_ == record_.crc();
  }

  // Records after a hole may have been acknowledged, so such a hole is not taken for the end.
  Status CheckRestIsEmpty(const InputFile& file, uint64_t offset, uint64_t record_offset) {
    constexpr uint64_t kPieceBytes = 1 << 20;
    for (; offset < file.size(); offset += bytes_.size()) {
      RAFTKV_RETURN_IF_ERROR(
          file.Read(offset, std::min(kPieceBytes, file.size() - offset), &bytes_));
      if (bytes_ != std::string(bytes_.size(), '\0')) return BadRecordAt(file, record_offset);
    }
    return Status::Ok();
  }

  LogBuilder* const builder_;
  Progress* const progress_;
  std::optional<uint32_t> crc_;
  std::string bytes_;
  pb::WalRecord record_;
};

}  // namespace

StatusOr<Log> ReadLog(const std::string& directory, Index after, Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(const auto segments, FindSegments(directory));
  if (segments.rbegin()->first - segments.begin()->first + 1 != segments.size()) {
    return Status(Code::kCorruption, "a file of etcd's log is missing in " + directory);
  }

  progress->Begin("reading the log", segments.size() * kSegmentBytes);
  LogBuilder builder(after);
  SegmentReader reader(&builder, progress);
  bool is_torn = false;
  for (const auto& [sequence, path] : segments) {
    RAFTKV_ASSIGN_OR_RETURN(const auto file, InputFile::Open(path));
    RAFTKV_ASSIGN_OR_RETURN(is_torn, reader.Read(*file, sequence == segments.rbegin()->first));
  }
  Log log = builder.Finish();
  log.has_torn_end = is_torn;
  if (log.member.none() || log.commit > log.last.index) {
    return Status(Code::kCorruption, "a part of etcd's log is missing in " + directory);
  }
  return log;
}

}  // namespace raftkv::etcd
