#include "store/snapshot/restore.h"

#include <algorithm>
#include <functional>
#include <optional>

#include "common/ids/cluster_history.h"
#include "rpc.pb.h"
#include "store/files/engine_files.h"
#include "store/files/rocksdb_status.h"
#include "store/records/auth.h"
#include "store/records/lease.h"
#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/records/record_kinds.h"
#include "store/snapshot/sha256.h"
#include "store/snapshot/snapshot_sink.h"

namespace raftkv::store {
namespace {

// A record of a kind that this version does not know is kept.
bool IsRestored(std::string_view key, const RestoreOptions& options) {
  const RecordKind* const kind = FindRecordKind(key);
  if (kind == nullptr || kind->on_restore == OnRestore::kKeep) return true;
  return kind->on_restore == OnRestore::kKeepWithAuth && !options.drop_auth;
}

// The grant's index is one of the former log. In the new one it stands for the entry whose place the
// restored state takes. A record that can't be decoded stays as it is: what reads it says so.
std::string RestoredLease(std::string_view key, std::string_view record) {
  StatusOr<Lease> lease = DecodeLeaseRecord(key, record);
  if (!lease.ok()) return std::string(record);
  lease->granted = kRestoredPosition.index;
  return EncodeLeaseRecord(key, *lease);
}

// Replaces the key that signs tokens, so that tokens of the old cluster are invalid in the new one.
// All members need the same key, so it is derived from the old one and the new cluster's id.
std::string RestoredAuth(std::string_view key, std::string_view record, ClusterId cluster) {
  rights::Head head;
  if (!DecodeAuthRecord(key, record, &head).ok() || !head.enabled()) return std::string(record);
  Sha256 digest;
  digest.Update("raftkv restored " + std::to_string(cluster.value()) + ' ');
  digest.Update(head.token_key());
  head.set_token_key(digest.Digest());
  return EncodeAuthRecord(key, head);
}

// A revision that was taken from the clock is hardly raised. It would get ahead of the clock, and
// then be higher than that of a cluster that is restored a little later from another backup.
int64_t BumpOf(int64_t revision, const RestoreOptions& options) {
  return options.revision_bump.value_or(IsFromClock(revision) ? 1 : kRevisionBump);
}

// Returns the applied record of the restored state. kInvalidArgument when the bump is negative or
// too large.
StatusOr<AppliedRecord> RestoredRecord(const AppliedRecord& before, const RestoreOptions& options) {
  const int64_t bump = BumpOf(before.revision, options);
  if (bump < 0 || bump > kRaisedRevisionMax - before.revision) {
    return Status(Code::kInvalidArgument, "the revision can't be raised by " +
                                              std::to_string(bump) + " from " +
                                              std::to_string(before.revision));
  }
  AppliedRecord after = before;
  if (options.drop_auth) after.auth_revision = AppliedRecord().auth_revision;
  after.position = kRestoredPosition;
  after.revision += bump;
  if (bump > 0) after.bumped_to = after.revision;
  after.awaits_raise = !options.revision_bump.has_value();
  if (options.mark_compacted) after.compact_revision = after.revision;
  return after;
}

// Returns an empty member if the record can't be decoded.
etcdserverpb::Member MemberIn(std::string_view key, std::string_view record) {
  const StatusOr<std::string_view> bytes = DecodeMemberRecord(key, record);
  etcdserverpb::Member member;
  if (!bytes.ok() || !member.ParseFromString(std::string(*bytes))) member.Clear();
  return member;
}

// Members without a history id go by the cluster id alone. A single member calls nobody.
Status CheckCannotMix(const ClusterHistory& history, const RestoreOptions& options) {
  bool may_mix = std::ranges::count(options.former_clusters, history.cluster) > 0;
  const auto same = std::ranges::find(history.ancestors, history.cluster, &HistoryBranch::cluster);
  if (same != history.ancestors.end()) {
    may_mix = same->id.none() && (may_mix || same == history.ancestors.begin());
  }
  if (!may_mix || options.members.size() == 1) return Status::Ok();
  return {Code::kFailedPrecondition,
          "the new cluster would have the id of the one that the data comes from. That one had no "
          "history id, so its nodes could mix with the new ones; choose another "
          "--initial-cluster-token"};
}

// The new history depends only on the restored state, so members agree on it however each of them
// has got that state. Only members that read the same backup together may add `source_history`.
Status MakeDatabase(SnapshotSink* sink, const std::vector<etcdserverpb::Member>& published,
                    const RestoreOptions& options) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> tables, sink->Finish());
  auto raft_meta = options.make_raft_meta
                       ? options.make_raft_meta(sink->header().membership, published)
                       : options.raft_meta;
  NodeIdentity identity = options.identity;
  if (!options.members.empty()) {
    const SnapshotHeader& source = sink->header();
    std::optional<ClusterHistory> parent = options.source_history;
    for (const auto& each : published) KeepNewestHistory(source.cluster, each.history(), &parent);
    // A snapshot of etcd names no cluster, and its position is made up.
    const LogPosition position = source.cluster.none() ? LogPosition() : source.applied.position;
    ClusterHistory history =
        RestoredHistory(parent.value_or(ClusterHistory{.cluster = source.cluster}), position,
                        source.applied.revision, options.identity.cluster, options.members);
    if (!options.history.none()) {
      history.id = options.history;
      history.founders = options.directories;
      // Nobody is there to choose another token, as CheckCannotMix would demand.
      for (const HistoryBranch& branch : history.ancestors) {
        if (!branch.id.none() || branch.cluster != identity.cluster) continue;
        history.cluster = identity.cluster = ClusterId(history.id.value());
      }
    }
    RAFTKV_RETURN_IF_ERROR(CheckCannotMix(history, options));
    raft_meta.emplace_back(kClusterHistoryKey, EncodeClusterHistory(history));
  }
  RAFTKV_RETURN_IF_ERROR(Engine::Bootstrap(options.engine, identity, raft_meta, tables));
  if (!options.on_made) return Status::Ok();
  return options.on_made(options.engine, sink->header().membership, published);
}

}  // namespace

int64_t RestoredRevision(int64_t revision, const RestoreOptions& options) {
  return revision + BumpOf(revision, options);
}

Status RestoreChunks(const AppliedRecord& applied, const RestoreOptions& options,
                     const std::function<Status(SnapshotSink*)>& fill) {
  rocksdb::Env* const env = options.engine.env ? options.engine.env : rocksdb::Env::Default();
  if (env->FileExists(options.engine.path).ok()) {
    return {Code::kAlreadyExists,
            options.engine.path + " exists: what is restored goes to a new directory only"};
  }
  RAFTKV_ASSIGN_OR_RETURN(const AppliedRecord after, RestoredRecord(applied, options));
  const std::string directory = options.engine.path + ".restore";
  RAFTKV_RETURN_IF_ERROR(RemoveTree(directory, options.engine.env));
  if (options.engine.env == nullptr) RAFTKV_RETURN_IF_ERROR(MakeDirectories(directory));
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->CreateDirIfMissing(directory), "making " + directory));
  std::vector<etcdserverpb::Member> published;
  SnapshotSink sink(
      directory, std::nullopt,
      [&](std::string_view key, std::string_view record, std::optional<std::string>* replacement) {
        if (key == AppliedKey()) *replacement = EncodeAppliedRecord(after);
        if (key.front() == kLeaseKind) *replacement = RestoredLease(key, record);
        if (key.front() == kMemberKind) published.push_back(MemberIn(key, record));
        if (key == AuthKey()) {
          *replacement = RestoredAuth(key, record, options.identity.cluster);
        }
        return IsRestored(key, options);
      },
      options.engine.env);
  Status status = fill(&sink);
  if (status.ok()) status = MakeDatabase(&sink, published, options);
  const Status removed = RemoveTree(directory, options.engine.env);
  return status.ok() ? removed : status;
}

Status RestoreFrom(SnapshotSource* source, const RestoreOptions& options) {
  return RestoreChunks(source->header().applied, options, [source](SnapshotSink* sink) -> Status {
    for (std::string chunk;;) {
      RAFTKV_ASSIGN_OR_RETURN(const bool more, source->Next(&chunk));
      if (!more) return Status::Ok();
      RAFTKV_RETURN_IF_ERROR(sink->Add(chunk));
    }
  });
}

}  // namespace raftkv::store
