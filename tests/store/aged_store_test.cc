// Ages every kind of record, tries every kind of request, and counts what RocksDB does for each. A new
// kind of record or command fails here until it takes part.
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <functional>
#include <map>
#include <set>
#include <string>

#include "revisions.pb.h"
#include "rules.pb.h"
#include "store/records/record_kinds.h"
#include "store/records/session_limits.h"
#include "store/rights_changes.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

using RecordsByRequest = std::map<std::string, uint64_t>;

// Has the same live keys, leases and users at any age.
class AgedStore {
 public:
  explicit AgedStore(int age, std::optional<LiveIndexLimits> live = {}) : node_(nullptr, {}, live) {
    WarmUp();
    raftkvpb::CopyRequest copy;
    copy.set_after(1);
    for (int round = 0; round < age; ++round) Write(CommandType::kCopy, copy);
    for (const rights::Change& change :
         {AddUser("root", "1"), GrantRole("root", "root"), AddUser("u", "2"), AddRole("r"),
          Grant("r", authpb::Permission::READWRITE, "a", "z"), GrantRole("u", "r"), Enable()}) {
      Write(CommandType::kAuth, change);
    }
    LogIn("root");
    Write(CommandType::kLeaseGrant, GrantOf(kLease));
    for (int round = 0; round < age; ++round) {
      AgeOnce(round);
      if (round % 50 == 49) Flush();
    }
  }

  void Compact() {
    Write(CommandType::kPut, PutOf("last", ""));
    etcdserverpb::CompactionRequest request;
    request.set_revision(store().revision());
    Write(CommandType::kCompact, request);
    node_.CompactAll(10'000);
  }

  void Restart() {
    node_.Restart();
    WarmUp();
  }

  RecordsByRequest TryEverything() {
    for (const char* user : {"u", "root"}) {
      LogIn(user);
      for (const char* folder : {"small", "medium", "large", "queue"}) TryKeys(folder);
      TryLeases();
    }
    TryTheRest();
    return costs_;
  }

  TestNode& node() { return node_; }
  const std::set<CommandType>& tried() const { return tried_; }

 private:
  static constexpr int64_t kLease = 1'000'000;
  static constexpr int kLiveKeys = 8;

  static etcdserverpb::LeaseGrantRequest GrantOf(int64_t id) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(60);
    return request;
  }
  static etcdserverpb::LeaseRevokeRequest RevokeOf(int64_t id) {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(id);
    return request;
  }
  static etcdserverpb::PutRequest Leased(const std::string& key, int64_t lease) {
    etcdserverpb::PutRequest request = PutOf(key, "v");
    request.set_lease(lease);
    return request;
  }
  static etcdserverpb::AlarmRequest AlarmOf(bool is_raised) {
    etcdserverpb::AlarmRequest request;
    request.set_action(is_raised ? request.ACTIVATE : request.DEACTIVATE);
    request.set_memberid(1);
    request.set_alarm(etcdserverpb::NOSPACE);
    return request;
  }
  static raftkvpb::RuleChange QuotaOn(const std::string& prefix, bool remove = false) {
    raftkvpb::RuleChange change;
    change.mutable_rule()->mutable_quota()->set_prefix(prefix);
    change.mutable_rule()->mutable_quota()->set_max_keys(1);
    change.set_remove(remove);
    return change;
  }
  static etcdserverpb::Member Attributes() {
    etcdserverpb::Member member;
    member.set_id(1);
    member.set_feature_level(kFeatureLevel);
    return member;
  }

  KvStore& store() { return node_.store(); }
  void Flush() { ASSERT_TRUE(node_.engine().FlushKv().ok()); }
  void WarmUp() {
    while (!store().is_warm()) store().WarmUpStep();
  }
  void LogIn(const std::string& user) {
    caller_ = Caller{user, store().auth()->FindUser(user)->credential};
  }

  Status Apply(CommandType type, const std::string& body, const SessionRef& session = {}) {
    node_.AppendRaw(type, body, session, now_ms_ += 100, caller_);
    return node_.ApplyPending().back().status;
  }
  void Write(CommandType type, const google::protobuf::MessageLite& request,
             const SessionRef& session = {}) {
    ASSERT_EQ(Apply(type, request.SerializeAsString(), session), Status::Ok());
  }

  void AgeOnce(int round) {
    const std::string number = std::to_string(round);
    for (int i = 0; i < kLiveKeys; ++i) {
      const std::string key = "/" + std::to_string(i) + "live";
      Write(CommandType::kPut, PutOf("small" + key, number));
      Write(CommandType::kPut, PutOf("medium" + key, std::string(600, 'm')));
      Write(CommandType::kPut, PutOf("large" + key, std::string(2100, 'l')));
      if (round == 0) Write(CommandType::kPut, Leased("queue" + key, kLease));
    }
    Write(CommandType::kPut, Leased("queue/0" + number, kLease));
    Write(CommandType::kDeleteRange, DeleteOf("queue/0" + number));
    Write(CommandType::kLeaseGrant, GrantOf(1 + round));
    Write(CommandType::kPut, Leased("queue/" + number, 1 + round), {"client", ++sequence_});
    Write(CommandType::kLeaseRevoke, RevokeOf(1 + round));
    for (const rights::Change& change :
         {AddUser(number), AddRole(number), DeleteUser(number), DeleteRole(number)}) {
      Write(CommandType::kAuth, change);
    }
    for (const bool is_raised : {false, true}) Write(CommandType::kAlarm, AlarmOf(is_raised));
    for (const bool remove : {false, true}) Write(CommandType::kRule, QuotaOn(number, remove));
    Write(CommandType::kRule, QuotaOn("queue/"));
    Write(CommandType::kMemberAttributes, Attributes());
    Membership membership;
    membership.voters = {NodeId(1)};
    node_.AppendConfig(membership);
    node_.ApplyPending();
  }

  void Count(const std::string& name, const std::function<Status()>& request) {
    rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
    rocksdb::PerfContext* const counted = rocksdb::get_perf_context();
    counted->Reset();
    EXPECT_EQ(request(), Status::Ok()) << name;
    costs_[caller_.value_or(Caller()).user + ": " + name] +=
        counted->internal_key_skipped_count + counted->internal_delete_skipped_count +
        counted->internal_recent_skipped_count + counted->seek_on_memtable_count;
  }
  void Try(CommandType type, const std::string& body, const std::string& detail = "") {
    tried_.insert(type);
    Count(std::string(CommandTypeName(type)) + " " + detail, [&] { return Apply(type, body); });
  }
  void Try(CommandType type, const google::protobuf::Message& request) {
    Try(type, request.SerializeAsString(), request.ShortDebugString());
  }

  void TryKeys(const std::string& folder) {
    const std::string all = "key: '" + folder + "/' range_end: '" + folder + "0' ";
    const std::string one = "key: '" + folder + "/1live' ";
    for (const std::string& text :
         {one, "key: '" + folder + "/00'", all, all + "limit: 1", all + "count_only: true",
          all + "keys_only: true", all + "limit: 1 sort_target: CREATE sort_order: ASCEND",
          all + "sort_target: VALUE", all + "min_mod_revision: 2 sort_order: DESCEND"}) {
      const auto range = Proto<etcdserverpb::RangeRequest>(text);
      Count(text, [&] { return store().Range(range).status(); });
      auto txn = Proto<etcdserverpb::TxnRequest>(
          "compare { " + all + "result: GREATER } success { request_range { " + text + " } }");
      Count("read-only " + text, [&] { return store().ReadOnlyTxn(txn).status(); });
      *txn.add_success()->mutable_request_put() = PutOf(folder + "/0new", "v");
      txn.mutable_success()->SwapElements(0, 1);
      Try(CommandType::kTxn, txn);
    }
    Try(CommandType::kPut,
        Proto<etcdserverpb::PutRequest>(one + "prev_kv: true ignore_value: true"));
    etcdserverpb::DeleteRangeRequest some = DeleteOf(folder + "/", folder + "/1");
    some.set_prev_kv(true);
    Count("check deletes " + folder, [&] { return store().CheckDeletes(some); });
    Try(CommandType::kDeleteRange, some);
  }

  void TryLeases() {
    KeySet allowed;
    allowed.Add("a", "z");
    Count("lease", [&] { return store().FindLease(kLease).status(); });
    Count("leases", [&] { return store().Leases({}, 100).status(); });
    Count("lease's keys", [&] { return KeysOfLease(store(), kLease).status(); });
    Count("lease's rights", [&] { return store().LeaseHasKeyOutside(kLease, allowed).status(); });
    Try(CommandType::kPut, Leased("queue/new", kLease));
    Try(CommandType::kLeaseRevoke, RevokeOf(kLease));
    Try(CommandType::kLeaseGrant, GrantOf(kLease));
  }

  void TryTheRest() {
    const Index granted = store().FindLease(kLease)->value_or(Lease()).granted;
    Try(CommandType::kLeaseCheckpoint, EncodeLeaseCheckpoint({Term(1), {{kLease, granted, 5}}}));
    Try(CommandType::kLeaseExpire, EncodeLeaseExpiry({Term(1), {{kLease, granted}}}));
    Try(CommandType::kSessionLimits, EncodeSessionLimits({.sessions_max = 9, .ttl_ms = 1000}));
    const std::string put = PutOf("k", "v").SerializeAsString();
    Count("end of a session", [&] { return Apply(CommandType::kPut, put, {"other", 1}); });
    Try(CommandType::kAuth, AddUser("new"));
    Try(CommandType::kAlarm, AlarmOf(false));
    Try(CommandType::kRule, QuotaOn("new/"));
    Try(CommandType::kMemberAttributes, Attributes());
    Count("members", [&] { return store().Members().empty() ? ErrReadCancelled() : Status::Ok(); });
    Count("time", [&] { return store().ReadTimes().value()->TimeOf(store().revision()).status(); });
    const auto everything = [](std::string_view) { return Wanted::kChangeAndReplaced; };
    const HistoryRequest last{.from = store().revision(), .wanted = everything};
    Count("last change", [&] { return store().ReadHistory(last).status(); });
    etcdserverpb::CompactionRequest compaction;
    compaction.set_revision(store().revision());
    Try(CommandType::kCompact, compaction.SerializeAsString());
    Try(CommandType::kRaiseRevision, raftkvpb::RaiseCommand());
  }

  TestNode node_;
  std::optional<Caller> caller_;
  uint64_t now_ms_ = 1'000'000;
  uint64_t sequence_ = 0;
  RecordsByRequest costs_;
  std::set<CommandType> tried_;
};

constexpr int kOldAge = 120;

// Returns the requests that cost clearly more than on a fresh store.
RecordsByRequest SlowedDown(AgedStore* aged, std::optional<LiveIndexLimits> live = {}) {
  // RocksDB steps over up to 8 overwritten copies of one record before it seeks.
  constexpr uint64_t kSlack = 12;
  const RecordsByRequest fresh = AgedStore(1, live).TryEverything();
  RecordsByRequest costs = aged->TryEverything();
  std::erase_if(costs,
                [&](const auto& one) { return one.second <= 2 * fresh.at(one.first) + kSlack; });
  return costs;
}

TEST(AgedStore, NoRequestPaysForThePast) {
  for (const bool is_compacted : {false, true}) {
    for (const bool is_restarted : {false, true}) {
      AgedStore aged(kOldAge);
      if (is_compacted) aged.Compact();
      if (is_restarted) aged.Restart();
      EXPECT_EQ(SlowedDown(&aged), RecordsByRequest())
          << "compacted: " << is_compacted << ", restarted: " << is_restarted;
    }
  }
}

TEST(AgedStore, WithoutTheIndexManyDo) {
  AgedStore aged(kOldAge, LiveIndexLimits());
  EXPECT_GT(SlowedDown(&aged, LiveIndexLimits()).size(), 50);
}

TEST(AgedStore, EveryKindOfRecordAndCommandTakesPart) {
  AgedStore aged(2);
  for (const RecordKind& kind : RecordKinds()) {
    EXPECT_GT(aged.node().CountKind(kind.letter), 0) << "AgeOnce writes no " << kind.name;
  }
  aged.TryEverything();
  for (int number = 1; number < UINT8_MAX; ++number) {
    const auto type = static_cast<CommandType>(number);
    // A store that has a past of its own refuses a copy.
    if (type == CommandType::kCopy || type == CommandType::kProtectCopy) continue;
    if (CommandTypeName(type) == CommandTypeName({})) continue;
    EXPECT_TRUE(aged.tried().contains(type)) << CommandTypeName(type) << " is not tried";
  }
}

}  // namespace
}  // namespace raftkv::store
