#include "wal/commit_note.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "common/coding.h"
#include "common/progress/work_meter.h"
#include "common/sealed_record.h"
#include "store/files/rocksdb_status.h"

namespace raftkv::wal {
namespace {

// In the page of the fence's other note, so that no further page has to be written back.
constexpr uint64_t kCommitNoteOffset = 8192 + 512;
constexpr std::string_view kCommitNoteKey = "commit note";

bool LogHolds(const RecoveredLog& log, LogPosition position) {
  const auto after = std::ranges::upper_bound(log.terms, position.index, {}, &raft::TermRun::first);
  return position.index <= log.last && after != log.terms.begin() &&
         std::prev(after)->term == position.term;
}

}  // namespace

StatusOr<CommitNote> CommitNote::Open(const std::string& path, const RecoveredLog& log,
                                      rocksdb::Env* env) {
  if (env == nullptr) env = rocksdb::Env::Default();
  CommitNote note;
  note.commit_ = log.hard_state.commit;
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
      env->NewRandomRWFile(path, &note.file_, rocksdb::EnvOptions()), "opening " + path));
  std::array<char, 2 * sizeof(uint64_t) + kSealBytes> buffer{};
  rocksdb::Slice read;
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
      note.file_->Read(kCommitNoteOffset, buffer.size(), &read, buffer.data()), "reading " + path));
  std::string_view body = OpenSealed(kCommitNoteKey, read.ToStringView()).value_or("");
  uint64_t term = 0;
  uint64_t index = 0;
  // An older copy of the database may have another entry at that index, which was never committed.
  if (ConsumeLittleEndian64(&body, &term) && ConsumeLittleEndian64(&body, &index) &&
      LogHolds(log, {Index(index), Term(term)})) {
    note.commit_ = std::max(note.commit_, Index(index));
  }
  return note;
}

Status CommitNote::Write(LogPosition committed) {
  if (committed.index <= commit_) return Status::Ok();
  commit_ = committed.index;
  std::string bytes;
  AppendLittleEndian64(&bytes, committed.term.value());
  AppendLittleEndian64(&bytes, committed.index.value());
  Seal(kCommitNoteKey, &bytes);
  const MeteredIo io;
  const rocksdb::Status written = file_->Write(kCommitNoteOffset, bytes);
  return written.ok() ? Status::Ok() : store::FromRocksDb(written, "writing to the fence");
}

}  // namespace raftkv::wal
