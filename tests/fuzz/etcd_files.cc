// etcd's database and its log (src/etcd). The first byte chooses. The rest is a list of pieces, which
// keeps inputs short: each piece is the beginning of a page, or a record that gets its checksum here.
#include <stdlib.h>

#include <filesystem>
#include <fstream>

#include "common/crc32c.h"
#include "etcd/import.h"
#include "etcd/log_reader.h"
#include "etcd/members.h"
#include "fuzz/fuzz.h"

namespace raftkv::fuzz {
namespace {

constexpr size_t kFuzzPageBytes = 1024;

class LogDirectory {
 public:
  LogDirectory() {
    path_ = std::filesystem::exists("/dev/shm") ? "/dev/shm" : "/tmp";
    path_ += "/raftkv-fuzz-XXXXXX";
    Require(mkdtemp(path_.data()) != nullptr, "no temporary directory");
  }
  ~LogDirectory() { std::filesystem::remove_all(path_); }
  LogDirectory(const LogDirectory&) = delete;
  LogDirectory& operator=(const LogDirectory&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

const std::string& ScratchPath() {
  static const LogDirectory kDirectory;
  return kDirectory.path();
}

// The first byte of a piece is its record's type.
std::string FrameRecords(std::string_view input) {
  std::string file;
  uint32_t crc = 0;
  for (std::string_view piece : Pieces(input)) {
    etcd::pb::WalRecord record;
    record.set_type(static_cast<etcd::pb::WalRecord::Type>(TakeByte(&piece)));
    record.set_data(std::string(piece));
    crc = ExtendCrc32c(crc, piece);
    record.set_crc(crc);
    AppendLittleEndian64(&file, record.ByteSizeLong());
    (void)record.AppendToString(&file);
  }
  return file;
}

void ReadEtcdLog(const std::string& bytes) {
  std::ofstream(ScratchPath() + "/0000000000000000-0000000000000000.wal", std::ios::binary)
      << bytes;
  etcd::Progress silent;
  const StatusOr<etcd::Log> log = etcd::ReadLog(ScratchPath(), Index(), &silent);
  if (!log.ok()) return;
  Require(log->commit <= log->last.index, "committed entries are missing");
  for (size_t i = 1; i < log->entries.size(); ++i) {
    Require(log->entries[i - 1].index() < log->entries[i].index(), "entries are out of order");
  }
}

void ReadEtcdDatabase(std::string_view input) {
  std::string bytes;
  for (const std::string_view piece : Pieces(input)) {
    if (bytes.size() > 64 * kFuzzPageBytes) break;
    bytes.append(piece);
    bytes.resize((bytes.size() / kFuzzPageBytes + 1) * kFuzzPageBytes);
  }
  const MemoryFile file(bytes);
  etcd::Progress silent;
  const auto database = etcd::OpenDatabase(file.path(), etcd::DigestRule::kDataDirectory, &silent);
  if (!database.ok()) return;
  (void)etcd::Examine(**database, ScratchPath(), &silent);
  etcd::Log log;
  log.snapshot.index = Index(1);
  const StatusOr<etcd::Members> members = etcd::ReadMembers(ScratchPath(), **database, log);
  if (members.ok()) (void)etcd::MembershipOf(*members);
}

}  // namespace

FUZZ_TARGET(etcd_files) {
  const int choice = TakeByte(&input) % 3;
  if (choice == 0) return ReadEtcdDatabase(input);
  ReadEtcdLog(choice == 1 ? FrameRecords(input) : std::string(input));
}

}  // namespace raftkv::fuzz
