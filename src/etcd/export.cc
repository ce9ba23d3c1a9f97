#include "etcd/export.h"

#include <algorithm>
#include <string>
#include <utility>

#include "etcd/bolt_writer.h"
#include "etcd/buckets.h"
#include "etcd/history_export.h"
#include "etcd_files.pb.h"
#include "store/engine/iterator.h"
#include "store/kv_store.h"
#include "store/snapshot/record_tally.h"

namespace raftkv::etcd {
namespace {

using RecordVisitor = std::function<Status(std::string_view key, std::string_view record)>;

constexpr size_t kExportPieceBytes = 256 << 10;

std::string Letter(int kind) { return {static_cast<char>(kind)}; }

class Exporter {
 public:
  Exporter(store::Engine* engine, const store::KvStore& state, const SortRoom& room)
      : engine_(engine),
        kv_(engine->kv()),
        applied_(state.applied()),
        auth_(state.auth()),
        history_(engine, room) {}

  // Checks that no record is missing, and sorts the versions.
  Status Survey(const store::WritePiece& write) {
    store::RecordTally tally;
    uint64_t count = 0;
    const auto survey = [&](std::string_view key, std::string_view record) {
      tally.Add(key);
      if (key.front() == store::kDataKind) RAFTKV_RETURN_IF_ERROR(history_.AddVersion(key, record));
      if (key.front() == store::kRevisionKind)
        RAFTKV_RETURN_IF_ERROR(history_.AddChange(key, record));
      return ++count % 1024 == 0 ? write("") : Status::Ok();
    };
    RAFTKV_RETURN_IF_ERROR(ForEachButValues(survey));
    return tally.Check(applied_);
  }

  // Without `reads_values`, only the sizes of the records are right.
  StatusOr<BoltWriter::Layout> WriteTree(bool reads_values, const store::WritePiece& write) {
    BoltWriter out(write, /*only_measures=*/!reads_values);
    RAFTKV_RETURN_IF_ERROR(out.EndBucket(kAlarmBucket));
    RAFTKV_RETURN_IF_ERROR(WriteAuth(&out));
    RAFTKV_RETURN_IF_ERROR(WriteRoles(&out));
    RAFTKV_RETURN_IF_ERROR(WriteUsers(&out));
    RAFTKV_RETURN_IF_ERROR(out.EndBucket(kClusterBucket));
    RAFTKV_RETURN_IF_ERROR(history_.Write(reads_values, &out));
    RAFTKV_RETURN_IF_ERROR(WriteLeases(&out));
    RAFTKV_RETURN_IF_ERROR(out.EndBucket(kMembersBucket));
    RAFTKV_RETURN_IF_ERROR(out.EndBucket(kRemovedBucket));
    RAFTKV_RETURN_IF_ERROR(WriteMeta(&out));
    RAFTKV_RETURN_IF_ERROR(WriteOwnRecords(&out));
    return out.Finish();
  }

 private:
  Status ForEach(const std::string& begin, const std::string& end,
                 const RecordVisitor& visit) const {
    const rocksdb::Slice bound(end);
    rocksdb::ReadOptions options;
    options.total_order_seek = true;
    options.fill_cache = false;
    options.iterate_upper_bound = &bound;
    const auto it = store::OpenIterator(engine_->db(), kv_.get(), options);
    for (it->Seek(begin); it->Valid(); it->Next()) {
      RAFTKV_RETURN_IF_ERROR(visit(it->key().ToStringView(), it->value().ToStringView()));
    }
    return store::FromRocksDb(it->status(), "reading a snapshot");
  }

  Status ForEachOfKind(char kind, const RecordVisitor& visit) const {
    return ForEach(Letter(kind), Letter(kind + 1), visit);
  }

  Status ForEachButValues(const RecordVisitor& visit) const {
    RAFTKV_RETURN_IF_ERROR(ForEach(Letter(store::kAppliedKind), Letter(store::kValueKind), visit));
    return ForEach(Letter(store::kValueKind + 1), "\xff", visit);
  }

  Status WriteAuth(BoltWriter* out) const {
    RAFTKV_RETURN_IF_ERROR(out->Add(kAuthEnabledKey, Letter(auth_->enabled() ? 1 : 0)));
    RAFTKV_RETURN_IF_ERROR(out->Add(kAuthRevisionKey, BigEndian(auth_->revision())));
    return out->EndBucket(kAuthBucket);
  }

  Status WriteRoles(BoltWriter* out) const {
    for (const auto& [name, permissions] : auth_->roles()) {
      pb::Role role;
      role.set_name(name);
      for (const auto& [range, type] : *permissions) {
        authpb::Permission* const permission = role.add_permissions();
        permission->set_permtype(type);
        permission->set_key(range.first);
        permission->set_range_end(range.second);
      }
      RAFTKV_RETURN_IF_ERROR(out->Add(name, role.SerializeAsString()));
    }
    return out->EndBucket(kRolesBucket);
  }

  Status WriteUsers(BoltWriter* out) const {
    for (const auto& [name, stored] : auth_->users()) {
      pb::User user;
      user.set_name(name);
      user.set_password_hash(stored->password_hash);
      for (const std::string& role : stored->roles) user.add_roles(role);
      user.mutable_options()->set_no_password(stored->password_hash.empty());
      RAFTKV_RETURN_IF_ERROR(out->Add(name, user.SerializeAsString()));
    }
    return out->EndBucket(kUsersBucket);
  }

  Status WriteLeases(BoltWriter* out) const {
    const auto write = [out](std::string_view key, std::string_view record) -> Status {
      RAFTKV_ASSIGN_OR_RETURN(const store::Lease stored, store::DecodeLeaseRecord(key, record));
      pb::Lease lease;
      lease.set_id(stored.id);
      lease.set_ttl(stored.ttl_s);
      lease.set_remaining_ttl(stored.ending ? 1 : stored.remaining_s);
      return out->Add(BigEndian(static_cast<uint64_t>(stored.id)), lease.SerializeAsString());
    };
    // Negative ids come first here, and last in etcd.
    RAFTKV_RETURN_IF_ERROR(ForEach(store::LeaseKey(0), Letter(store::kLeaseKind + 1), write));
    RAFTKV_RETURN_IF_ERROR(ForEach(Letter(store::kLeaseKind), store::LeaseKey(0), write));
    return out->EndBucket(kLeaseBucket);
  }

  // There is no storageVersion, because etcd refuses one that is above its own.
  Status WriteMeta(BoltWriter* out) const {
    RAFTKV_RETURN_IF_ERROR(out->Add(kAppliedIndexKey, BigEndian(applied_.position.index.value())));
    // For etcd, only a compaction explains revisions without a change.
    if (const int64_t compacted = std::max(applied_.compact_revision, applied_.bumped_to);
        compacted > 0) {
      RAFTKV_RETURN_IF_ERROR(out->Add(kFinishedCompactionKey, EncodeRevision(compacted, 0)));
      RAFTKV_RETURN_IF_ERROR(out->Add(kScheduledCompactionKey, EncodeRevision(compacted, 0)));
    }
    RAFTKV_RETURN_IF_ERROR(out->Add(kTermKey, BigEndian(applied_.position.term.value())));
    return out->EndBucket(kMetaBucket);
  }

  Status WriteOwnRecords(BoltWriter* out) const {
    RAFTKV_RETURN_IF_ERROR(
        out->Add(kOwnClusterKey, BigEndian(engine_->identity().cluster.value())));
    const auto write = [out](std::string_view key, std::string_view record) -> Status {
      RAFTKV_RETURN_IF_ERROR(store::CheckRecord(key, record));
      return out->Add(key, record);
    };
    for (char kind = store::kAppliedKind; kind <= 'z'; ++kind) {
      if (!IsInKeyBucket(kind)) RAFTKV_RETURN_IF_ERROR(ForEachOfKind(kind, write));
    }
    return out->EndBucket(kOwnBucket);
  }

  store::Engine* const engine_;
  const store::FamilyHandle kv_;
  const store::AppliedRecord applied_;
  const std::shared_ptr<const store::AuthState> auth_;
  HistoryExport history_;
};

}  // namespace

Status Export(store::Engine* checkpoint, const store::WritePiece& write,
              const std::function<void(uint64_t)>& on_size, const SortRoom& room) {
  store::StopCountingOnThisThread();
  RAFTKV_ASSIGN_OR_RETURN(const auto state, store::KvStore::Open(checkpoint));
  if (state->applied().position.index == Index()) {
    return {Code::kFailedPrecondition,
            "there is nothing to take a snapshot of: no entry was ever applied"};
  }
  Exporter exporter(checkpoint, *state, room);
  RAFTKV_RETURN_IF_ERROR(exporter.Survey(write));
  RAFTKV_ASSIGN_OR_RETURN(
      const BoltWriter::Layout layout,
      exporter.WriteTree(/*reads_values=*/false, [&write](std::string_view) { return write(""); }));
  if (on_size) on_size(layout.pages * BoltWriter::kPageBytes);

  store::Sha256 digest;
  std::string piece = BoltWriter::MetaPages(layout);
  const auto flush = [&] {
    digest.Update(piece);
    Status status = write(piece);
    piece.clear();
    return status;
  };
  const auto add = [&](std::string_view node) {
    piece.append(node);
    return piece.size() < kExportPieceBytes ? Status::Ok() : flush();
  };
  RAFTKV_ASSIGN_OR_RETURN(const BoltWriter::Layout written,
                          exporter.WriteTree(/*reads_values=*/true, add));
  if (written != layout) return {Code::kInternal, "the state has changed during its export"};
  RAFTKV_RETURN_IF_ERROR(flush());
  return write(digest.Digest());
}

}  // namespace raftkv::etcd
