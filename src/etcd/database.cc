#include "etcd/database.h"

#include <algorithm>
#include <string_view>

#include "common/coding.h"
#include "common/crc32c.h"
#include "etcd/buckets.h"
#include "store/engine/long_keys.h"
#include "store/mvcc/revision_clock.h"
#include "store/snapshot/sha256.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::etcd {
namespace {

using namespace std::string_view_literals;

// Backup tools often compress or pack what etcd gives them.
std::string GuessForeignFile(std::string_view start) {
  constexpr std::pair<std::string_view, const char*> kPacked[] = {{"\x1f\x8b"sv, "gunzip"},
                                                                  {"PK\x03\x04"sv, "unzip"},
                                                                  {"\xfd\x37zXZ"sv, "unxz"},
                                                                  {"\x28\xb5\x2f\xfd"sv, "unzstd"},
                                                                  {"BZh"sv, "bunzip2"}};
  constexpr size_t kTarMagicOffset = 257;
  if (start.empty()) return "it is empty";
  for (const auto& [magic, program] : kPacked) {
    if (start.starts_with(magic)) return std::string("it is compressed; unpack it with ") + program;
  }
  if (start.find("ustar") == kTarMagicOffset) return "it is an archive; unpack it with tar";
  return "it is another kind of file, or damaged at offset 0";
}

std::optional<store::Revision> DecodeRevision(std::string_view bytes) {
  uint64_t main = 0;
  uint64_t sub = 0;
  uint8_t separator = 0;
  const bool is_valid = ConsumeBigEndian64(&bytes, &main) && ConsumeByte(&bytes, &separator) &&
                        ConsumeBigEndian64(&bytes, &sub) && separator == '_' &&
                        main <= store::kRaisedRevisionMax && sub < UINT32_MAX;
  if (!is_valid) return std::nullopt;
  return store::Revision{static_cast<int64_t>(main), static_cast<uint32_t>(sub)};
}

}  // namespace

StatusOr<FileKind> KindOfFile(const std::string& path) {
  RAFTKV_ASSIGN_OR_RETURN(const auto file, InputFile::Open(path));
  std::string start;
  RAFTKV_RETURN_IF_ERROR(file->Read(0, std::min<uint64_t>(file->size(), 512), &start));
  if (start.starts_with(store::kSnapshotFileMagic)) return FileKind::kRaftkvBackup;
  if (start.starts_with(store::kCompressedSnapshotMagic)) return FileKind::kRaftkvBackup;
  if (BoltReader::HasMagic(*file)) return FileKind::kEtcdDatabase;
  return InvalidArgument(file->name() +
                         " is no snapshot of raftkv or etcd: " + GuessForeignFile(start));
}

StatusOr<std::unique_ptr<Database>> OpenDatabase(const std::string& path, DigestRule rule,
                                                 Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(auto file, InputFile::Open(path));
  return Database::Open(std::move(file), rule, progress);
}

StatusOr<std::unique_ptr<Database>> Database::Open(std::unique_ptr<InputFile> file, DigestRule rule,
                                                   Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(BoltReader bolt, BoltReader::Open(file.get()));
  std::unique_ptr<Database> database(new Database(std::move(file), std::move(bolt)));
  const auto& buckets = database->bolt_.buckets();
  if (!buckets.contains(kKeyBucket) || !buckets.contains(kMetaBucket)) {
    return Status(Code::kCorruption, database->file_->name() +
                                         " is a bbolt database, but not etcd's: it lacks the "
                                         "bucket 'key' or 'meta'");
  }
  RAFTKV_RETURN_IF_ERROR(database->CheckDigest(rule, progress));
  RAFTKV_RETURN_IF_ERROR(database->HashAllBuckets(progress));
  RAFTKV_RETURN_IF_ERROR(database->ReadMetaBucket());
  RAFTKV_RETURN_IF_ERROR(database->CheckHistory(progress));
  RAFTKV_RETURN_IF_ERROR(database->ReadOwnBucket());
  return database;
}

StatusOr<std::unique_ptr<Database>> Database::OpenDamaged(std::unique_ptr<InputFile> file,
                                                          BoltReader::OnGap on_gap,
                                                          Progress* progress) {
  file->ReadDamageAsZeros();
  RAFTKV_ASSIGN_OR_RETURN(BoltReader bolt, BoltReader::Open(file.get(), std::move(on_gap)));
  std::unique_ptr<Database> database(new Database(std::move(file), std::move(bolt)));
  Facts& facts = database->facts_;
  RAFTKV_RETURN_IF_ERROR(database->CheckDigest(DigestRule::kDataDirectory, progress));
  RAFTKV_RETURN_IF_ERROR(database->ReadMetaBucket());
  facts.revision = std::max(facts.revision, facts.compact_revision);
  RAFTKV_RETURN_IF_ERROR(database->ForEachVersion([&facts](const Version* version) {
    facts.revision = std::max(facts.revision, version->revision.main);
    return Status::Ok();
  }));
  RAFTKV_RETURN_IF_ERROR(database->ForEachLease([&facts](const pb::Lease&) {
    ++facts.leases;
    return Status::Ok();
  }));
  RAFTKV_RETURN_IF_ERROR(
      database->bolt_.ForEach(kMembersBucket, [&facts](const BoltReader::Record&) {
        facts.has_members = true;
        return Status::Ok();
      }));
  RAFTKV_RETURN_IF_ERROR(database->ReadOwnBucket());
  return database;
}

Status Database::CheckDigest(DigestRule rule, Progress* progress) {
  constexpr uint64_t kPieceBytes = 1 << 20;
  const uint64_t size = file_->size();
  const uint64_t beyond_pages = size % 512;
  const bool is_present = beyond_pages == store::kSha256Bytes;
  const uint64_t covered = is_present ? size - store::kSha256Bytes : bolt_.bytes();
  progress->Begin("checking the file", covered);
  store::Sha256 digest;
  std::string piece;
  for (uint64_t offset = 0; offset < covered; offset += piece.size()) {
    RAFTKV_RETURN_IF_ERROR(file_->Read(offset, std::min(kPieceBytes, covered - offset), &piece));
    digest.Update(piece);
    RAFTKV_RETURN_IF_ERROR(progress->Add(piece.size()));
  }
  facts_.file_bytes = size;
  facts_.digest = digest.Digest();
  facts_.secret = digest.Digest("raftkv token key");
  if (is_present) RAFTKV_RETURN_IF_ERROR(file_->Read(covered, store::kSha256Bytes, &piece));
  facts_.has_digest = is_present && piece == facts_.digest;
  if (facts_.has_digest || rule == DigestRule::kDataDirectory) return Status::Ok();
  if (rule != DigestRule::kIgnored) {
    if (is_present) return file_->Damaged("its contents do not have the SHA-256 at its end");
    if (beyond_pages != 0) return file_->Damaged("its SHA-256 is cut off, or something follows it");
  }
  if (bolt_.lacks_meta()) return file_->Damaged("one of its first two pages is not valid");
  if (rule != DigestRule::kRequired) return Status::Ok();
  return {Code::kCorruption,
          file_->name() +
              " has no SHA-256 at its end, so it is cut off or no snapshot. If it is a copy of "
              "etcd's file member/snap/db, add --skip-hash-check; such a copy may lack the last "
              "writes"};
}

Status Database::HashAllBuckets(Progress* progress) {
  progress->Begin("checking the pages", bolt_.bytes());
  for (const auto& [name, bucket] : bolt_.buckets()) {
    facts_.hash = ExtendCrc32c(facts_.hash, name);
    uint64_t records = 0;
    RAFTKV_RETURN_IF_ERROR(bolt_.ForEach(name, [&](const BoltReader::Record& record) {
      if (record.is_bucket) return file_->Damaged("there is a bucket within a bucket");
      facts_.hash = ExtendCrc32c(ExtendCrc32c(facts_.hash, record.key), record.value);
      ++records;
      return progress->Add(record.key.size() + record.value.size());
    }));
    if (name == kKeyBucket) facts_.versions = records;
    if (name == kLeaseBucket) facts_.leases = records;
    if (name == kAlarmBucket) facts_.has_alarms = records > 0;
    if (name == kMembersBucket) facts_.has_members = records > 0;
  }
  return Status::Ok();
}

Status Database::ReadMetaBucket() {
  return bolt_.ForEach(kMetaBucket, [this](const BoltReader::Record& record) {
    std::string_view value = record.value;
    if (record.key == kAppliedIndexKey) {
      uint64_t index = 0;
      if (!ConsumeBigEndian64(&value, &index)) return file_->Damaged("its log index is malformed");
      facts_.applied_index = Index(index);
    } else if (record.key == kFinishedCompactionKey || record.key == kScheduledCompactionKey) {
      const std::optional<store::Revision> revision = DecodeRevision(value);
      if (!revision) return file_->Damaged("its compact revision is malformed");
      facts_.compact_revision = std::max(facts_.compact_revision, revision->main);
    }
    return Status::Ok();
  });
}

// Only the meta pages have a checksum, so this is what notices lost records in a file without a
// digest.
Status Database::CheckHistory(Progress* progress) {
  progress->Begin("checking the history", facts_.versions);
  const int64_t compacted = std::max<int64_t>(facts_.compact_revision, 1);
  store::Revision last{compacted, 0};
  RAFTKV_RETURN_IF_ERROR(ForEachVersion([&](const Version* version) {
    facts_.long_key_weight += store::WeightOfKey(version->kv.key().size());
    const store::Revision revision = version->revision;
    if (revision.main <= compacted) return progress->Add(1);
    if (revision != store::Revision{last.main, last.sub + 1} &&
        revision != store::Revision{last.main + 1, 0}) {
      return file_->Damaged("changes are missing between the revisions " +
                            std::to_string(last.main) + " and " + std::to_string(revision.main));
    }
    last = revision;
    return progress->Add(1);
  }));
  facts_.revision = last.main;
  return Status::Ok();
}

Status Database::ReadOwnBucket() {
  uint64_t cluster = 0;
  return bolt_.ForEach(kOwnBucket, [&](const BoltReader::Record& record) -> Status {
    std::string_view value = record.value;
    if (record.key == kOwnClusterKey) ConsumeBigEndian64(&value, &cluster);
    if (record.key != store::AppliedKey()) return Status::Ok();
    const StatusOr<store::AppliedRecord> applied = store::DecodeAppliedRecord(value);
    if (!applied.ok()) return file_->Damaged(applied.status().message());
    // etcd keeps the bucket as it is, so it is out of date once etcd has changed a key.
    if (applied->revision != facts_.revision) return Status::Ok();
    facts_.own_applied = *applied;
    facts_.own_cluster = ClusterId(cluster);
    return Status::Ok();
  });
}

Status Database::Parse(const BoltReader::Record& record, const char* what,
                       google::protobuf::MessageLite* message) const {
  if ((facts_.has_digest || !record.LooksZeroed()) &&
      message->ParseFromArray(record.value.data(), static_cast<int>(record.value.size()))) {
    return Status::Ok();
  }
  return file_->Damaged(std::string(what) + " at offset " + std::to_string(record.offset) +
                        " can't be parsed");
}

Status Database::DecodeVersion(const BoltReader::Record& record, Version* version) const {
  RAFTKV_RETURN_IF_ERROR(
      Parse({.value = record.value, .offset = record.offset}, "a version of a key", &version->kv));
  const mvccpb::KeyValue& kv = version->kv;
  version->revision = DecodeRevision(record.key).value_or(store::Revision());
  version->is_deletion =
      record.key.size() == kRevisionKeyBytes + 1 && record.key.back() == kDeletionMark;
  version->offset = record.offset;
  version->bytes = record.value.size();
  // Many values end in a zero byte, as those of Kubernetes do, and a leaf's last sector may have just that.
  version->has_zero_sector =
      !facts_.has_digest &&
      record.zeroed_bytes > (record.is_last_in_leaf && !version->is_deletion ? 1 : 0);
  version->is_last_in_leaf = record.is_last_in_leaf;
  const int64_t main = version->revision.main;
  const bool is_put = record.key.size() == kRevisionKeyBytes && kv.mod_revision() == main &&
                      kv.create_revision() > 1 && kv.create_revision() <= main &&
                      kv.version() > 0 && kv.version() <= store::kRaisedRevisionMax;
  if (main > 1 && !kv.key().empty() &&
      (is_put || (version->is_deletion && !version->has_zero_sector)))
    return Status::Ok();
  return file_->Damaged("the version of a key at offset " + std::to_string(record.offset) +
                        " contradicts itself");
}

Status Database::ForEachVersion(const std::function<Status(Version*)>& visit) const {
  Version version;
  store::Revision last;
  return bolt_.ForEach(kKeyBucket, [&](const BoltReader::Record& record) {
    // `etcdutl snapshot restore --bump-revision` leaves an empty record at the compact revision.
    const store::Revision revision = DecodeRevision(record.key).value_or(store::Revision());
    if (record.value.empty() && !revision.none() && revision.main <= facts_.compact_revision) {
      return Status::Ok();
    }
    RAFTKV_RETURN_IF_ERROR(DecodeVersion(record, &version));
    if (std::exchange(last, revision) == revision)
      return file_->Damaged("a revision is there twice");
    return visit(&version);
  });
}

Status Database::ForEachVersionInAnyLeaf(const std::function<Status(Version*)>& visit) const {
  Version version;
  return bolt_.ForEachInAnyLeaf([&](const BoltReader::Record& record) {
    const bool is_version = DecodeRevision(record.key) && DecodeVersion(record, &version).ok();
    return is_version ? visit(&version) : Status::Ok();
  });
}

Status Database::ReadAgain(uint64_t offset, uint64_t bytes, mvccpb::KeyValue* kv) const {
  std::string value;
  RAFTKV_RETURN_IF_ERROR(file_->Read(offset, bytes, &value));
  return Parse({.value = value, .offset = offset}, "a version of a key", kv);
}

Status Database::ForEachLease(const std::function<Status(const pb::Lease&)>& visit) const {
  return bolt_.ForEach(kLeaseBucket, [&](const BoltReader::Record& record) {
    pb::Lease lease;
    RAFTKV_RETURN_IF_ERROR(Parse(record, "a lease", &lease));
    if (lease.id() == 0 || lease.ttl() <= 0 ||
        record.key != BigEndian(static_cast<uint64_t>(lease.id()))) {
      return file_->Damaged("the lease at offset " + std::to_string(record.offset) +
                            " contradicts itself");
    }
    return visit(lease);
  });
}

}  // namespace raftkv::etcd
