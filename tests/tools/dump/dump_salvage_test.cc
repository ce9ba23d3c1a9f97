// raftkv-dump salvage: what it makes of damaged directories. Bit flips in all kinds of file are
// dump_damage_test.cc's; here is what can be proven, and what is said of the rest.
#include <filesystem>
#include <functional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "common/check.h"
#include "rules.pb.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_file.h"
#include "store/files/wal_file_system.h"
#include "store/records/mvcc.h"
#include "tools/dump/dump_fixture.h"
#include "tools/dump/dump_users.h"
#include "tools/dump/new_node.h"

namespace raftkv::tools::dump {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using testing::HasSubstr;
using Keys = std::map<std::string, std::string>;

const Keys& Everything() {
  static const auto* keys =
      new Keys{{"a", "2"}, {std::string("b\0\xff", 3), "two\nlines"}, {"txn", "yes"}};
  return *keys;
}

Entry ByRoot(Entry entry) {
  const store::Command put = store::DecodeCommand(entry.bytes()).value();
  entry.payload = std::make_shared<const std::string>(
      store::EncodeCommand(put.type, 1, {}, put.body, store::Caller{"root"}));
  return entry;
}

// Sets a quota on all keys.
Entry QuotaOf(uint64_t keys, Entry in_place_of) {
  raftkvpb::RuleChange change;
  change.mutable_rule()->mutable_quota()->set_max_keys(keys);
  in_place_of.payload = std::make_shared<const std::string>(
      store::EncodeCommand(store::CommandType::kRule, 1, {}, change.SerializeAsString()));
  return in_place_of;
}

Entry UnderQuota(Entry entry) {
  store::Command put = store::DecodeCommand(entry.bytes()).value();
  put.quotas = {{"", 100}};
  entry.payload = std::make_shared<const std::string>(store::EncodeCommand(put));
  return entry;
}

class DumpSalvageTest : public DumpTest {
 protected:
  struct Result {
    int exit_code = 0;
    std::string text;  // for messages
    json salvaged;
    std::vector<std::string> problems;
    Keys keys;  // of the new node
    int64_t revision = 0;
    size_t users = 0;
    bool has_auth = false;  // authentication is on
  };

  // Puts "k" twice under a quota, and damages the first put in the log.
  void LoseAPutBeforeAnUpdate(uint64_t keys_max) {
    MakeNode();
    node_->Append({QuotaOf(keys_max, Put(10, 2, "", ""))}, {Term(2), NodeId(0xa2), Index(9)});
    const std::string wal = NewestWal();
    const uint64_t before = LogBytes(wal);
    node_->Append({Put(11, 2, "k", "lost")}, {Term(2), NodeId(0xa2), Index(9)});
    node_->Append({UnderQuota(Put(12, 2, "k", "kept"))}, {Term(2), NodeId(0xa2), Index(12)});
    Crash();
    FlipByte(wal, static_cast<off_t>(before + 30), 4);
  }

  // Also: the directory is as it was, and a node starts on what was made.
  Result Salvage() {
    const auto before = Snapshot(directory_);
    const std::string out = temp_.path() + "/out" + std::to_string(++outs_);
    const ProgramResult ran =
        Dump({"salvage", "--out", out, "--name", "fresh", "--no-bump-revision", "-o", "jsonl"});
    Result result{.exit_code = ran.exit_code, .text = ran.out + ran.err};
    EXPECT_EQ(Snapshot(directory_), before);
    for (const json& record : Lines(ran.out)) {
      if (record["type"] == "salvaged") result.salvaged = record;
      if (record["type"] == "problem") result.problems.push_back(record["what"]);
    }
    if (!result.salvaged.is_object()) return result;
    NewNode node(out);
    EXPECT_NE(node.identity().cluster, ClusterId(0xc1));
    result.keys = node.Keys();
    result.revision = node.kv()->revision();
    result.users = node.kv()->auth()->users().size();
    result.has_auth = node.kv()->auth()->enabled();
    EXPECT_EQ(result.salvaged["keys"], result.keys.size());
    return result;
  }

  std::string Db() const { return directory_ + "/db"; }

  // The newest table of a family.
  std::string TableOf(const std::string& family) {
    std::vector<rocksdb::LiveFileMetaData> files;
    node_->engine()->db()->GetLiveFilesMetaData(&files);
    std::string newest;
    for (const auto& file : files) {
      if (file.column_family_name == family) newest = std::max(newest, file.relative_filename);
    }
    EXPECT_NE(newest, "") << family;
    return Db() + "/" + fs::path(newest).filename().string();
  }

  // While a node runs, zeros may follow.
  static uint64_t LogBytes(const std::string& wal) {
    uint64_t bytes = 0;
    RAFTKV_CHECK(store::DefaultEnv()->GetFileSize(wal, &bytes).ok(), "no WAL file " + wal);
    return bytes;
  }
  std::string NewestWal() { return store::WalFiles(Db()).value().back().path; }

  void Compact(const std::vector<rocksdb::ColumnFamilyHandle*>& families) {
    for (auto* family : families) {
      RAFTKV_CHECK(node_->engine()->db()->CompactRange({}, family, nullptr, nullptr).ok(), "merge");
    }
  }
  void CompactAll() {
    store::Engine* const engine = node_->engine();
    Compact({engine->kv().get(), engine->raft_log(), engine->raft_meta()});
  }

  // What `step` adds to the MANIFEST is lost.
  void ExpectManifestMissed(const std::function<void()>& step) {
    const auto listed = fs::file_size(OnlyFile("MANIFEST"));
    step();
    Crash();
    fs::resize_file(OnlyFile("MANIFEST"), listed);
    const Result result = Salvage();
    EXPECT_EQ(result.exit_code, kExitProblems) << result.text;
    EXPECT_EQ(result.keys, Everything());
    EXPECT_THAT(result.problems, testing::Contains(HasSubstr("its own end may have been lost")));
  }

  int outs_ = 0;
};

TEST_F(DumpSalvageTest, AWholeDirectoryLosesNothing) {
  MakeNode();
  Crash();
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.keys, Everything());
  EXPECT_EQ(result.salvaged["index"], 9);
  EXPECT_EQ(result.salvaged["proven"], true);
  EXPECT_EQ(result.revision, 7);
}

TEST_F(DumpSalvageTest, CurrentIsOnlyAPointer) {
  MakeNode();
  Crash();
  fs::remove(Db() + "/CURRENT");
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.keys, Everything());
}

TEST_F(DumpSalvageTest, ALogThatBeginsAtOneMakesUpForEveryTableOfKeys) {
  MakeNode();
  const std::string table = TableOf("kv");
  Crash();
  FlipByte(table, 40, 1);
  const Result flipped = Salvage();
  EXPECT_EQ(flipped.exit_code, kExitFine) << flipped.text;
  EXPECT_THAT(flipped.salvaged["base"].get<std::string>(), HasSubstr("an empty store"));
  EXPECT_EQ(flipped.keys, Everything());
  fs::remove(table);
  const Result gone = Salvage();
  EXPECT_EQ(gone.exit_code, kExitFine) << gone.text;
  EXPECT_EQ(gone.keys, Everything());
}

TEST_F(DumpSalvageTest, WithoutTheNewestTableTheStateBeforeItIsProven) {
  MakeNode();
  node_->FlushAll();
  const std::string newest = TableOf("kv");
  node_->Cut(4, 1);
  Crash();
  fs::remove(newest);
  // What was flushed first is of index 5; the log goes on from there.
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_THAT(result.salvaged["base"].get<std::string>(), HasSubstr("before what is lost"));
  EXPECT_EQ(result.salvaged["replayed"], 4);
  EXPECT_EQ(result.keys, Everything());
}

TEST_F(DumpSalvageTest, WhereTheLogDoesNotGoOnTheStateIsOlder) {
  MakeNode();
  node_->FlushAll();
  const std::string newest = TableOf("kv");
  node_->Cut(9, 2);
  Crash();
  fs::remove(newest);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_EQ(result.salvaged["index"], 5);
  EXPECT_EQ(
      result.keys,
      (Keys{{"a", "1"}, {std::string("b\0\xff", 3), "two\nlines"}, {"c/x", std::string(30, 'v')}}));
  EXPECT_THAT(result.problems,
              testing::Contains(HasSubstr("the state ends at index 5, the log begins at 10")));
}

TEST_F(DumpSalvageTest, WithoutAProvenStateWhatIsLeftOfTheKeysIsSaid) {
  MakeNode();
  const std::string older = TableOf("kv");
  node_->FlushAll();
  node_->Cut(4, 1);
  Crash();
  fs::remove(older);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_EQ(result.salvaged["proven"], false);
  EXPECT_EQ(result.keys, (Keys{{"a", "2"}, {"txn", "yes"}}));
  EXPECT_EQ(result.revision, 7);
  EXPECT_THAT(result.problems,
              testing::Contains(HasSubstr("changes of revisions 2 to 4 may be lost: keys from \"\" "
                                          "to the last may be missing, or show "
                                          "an older version, or be there though deleted")));
  EXPECT_THAT(result.text, HasSubstr(R"("family":"kv","state":"missing")"));
  EXPECT_THAT(result.text, HasSubstr("quotas or limits on clients, they may be lost"));
}

TEST_F(DumpSalvageTest, UsersAndRolesAreKeptIfAllAreThere) {
  MakeNode();
  node_->Apply(UserEntries(10));
  node_->Append(UserEntries(10), {Term(2), NodeId(0xa1), Index(18)});
  node_->FlushAll();
  const std::string key = store::DataKey("txn", {6, 0});
  node_->Damage(node_->engine()->kv().get(), key);
  node_->FlushAll();
  node_->Cut(18, 2);
  Crash();
  const Result result = Salvage();
  ASSERT_TRUE(result.salvaged.is_object()) << result.text;
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_EQ(result.salvaged["proven"], false);
  EXPECT_EQ(result.users, 3u);
  EXPECT_TRUE(result.has_auth);
  EXPECT_THAT(result.problems, testing::Not(testing::Contains(HasSubstr("users and roles"))));
}

// A lost table may have had more users, but it is older than those that are left.
TEST_F(DumpSalvageTest, AuthenticationStaysOnIfUsersMayBeLost) {
  MakeNode();
  const std::string older = TableOf("kv");
  node_->Apply(UserEntries(10));
  node_->Append(UserEntries(10), {Term(2), NodeId(0xa1), Index(18)});
  node_->FlushAll();
  node_->Cut(18, 2);
  Crash();
  fs::remove(older);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_EQ(result.users, 3u);
  EXPECT_TRUE(result.has_auth);
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("Authentication stays on")));
}

// The older record has the same auth revision, and says that authentication is off.
TEST_F(DumpSalvageTest, AuthenticationStaysOnIfOnlyItsSwitchIsLost) {
  MakeNode();
  for (const Entry& entry : UserEntries(10)) {
    node_->Append({entry}, {Term(2), NodeId(0xa1), entry.index});
    node_->FlushKv();
    node_->Apply({entry});
    if (node_->kv()->auth()->enabled()) break;
  }
  // This fills the first block, so that the switch is in the second.
  const uint64_t first = node_->kv()->applied().position.index.value() + 1;
  for (uint64_t index = first; index < first + 30; ++index) {
    const Entry entry = ByRoot(Put(index, 2, "k" + std::to_string(index), std::string(400, 'v')));
    node_->Append({entry}, {Term(2), NodeId(0xa1), entry.index});
    node_->Apply({entry});
  }
  node_->FlushAll();
  const std::string table = TableOf("kv");
  node_->Cut(first + 29, 2);
  Crash();
  FlipByte(table, 10'000, 1);
  const Result result = Salvage();
  EXPECT_TRUE(result.has_auth) << result.text;
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("Authentication stays on")));
}

TEST_F(DumpSalvageTest, ALostManifestIsSaidAndTheTablesAreRead) {
  MakeNode();
  node_->FlushAll();
  node_->Cut(9, 2);
  Crash();
  const std::string manifest = OnlyFile("MANIFEST");
  fs::resize_file(manifest, 20);
  const Result cut = Salvage();
  EXPECT_EQ(cut.exit_code, kExitProblems);
  EXPECT_EQ(cut.keys, Everything());
  EXPECT_THAT(cut.problems, testing::Contains(HasSubstr("whether tables are missing")));
  fs::remove(manifest);
  const Result gone = Salvage();
  EXPECT_EQ(gone.exit_code, kExitProblems);
  EXPECT_EQ(gone.keys, Everything());
}

// Between a table's last byte and its line in the MANIFEST a crash can come at any time.
TEST_F(DumpSalvageTest, ATableThatWasNotListedYetIsNoLoss) {
  MakeNode();
  const auto listed = fs::file_size(OnlyFile("MANIFEST"));
  node_->FlushKv();
  Crash();
  fs::resize_file(OnlyFile("MANIFEST"), listed);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.keys, Everything());
  EXPECT_THAT(result.salvaged["base"].get<std::string>(), HasSubstr("the stored state"));
  EXPECT_EQ(result.salvaged["replayed"], 4);
}

// Nor between the line of a merge's result and the removal of what was merged.
TEST_F(DumpSalvageTest, ATableThatWasNotRemovedYetIsNoLoss) {
  MakeNode();
  node_->FlushAll();
  node_->Append({Put(10, 3, "a", "3")}, {Term(3), NodeId(0xa1), Index(10)});
  node_->Apply({Put(10, 3, "a", "3")});
  node_->FlushAll();
  const std::string kept = temp_.path() + "/kept";
  fs::copy(Db(), kept);
  CompactAll();
  Crash();
  int back = 0;
  for (const auto& file : fs::directory_iterator(kept)) {
    const std::string name = file.path().filename();
    if (!name.ends_with(".sst") || fs::exists(Db() + "/" + name)) continue;
    fs::copy(file.path(), Db());
    ++back;
  }
  EXPECT_GE(back, 2);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.keys.at("a"), "3");
  EXPECT_EQ(result.salvaged["index"], 10);
}

// All of the log is cut off; a merge left nothing of it, and one of the tables that it merged, not
// that of the cut, is still there.
TEST_F(DumpSalvageTest, ATableOfWhatWasCutOffIsNoLoss) {
  MakeNode();
  node_->FlushAll();
  const std::string table = TableOf("raft_log");
  const std::string kept = temp_.path() + "/kept.sst";
  fs::copy_file(table, kept);
  node_->Cut(9, 2);
  node_->DeleteLeftovers();
  node_->FlushAll();
  CompactAll();
  Crash();
  fs::remove(table);
  fs::copy_file(kept, table);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.keys, Everything());
}

TEST_F(DumpSalvageTest, TheEndOfTheManifestIsMissedWithTheWalThatItMadeObsolete) {
  MakeNode();
  ExpectManifestMissed([this] { node_->FlushAll(); });
}

TEST_F(DumpSalvageTest, TheEndOfTheManifestIsMissedWithTheLogThatItMadeObsolete) {
  MakeNode();
  ExpectManifestMissed([this] {
    node_->FlushKv();
    node_->Cut(9, 2);
  });
}

TEST_F(DumpSalvageTest, TheEndOfTheManifestIsMissedWithTheTablesThatItMadeObsolete) {
  MakeNode();
  node_->FlushKv();
  ExpectManifestMissed([this] { Compact({node_->engine()->kv().get()}); });
}

// With any number of its last records gone: what was flushed, merged and removed after it is then
// unknown to the MANIFEST.
TEST_F(DumpSalvageTest, WhereverTheManifestEndsNothingIsLostUnsaid) {
  MakeNode();
  node_->FlushAll();
  node_->Append({Put(10, 3, "a", "3")}, {Term(3), NodeId(0xa1), Index(10)});
  node_->Apply({Put(10, 3, "a", "3")});
  node_->FlushKv();
  node_->Cut(9, 2);
  node_->DeleteLeftovers();
  node_->FlushAll();
  CompactAll();
  node_->Append({Put(11, 3, "k", "4"), Put(12, 3, "k", "5")}, {Term(3), NodeId(0xa1), Index(11)});
  node_->FlushAll();
  node_->Apply({Put(11, 3, "k", "4")});
  node_->FlushKv();
  Crash();
  Keys all = Everything();
  all["a"] = "3";
  all["k"] = "5";
  std::vector<uint64_t> ends = {0};
  (void)store::WalkChunks(store::ReadManifest(Db()).value(), [&](const store::WalChunk& chunk) {
    ends.push_back(ends.back() + chunk.bytes);
  });
  EXPECT_GE(ends.size(), 20u);
  int unsaid = 0;
  for (; !ends.empty(); ends.pop_back()) {
    fs::resize_file(OnlyFile("MANIFEST"), ends.back());
    const Result result = Salvage();
    ASSERT_LE(result.exit_code, kExitProblems) << ends.back() << ": " << result.text;
    if (result.exit_code == kExitProblems) continue;
    ++unsaid;
    EXPECT_EQ(result.keys, all) << ends.back() << ": " << result.text;
  }
  EXPECT_GE(unsaid, 1);
}

TEST_F(DumpSalvageTest, DamageInTheWalCostsOnlyItsEntry) {
  MakeNode();
  const std::string wal = NewestWal();
  const uint64_t before = LogBytes(wal);
  node_->Append({Put(10, 2, "k10", "v")}, {Term(2), NodeId(0xa2), Index(9)});
  const uint64_t between = LogBytes(wal);
  node_->Append({Put(11, 2, "k11", "v")}, {Term(2), NodeId(0xa2), Index(9)});
  node_->Append({Put(12, 2, "k12", "v")}, {Term(2), NodeId(0xa2), Index(9)});
  Crash();
  FlipByte(wal, static_cast<off_t>(before + (between - before) / 2), 4);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  Keys expected = Everything();
  for (const char* key : {"k11", "k12"}) expected[key] = "v";
  EXPECT_EQ(result.keys, expected);
  EXPECT_EQ(result.salvaged["index"], 12);
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("log entries 10 to 10 are lost")));
}

TEST_F(DumpSalvageTest, AWriteThatExceededItsQuotaStaysWithoutEffect) {
  MakeNode();
  const std::vector<Entry> puts{QuotaOf(0, Put(10, 2, "", "")), UnderQuota(Put(11, 2, "k", "v")),
                                UnderQuota(Put(12, 2, "a", "2"))};
  node_->Append(puts, {Term(2), NodeId(0xa2), Index(12)});
  std::vector<Entry> unapplied = Entries();
  unapplied.erase(
      unapplied.begin(),
      unapplied.begin() + static_cast<int>(node_->kv()->applied().position.index.value()));
  node_->Apply(unapplied);
  node_->Apply(puts);
  node_->FlushAll();
  Crash();
  const ProgramResult verified = Dump({"verify"});
  EXPECT_EQ(verified.exit_code, kExitFine) << verified.out;
  EXPECT_THAT(Dump({"log", "-o", "jsonl"}).out,
              HasSubstr(R"("quotas":[{"prefix":"","lowest_bytes":100}])"));
  EXPECT_EQ(Salvage().keys, Everything());
}

TEST_F(DumpSalvageTest, AnUpdateOfALostKeyIsNotDroppedForItsQuota) {
  LoseAPutBeforeAnUpdate(/*keys_max=*/0);
  Result result = Salvage();
  EXPECT_EQ(result.keys["k"], "kept") << result.text;
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("whether it fitted a quota")));
}

TEST_F(DumpSalvageTest, ALostWriteSpoilsNoLaterOnesUnderARoomyQuota) {
  LoseAPutBeforeAnUpdate(/*keys_max=*/1000);
  Result result = Salvage();
  EXPECT_EQ(result.keys["k"], "kept") << result.text;
  EXPECT_THAT(result.text, HasSubstr("if the quota was in fact full"));
  EXPECT_THAT(result.text, testing::Not(HasSubstr("whether it fitted a quota")));
}

// The lost write leaves no hole in the indexes.
TEST_F(DumpSalvageTest, AnEntryThatALostWriteMayHaveReplacedIsNotApplied) {
  MakeNode();
  const std::string wal = NewestWal();
  node_->Append({Put(10, 2, "k10", "never committed")}, {Term(2), NodeId(0xa2), Index(9)});
  const uint64_t before = LogBytes(wal);
  raft::AppendTask overwrite;
  overwrite.truncate_from = Index(10);
  overwrite.entries = {Put(10, 3, "other", "v")};
  overwrite.hard_state = HardState{Term(3), NodeId(0xa2), Index(9)};
  node_->Append(overwrite);
  node_->Append({Put(11, 3, "k11", "v")}, {Term(3), NodeId(0xa2), Index(11)});
  Crash();
  FlipByte(wal, static_cast<off_t>(before + 30), 4);
  const Result result = Salvage();
  Keys expected = Everything();
  expected["k11"] = "v";
  EXPECT_EQ(result.keys, expected) << result.text;
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("log entries 10 to 10 are lost")));
}

// The lost entries have added the users, and turned authentication on.
TEST_F(DumpSalvageTest, AWriteThatNamesItsUserShowsThatAuthenticationWasOn) {
  MakeNode();
  const std::string wal = NewestWal();
  const uint64_t before = LogBytes(wal);
  node_->Append(UserEntries(10), {Term(2), NodeId(0xa2), Index(9)});
  const Entry entry = ByRoot(Put(19, 2, "k", "v"));
  node_->Append({entry}, {Term(2), NodeId(0xa2), Index(19)});
  Crash();
  FlipByte(wal, static_cast<off_t>(before + 30), 4);
  const Result result = Salvage();
  EXPECT_TRUE(result.has_auth) << result.text;
  EXPECT_TRUE(result.keys.contains("k"));
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("root has no password")));
}

TEST_F(DumpSalvageTest, AWriteThatWasCutOffIsNoLoss) {
  MakeNode();
  const std::string wal = NewestWal();
  node_->Append({Put(10, 2, "k10", "v")}, {Term(2), NodeId(0xa2), Index(9)});
  Crash();
  fs::resize_file(wal, fs::file_size(wal) - 3);
  EXPECT_EQ(Salvage().exit_code, kExitProblems) << "only the fence tells that from damage";
  MakeFence(directory_, {Index(9), Term(2)}, Term(2), NodeId(0xa2));
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.keys, Everything());
}

TEST_F(DumpSalvageTest, DamageThatTheTablesMakeUpForIsNoLoss) {
  MakeNode();
  const std::string wal = NewestWal();
  node_->Append({Put(10, 2, "k10", "v")}, {Term(2), NodeId(0xa2), Index(9)});
  const uint64_t first = LogBytes(wal);
  node_->Append({Put(11, 2, "k11", "v")}, {Term(2), NodeId(0xa2), Index(10)});
  // RocksDB removes the file once it is flushed, unless raft_meta still needs it.
  fs::copy_file(wal, wal + ".kept");
  node_->FlushAll();
  node_->Append({Put(12, 2, "k12", "v")}, {Term(2), NodeId(0xa2), Index(11)});
  Crash();
  ASSERT_FALSE(fs::exists(wal));
  fs::rename(wal + ".kept", wal);
  FlipByte(wal, static_cast<off_t>(first / 2), 4);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  Keys expected = Everything();
  for (const char* key : {"k10", "k11", "k12"}) expected[key] = "v";
  EXPECT_EQ(result.keys, expected) << result.text;
}

TEST_F(DumpSalvageTest, EntriesThatALostTableMayHaveReplacedAreNotApplied) {
  MakeNode();
  node_->FlushAll();
  node_->Append({Put(10, 2, "k10", "old"), Put(11, 2, "k11", "old")},
                {Term(2), NodeId(0xa2), Index(9)});
  node_->FlushAll();
  raft::AppendTask overwrite;
  overwrite.truncate_from = Index(11);
  overwrite.entries = {Put(11, 3, "k11", "new")};
  overwrite.hard_state = HardState{Term(3), NodeId(0xa2), Index(11)};
  node_->Append(overwrite);
  node_->FlushAll();
  const std::string newest = TableOf("raft_log");
  Crash();
  fs::remove(newest);
  const Result result = Salvage();
  // The entry 11 that is left is whole, and was never committed.
  EXPECT_EQ(result.exit_code, kExitProblems) << result.text;
  EXPECT_EQ(result.salvaged["index"], 10);
  EXPECT_EQ(result.keys.count("k11"), 0u);
  EXPECT_THAT(result.text, HasSubstr("a newer log entry 11 may have been"));
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("entries up to 11 were committed")));
}

TEST_F(DumpSalvageTest, WhatTheStateHasIsNotMissedInTheLog) {
  MakeNode();
  node_->FlushAll();
  const std::string table = TableOf("raft_log");
  node_->Append({Put(10, 2, "k10", "v")}, {Term(2), NodeId(0xa2), Index(9)});
  Crash();
  fs::remove(table);
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.salvaged["index"], 10);
  EXPECT_EQ(result.keys.count("k10"), 1u);
}

TEST_F(DumpSalvageTest, CommittedEntriesThatAreGoneAreSaid) {
  MakeNode();
  node_->Append({Put(10, 2, "k10", "v")}, {Term(2), NodeId(0xa2), Index(10)});
  node_->FlushAll();
  node_->ReplaceHardState({Term(2), NodeId(0xa2), Index(12)});
  Crash();
  const Result result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_THAT(result.problems, testing::Contains(HasSubstr("entries up to 12 were committed, but "
                                                           "the state goes up to 10 only")));
}

}  // namespace
}  // namespace raftkv::tools::dump
