#include "tools/dump/golden_directory.h"

#include <filesystem>
#include <fstream>

#include "common/check.h"
#include "common/identity.h"
#include "common/membership_codec.h"
#include "store/records/lease.h"
#include "store/snapshot/snapshot_sink.h"
#include "store/snapshot/snapshot_source.h"
#include "tools/dump/dump_fixture.h"
#include "tools/dump/dump_users.h"

namespace raftkv::tools::dump {
namespace {

namespace fs = std::filesystem;

const NodeId kLearner(0xb2);
const NodeId kRemoved(0xb9);

NodeId Self() { return DeriveNodeId(kGoldenToken, kGoldenName); }

store::NodeIdentity Identity() {
  store::NodeIdentity identity;
  identity.cluster = DeriveClusterId(kGoldenToken, {kGoldenName});
  identity.node = Self();
  identity.node_name = kGoldenName;
  return identity;
}

Membership Alone() {
  Membership membership;
  membership.voters = {Self()};
  membership.info[Self()].peer_urls = {"http://127.0.0.1:2380"};
  return membership;
}

// With a learner that is to vote, and one that has left.
Membership WithLearner() {
  Membership membership = Alone();
  membership.learners = {kLearner};
  membership.info[kLearner] = {{"http://127.0.0.2:2380"}, /*promote=*/true};
  membership.removed = {kRemoved};
  return membership;
}

// On the way to a second voter.
Membership Joint() {
  Membership membership = WithLearner();
  membership.outgoing = {Self()};
  return membership;
}

Membership LearnerRemoved() {
  Membership membership = Alone();
  membership.removed = {kLearner, kRemoved};
  return membership;
}

Entry ConfigOf(uint64_t index, uint64_t term, const Membership& membership) {
  return {Index(index), Term(term), EntryKind::kConfig,
          std::make_shared<const std::string>(EncodeMembership(membership))};
}

// Tables of the state after `entries`, as a snapshot from a leader comes.
std::vector<std::string> SnapshotTables(const std::vector<Entry>& entries,
                                        const std::string& scratch) {
  Node leader(scratch + "/leader", Identity(), Alone());
  leader.Apply(entries);
  const std::string checkpoint = scratch + "/checkpoint";
  RAFTKV_CHECK(leader.engine()->MakeCheckpoint(checkpoint).ok(), "checkpoint");
  store::EngineOptions options;
  options.path = checkpoint;
  const auto source =
      store::SnapshotSource::Open(store::Engine::OpenReadOnly(options).value(), Alone(), 1).value();
  const std::string tables = scratch + "/tables";
  fs::create_directory(tables);
  store::SnapshotSink sink(tables, std::nullopt);
  for (std::string chunk; source->Next(&chunk).value();) {
    RAFTKV_CHECK(sink.Add(chunk).ok(), "chunk");
  }
  return sink.Finish().value();
}

std::vector<std::string> Copies(const std::vector<std::string>& tables) {
  std::vector<std::string> copies;
  for (const std::string& table : tables) {
    copies.push_back(table + ".copy");
    fs::copy_file(table, copies.back());
  }
  return copies;
}

void Finish(const std::string& path) {
  std::ofstream(path + "/member") << kGoldenName << "\n";
  // RocksDB's own notes are nobody's data: it opens the database without them.
  for (const auto& file : fs::directory_iterator(path + "/db")) {
    const std::string name = file.path().filename();
    if (name.starts_with("LOG") || name.starts_with("OPTIONS") || name == "LOCK") {
      fs::remove(file.path());
    }
  }
}

}  // namespace

void MakeGoldenDirectory(const std::string& path, const std::string& scratch) {
  const std::vector<Entry> snapshot = {Noop(1, 1),
                                       ConfigOf(2, 1, WithLearner()),
                                       Member(3, 1),
                                       Put(4, 1, "a", "1", {"client-1", 1}),
                                       Put(5, 1, std::string("b\0\xff", 3), "two\nlines"),
                                       Put(6, 1, "c/x", "to be deleted"),
                                       Noop(7, 2),
                                       Put(8, 2, "a", "2"),
                                       Alarm(9, 2)};
  const std::vector<std::string> tables = SnapshotTables(snapshot, scratch);
  const std::vector<std::string> copies = Copies(tables);

  Node node(path, Identity(), Alone());
  const std::vector<Entry> first(snapshot.begin(), snapshot.begin() + 3);
  node.Append(first, {Term(1), Self(), Index(3)});
  node.Apply(first);

  raft::AppendTask install;
  install.install = raft::SnapshotMeta{
      {Index(9), Term(2)}, WithLearner(), node.engine()->StageKv(tables).value()};
  install.hard_state = HardState{Term(2), NodeId(), Index(9)};
  node.Append(install);
  node.kv()->SwitchTo(install.install->id);

  const std::vector<Entry> flushed = {Txn(10, 2), Delete(11, 2, "c/", "c0"), Compact(12, 2, 5),
                                      Put(13, 2, "s", "once", {"client-2", 1})};
  node.Append(flushed, {Term(2), NodeId(), Index(13)});
  node.Apply(flushed);
  while (node.kv()->CompactStep(100)) {
  }
  node.FlushAll();
  raft::AppendTask cut;
  cut.cut = raft::LogStart{{Index(10), Term(2)}, WithLearner()};
  node.Append(cut);

  // Applied, but in the log alone; then entries that were overwritten, and what overwrote them.
  const std::vector<Entry> unflushed = {ConfigOf(14, 2, Joint()),
                                        Put(15, 2, "s", "once", {"client-2", 1})};
  node.Append(unflushed, {Term(2), NodeId(), Index(15)});
  node.Apply(unflushed);
  node.Append({Put(16, 2, "lost", "1"), Put(17, 2, "lost", "2")}, {Term(2), NodeId(), Index(15)});
  raft::AppendTask overwrite;
  overwrite.truncate_from = Index(16);
  overwrite.entries = {Noop(16, 3), ConfigOf(17, 3, LearnerRemoved()), Put(18, 3, "d", "newest")};
  overwrite.hard_state = HardState{Term(3), Self(), Index(17)};
  node.Append(overwrite);

  // A snapshot that was staged, and never installed.
  RAFTKV_CHECK(node.engine()->StageKv(copies).ok(), "staging");
  node.Close();
  Finish(path);
}

void MakeGoldenLeases(const std::string& path) {
  using store::CommandType;
  const auto grant = [](uint64_t index, int64_t id, int64_t ttl) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl);
    return CommandEntry(index, 1, CommandType::kLeaseGrant, request);
  };
  const auto put = [](uint64_t index, const std::string& key, int64_t lease) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value("v");
    request.set_lease(lease);
    return CommandEntry(index, 1, CommandType::kPut, request);
  };
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  const store::LeaseCheckpoint checkpoint{Term(1), {{-3, Index(3), 300}}};
  const store::LeaseExpiry expiry{Term(1), {{8, Index(4)}}};

  Node node(path, Identity(), Alone());
  const std::vector<Entry> flushed = {
      Noop(1, 1),
      grant(2, 7, 60),
      grant(3, -3, 600),
      grant(4, 8, 2),
      put(5, "revoked", 7),
      put(6, "kept", -3),
      put(7, "s", 8),
      RawCommandEntry(8, 1, CommandType::kLeaseCheckpoint, store::EncodeLeaseCheckpoint(checkpoint),
                      /*session=*/{})};
  node.Append(flushed, {Term(1), Self(), Index(8)});
  node.Apply(flushed);
  node.FlushAll();
  node.Append({CommandEntry(9, 1, CommandType::kLeaseRevoke, revoke),
               RawCommandEntry(10, 1, CommandType::kLeaseExpire, store::EncodeLeaseExpiry(expiry),
                               /*session=*/{})},
              {Term(1), Self(), Index(10)});
  node.Close();
  Finish(path);
}

void MakeGoldenUsers(const std::string& path) {
  Node node(path, Identity(), Alone());
  std::vector<Entry> flushed = UserEntries(2);
  flushed.insert(flushed.begin(), Noop(1, 2));
  flushed.push_back(PutBy("root", 11, "s", "by root", {"client-1", 1}));
  node.Append(flushed, {Term(2), Self(), Index(11)});
  node.Apply(flushed);
  node.FlushAll();
  // The first is refused, since alice may only read there.
  node.Append({PutBy("alice", 12, "a", "refused"), PutBy("alice", 13, "z", "by alice")},
              {Term(2), Self(), Index(13)});
  node.Close();
  Finish(path);
}

}  // namespace raftkv::tools::dump
