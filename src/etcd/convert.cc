#include "etcd/convert.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <fmt/core.h>

#include "common/coding.h"
#include "etcd/import.h"
#include "etcd/log_replay.h"
#include "store/engine/iterator.h"
#include "store/kv_store.h"
#include "store/records/auth.h"
#include "wal/log_store.h"

namespace raftkv::etcd {
namespace {

Status PutRecord(store::Engine* engine, std::string_view key, std::string_view record) {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return store::FromRocksDb(engine->db()->Put(options, engine->kv().get(), key, record),
                            "converting etcd's data");
}

// More hashes than this don't go into an origin, which must fit into one message.
constexpr size_t kSharedHashesMax = 10'000;

Status ForEachRecord(store::Engine* engine, char kind,
                     const std::function<Status(std::string_view, std::string_view)>& visit) {
  const store::FamilyHandle kv = engine->kv();
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  const auto it = store::OpenIterator(engine->db(), kv.get(), options);
  for (it->Seek({&kind, 1}); it->Valid() && it->key()[0] == kind; it->Next()) {
    RAFTKV_RETURN_IF_ERROR(visit(it->key().ToStringView(), it->value().ToStringView()));
  }
  return store::FromRocksDb(it->status(), "converting etcd's data");
}

// Resets what tells a lease that was in etcd's database from one that was only in its log.
Status SettleLeases(store::Engine* engine, store::Sha256* digest) {
  return ForEachRecord(
      engine, store::kLeaseKind, [&](std::string_view key, std::string_view record) {
        RAFTKV_ASSIGN_OR_RETURN(store::Lease lease, store::DecodeLeaseRecord(key, record));
        lease.granted = store::kRestoredPosition.index;
        lease.remaining_s = 0;
        const std::string settled = store::EncodeLeaseRecord(key, lease);
        digest->Update(key);
        digest->Update(settled);
        return settled == record ? Status::Ok() : PutRecord(engine, key, settled);
      });
}

Status DigestAccounts(store::Engine* engine, store::Sha256* digest, pb::Origin* origin) {
  const auto add = [digest](std::string_view key, std::string_view record) {
    digest->Update(key);
    digest->Update(record);
    return Status::Ok();
  };
  RAFTKV_RETURN_IF_ERROR(ForEachRecord(engine, store::kRoleKind, add));
  return ForEachRecord(
      engine, store::kUserKind, [&](std::string_view key, std::string_view record) {
        rights::User user;
        RAFTKV_RETURN_IF_ERROR(store::DecodeAuthRecord(key, record, &user));
        if (static_cast<size_t>(origin->password_hashes_size()) < kSharedHashesMax) {
          origin->add_password_hashes(std::exchange(*user.mutable_password_hash(), ""));
        }
        return add(key, store::EncodeAuthRecord(key, user));
      });
}

StatusOr<pb::Origin> ReplayAndSettle(const DataDirectory& directory, store::Engine* engine,
                                     Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(const auto state, store::KvStore::Open(engine));
  RAFTKV_RETURN_IF_ERROR(ReplayTail(directory, state.get(), progress));
  store::AppliedRecord applied = state->applied();
  applied.position = store::kRestoredPosition;
  applied.leases_granted = applied.leases;
  applied.bumped_to = applied.revision == applied.compact_revision ? applied.revision : 0;

  store::Sha256 digest;
  digest.Update(fmt::format("{} {}", applied.revision, applied.compact_revision));
  if (directory.members.present.size() > 1) {
    progress->Begin("hashing the keys", 1);
    RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::Hash hash,
                            state->HashAt(0, [progress] { return !progress->Add(0).ok(); }));
    digest.Update(fmt::format(" {} ", hash.hash));
  }
  pb::Origin origin;
  origin.set_revision(applied.revision);
  origin.set_keys_digest(digest.Digest());
  digest.Update(
      fmt::format("{} {} {}", applied.sessions, applied.auth_revision, state->auth()->enabled()));
  RAFTKV_RETURN_IF_ERROR(SettleLeases(engine, &digest));
  RAFTKV_RETURN_IF_ERROR(DigestAccounts(engine, &digest, &origin));
  origin.set_state_digest(digest.Digest());
  RAFTKV_RETURN_IF_ERROR(
      PutRecord(engine, store::AppliedKey(), store::EncodeAppliedRecord(applied)));
  RAFTKV_RETURN_IF_ERROR(engine->FlushAll());
  return origin;
}

}  // namespace

StatusOr<pb::Origin> Convert(const DataDirectory& directory, const std::string& member_name,
                             const store::EngineOptions& engine, Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(const Membership membership, MembershipOf(directory.members));
  store::RestoreOptions options;
  options.engine = engine;
  options.identity.cluster = directory.log.cluster;
  options.identity.node = directory.log.member;
  options.identity.node_name = member_name;
  options.revision_bump = 0;
  options.mark_compacted = false;
  // Clients such as Patroni take a member for stale if its term goes back.
  const LogPosition start = store::kRestoredPosition;
  const Term term = std::max(directory.log.term, start.term);
  options.raft_meta =
      wal::LogStore::BootstrapRecords(membership, start, {term, NodeId(), start.index});
  RAFTKV_RETURN_IF_ERROR(Import(*directory.database, options, progress).status());
  RAFTKV_ASSIGN_OR_RETURN(const auto opened, store::Engine::Open(engine));
  return ReplayAndSettle(directory, opened.get(), progress);
}

Status AdoptSecrets(const store::EngineOptions& engine, const pb::Origin& chosen) {
  RAFTKV_ASSIGN_OR_RETURN(const auto opened, store::Engine::Open(engine));
  int next = 0;
  const auto adopt_hash = [&](std::string_view key, std::string_view record) {
    if (next == chosen.password_hashes_size()) return Status::Ok();
    rights::User user;
    RAFTKV_RETURN_IF_ERROR(store::DecodeAuthRecord(key, record, &user));
    user.set_password_hash(chosen.password_hashes(next++));
    return PutRecord(opened.get(), key, store::EncodeAuthRecord(key, user));
  };
  const auto adopt_key = [&](std::string_view key, std::string_view record) {
    rights::Head head;
    RAFTKV_RETURN_IF_ERROR(store::DecodeAuthRecord(key, record, &head));
    if (head.enabled()) head.set_token_key(chosen.token_key());
    return PutRecord(opened.get(), key, store::EncodeAuthRecord(key, head));
  };
  RAFTKV_RETURN_IF_ERROR(ForEachRecord(opened.get(), store::kUserKind, adopt_hash));
  RAFTKV_RETURN_IF_ERROR(ForEachRecord(opened.get(), store::kAuthKind, adopt_key));
  return opened->FlushAll();
}

}  // namespace raftkv::etcd
