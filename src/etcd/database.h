// Reads etcd's database: a snapshot, or the file member/snap/db of a data directory.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/status.h"
#include "common/types.h"
#include "etcd/bolt_reader.h"
#include "etcd/input_file.h"
#include "etcd/progress.h"
#include "etcd_files.pb.h"
#include "kv.pb.h"
#include "store/records/applied_record.h"
#include "store/records/mvcc.h"

namespace raftkv::etcd {

enum class FileKind { kRaftkvBackup, kEtcdDatabase };

// Tells the two apart by their first bytes. For any other file, the error says what it seems to be.
StatusOr<FileKind> KindOfFile(const std::string& path);

// Says whether the file must end with a correct SHA-256. A copy of member/snap/db has none.
enum class DigestRule {
  kRequired,
  kIfPresent,
  kIgnored,
  // As kIgnored, and a damaged meta page is accepted too, because the log makes up for it.
  kDataDirectory,
};

// One change of one key.
struct Version {
  store::Revision revision;
  bool is_deletion = false;
  mvccpb::KeyValue kv;  // of a deletion, only the key
  uint64_t offset = 0;  // where `kv` is in the file
  uint64_t bytes = 0;
  bool has_zero_sector = false;  // which may be damage, or part of the value
  bool is_last_in_leaf = false;
};

class Database {
 public:
  struct Facts {
    int64_t revision = 1;
    int64_t compact_revision = 0;
    Index applied_index;
    uint64_t versions = 0;
    uint64_t long_key_weight = 0;  // the sum of store::WeightOfKey over the versions
    uint64_t leases = 0;
    bool has_alarms = false;
    bool has_members = false;
    uint64_t file_bytes = 0;
    bool has_digest = false;  // the file ends with a correct SHA-256
    std::string digest;       // SHA-256 of the database
    uint32_t hash = 0;        // as `etcdutl snapshot status` computes it
    // The seed of the key that signs tokens. It is derived from the whole file, and can't be
    // computed from `digest`, which tools print.
    std::string secret;
    // These two are set if raftkv wrote the file, and no key has changed since.
    std::optional<store::AppliedRecord> own_applied;
    ClusterId own_cluster;
  };

  // Reads and checks all of the file. Returns kCorruption if it is damaged.
  static StatusOr<std::unique_ptr<Database>> Open(std::unique_ptr<InputFile> file, DigestRule rule,
                                                  Progress* progress);

  // Opens the file so that all reads pass over damage, and report it to `on_gap`. Of the facts, `hash`,
  // `versions` and `has_alarms` are not set.
  static StatusOr<std::unique_ptr<Database>> OpenDamaged(std::unique_ptr<InputFile> file,
                                                         BoltReader::OnGap on_gap,
                                                         Progress* progress);

  const Facts& facts() const { return facts_; }
  // Returns whether this is a backup of a raftkv cluster that no etcd has restored.
  bool is_own() const { return facts_.own_applied && !facts_.has_members; }
  const InputFile& file() const { return *file_; }
  const BoltReader& bolt() const { return bolt_; }

  // Visits the history in the order of revisions. The visitor may take the version's contents.
  Status ForEachVersion(const std::function<Status(Version*)>& visit) const;
  // Works like BoltReader::ForEachInAnyLeaf.
  Status ForEachVersionInAnyLeaf(const std::function<Status(Version*)>& visit) const;
  // Reads `kv` again, from where ForEachVersion has found it.
  Status ReadAgain(uint64_t offset, uint64_t bytes, mvccpb::KeyValue* kv) const;
  Status ForEachLease(const std::function<Status(const pb::Lease&)>& visit) const;
  // Parses a record, or says that it is damaged.
  Status Parse(const BoltReader::Record& record, const char* what,
               google::protobuf::MessageLite* message) const;

 private:
  Database(std::unique_ptr<InputFile> file, BoltReader bolt)
      : file_(std::move(file)), bolt_(std::move(bolt)) {}

  Status CheckDigest(DigestRule rule, Progress* progress);
  Status HashAllBuckets(Progress* progress);
  Status ReadMetaBucket();
  Status CheckHistory(Progress* progress);
  Status ReadOwnBucket();
  Status DecodeVersion(const BoltReader::Record& record, Version* version) const;

  const std::unique_ptr<InputFile> file_;
  const BoltReader bolt_;
  Facts facts_;
};

// Opens the file at `path` as a Database.
StatusOr<std::unique_ptr<Database>> OpenDatabase(const std::string& path, DigestRule rule,
                                                 Progress* progress);

}  // namespace raftkv::etcd
