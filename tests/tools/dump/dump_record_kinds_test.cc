// A kind of record that has only a row in the table (store/records/record_kinds.h) is verified,
// compared, backed up, restored and salvaged.
#include <algorithm>
#include <fstream>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <CLI/CLI.hpp>

#include "rpc.pb.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"
#include "store/records/record_kinds.h"
#include "store/snapshot/restore.h"
#include "tools/dump/child.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/dump_fixture.h"
#include "tools/dump/dump_users.h"
#include "tools/dump/read/state_reader.h"
#include "tools/support/backup_file.h"
#include "tools/support/new_cluster.h"

namespace raftkv::tools::dump {
namespace {

using store::ScopedRecordKind;
using testing::HasSubstr;
using testing::Not;

// The new kind is a note. Its body is a text, which must not be empty.
Status CheckNote(std::string_view key, std::string_view record) {
  std::string_view text;
  RAFTKV_RETURN_IF_ERROR(store::OpenRecord(key, record, &text));
  return text.empty() ? store::BadRecord(key, "has no text") : Status::Ok();
}

constexpr store::RecordKind kNotes{.letter = 'n', .name = "notes", .check = CheckNote};

// Returns a key and its record.
std::pair<std::string, std::string> NoteRecord(const std::string& key, std::string_view text) {
  std::string record;
  store::BeginRecord(&record);
  record.append(text);
  store::SealRecord(key, &record);
  return {key, record};
}

std::pair<std::string, std::string> NoteWithWrongChecksum(const std::string& key) {
  auto note = NoteRecord(key, "text");
  note.second.back() ^= 1;
  return note;
}

// The commands are called in this process, so that the children that they fork inherit the table.
// Such a child would lack RocksDB's threads if this process had ever opened a database. So these
// tests open databases only in children, and GoogleTest runs them before all others because their
// name ends in DeathTest.
class NewRecordKindDeathTest : public DumpTest {
 protected:
  enum class LogIs { kCut, kWhole };

  // Makes a node's directory with `notes` in its state, and returns its path.
  std::string MakeNodeWith(const std::map<std::string, std::string>& notes,
                           LogIs log = LogIs::kCut) {
    std::string path = NewPath();
    const auto made = CallInChild([&]() -> StatusOr<std::string> {
      Node node(path);
      node.Append(Entries(), {Term(2), NodeId(0xa2), Index(9)});
      node.Apply(Entries());
      for (const auto& [key, record] : notes) node.Add(node.engine()->kv().get(), key, record);
      node.FlushAll();
      if (log == LogIs::kCut) node.Cut(9, 2);
      node.Close();
      return std::string();
    });
    EXPECT_TRUE(made.ok()) << made.status().ToString();
    return path;
  }

  static ProgramResult CallCommand(std::vector<std::string> arguments) {
    CLI::App app;
    const auto commands = MakeCommands(&app);
    std::ranges::reverse(arguments);  // CLI11 takes them from the back
    app.parse(arguments);
    ProgramResult result;
    testing::internal::CaptureStdout();
    for (const auto& command : commands) {
      if (command->chosen()) result.exit_code = command->Execute();
    }
    result.out = testing::internal::GetCapturedStdout();
    return result;
  }

  // Saves a backup of the node in `from`, and restores it into `to`.
  Status BackUpAndRestore(const std::string& from, const std::string& to) {
    const std::string file = NewPath();
    const auto work = [&]() -> StatusOr<std::string> {
      RAFTKV_ASSIGN_OR_RETURN(auto engine, store::Engine::OpenReadOnly({.path = from + "/db"}));
      RAFTKV_ASSIGN_OR_RETURN(const auto source,
                              store::SnapshotSource::Open(std::move(engine), Membership(), 1));
      std::ofstream out(file, std::ios::binary);
      RAFTKV_RETURN_IF_ERROR(store::WriteSnapshotFile(source.get(), [&](std::string_view piece) {
        out << piece;
        return Status::Ok();
      }));
      out.close();
      RAFTKV_ASSIGN_OR_RETURN(const store::RestoreOptions options, NewClusterOptions({}, to));
      RAFTKV_RETURN_IF_ERROR(MakeNewDirectory(
          to, [&] { return RestoreBackupFile(file, source->header(), options).status(); }));
      return std::string();
    };
    return CallInChild(work).status();
  }

  // Returns the notes of the node in `path` as "key=text;key=text;".
  static std::string NotesIn(const std::string& path) {
    const auto notes = CallInChild([&]() -> StatusOr<std::string> {
      RAFTKV_ASSIGN_OR_RETURN(const auto engine,
                              store::Engine::OpenReadOnly({.path = path + "/db"}));
      std::string text;
      const auto append = [&](std::string_view key, std::string_view record) {
        text.append(key).append("=").append(record.substr(store::kRecordHeaderBytes)).append(";");
        return true;
      };
      RAFTKV_RETURN_IF_ERROR(ForEachKvRecord(engine.get(), kNotes.letter, append));
      return text;
    });
    return notes.ok() ? *notes : notes.status().ToString();
  }

  // Returns the notes that a salvage of `path` saves, and expects `said` in its report.
  std::string SalvagedNotes(const std::string& path, const std::string& said) {
    const std::string out = NewPath();
    EXPECT_THAT(CallCommand({"salvage", path, "--out", out}).out, HasSubstr(said));
    return NotesIn(out);
  }

  std::string RestoredNotes(const std::string& path) {
    const std::string out = NewPath();
    const Status status = BackUpAndRestore(path, out);
    return status.ok() ? NotesIn(out) : status.ToString();
  }

  std::string NewPath() { return temp_.path() + "/" + std::to_string(++paths_); }

  int paths_ = 0;
};

TEST_F(NewRecordKindDeathTest, VerifyPassesAGoodRecordOnceItsKindIsKnown) {
  const std::string node = MakeNodeWith({NoteRecord("n1", "one")});
  EXPECT_THAT(CallCommand({"verify", node}).out, HasSubstr("no record of this version of raftkv"));
  const ScopedRecordKind added(kNotes);
  const ProgramResult result = CallCommand({"verify", node});
  EXPECT_EQ(result.exit_code, kExitFine) << result.out;
}

TEST_F(NewRecordKindDeathTest, VerifyNamesDamagedRecords) {
  const ScopedRecordKind added(kNotes);
  const std::string node =
      MakeNodeWith({NoteRecord("n1", "one"), NoteRecord("n2", ""), NoteWithWrongChecksum("n3")});
  const ProgramResult result = CallCommand({"verify", node});
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_THAT(result.out, Not(HasSubstr("key \"n1\"")));
  EXPECT_THAT(result.out, HasSubstr("key \"n2\" has no text"));
  EXPECT_THAT(result.out, HasSubstr("key \"n3\" is damaged"));
  EXPECT_THAT(result.out, HasSubstr("one of the notes can't be read"));
}

TEST_F(NewRecordKindDeathTest, DeepVerifyComparesItWithWhatTheLogMakes) {
  const ScopedRecordKind added(kNotes);
  const std::string node = MakeNodeWith({NoteRecord("n1", "one")}, LogIs::kWhole);
  const ProgramResult result = CallCommand({"verify", node, "--deep"});
  EXPECT_THAT(result.out, HasSubstr("a record that its log does not make"));
  EXPECT_THAT(result.out, HasSubstr("key \"n1\""));
}

TEST_F(NewRecordKindDeathTest, DiffComparesItIfItIsReplicated) {
  const std::string a = MakeNodeWith({NoteRecord("n1", "one"), NoteRecord("n2", "two")});
  const std::string b = MakeNodeWith({NoteRecord("n1", "one"), NoteRecord("n2", "other")});
  EXPECT_EQ(CallCommand({"diff", a, b}).exit_code, kExitFine) << "an unknown kind";
  {
    const ScopedRecordKind added(kNotes);
    const ProgramResult result = CallCommand({"diff", a, b});
    EXPECT_EQ(result.exit_code, kExitProblems);
    EXPECT_THAT(result.out, HasSubstr("key \"n2\""));
    EXPECT_THAT(result.out, HasSubstr("\n1 difference(s)"));
  }
  store::RecordKind local = kNotes;
  local.replicated = false;
  const ScopedRecordKind added(local);
  EXPECT_EQ(CallCommand({"diff", a, b}).exit_code, kExitFine);
}

TEST_F(NewRecordKindDeathTest, ARestoreKeepsOrDropsItAsItsRowSays) {
  const std::string node = MakeNodeWith({NoteRecord("n1", "one"), NoteRecord("n2", "two")});
  EXPECT_EQ(RestoredNotes(node), "n1=one;n2=two;") << "an unknown kind";
  {
    const ScopedRecordKind added(kNotes);
    EXPECT_EQ(RestoredNotes(node), "n1=one;n2=two;");
  }
  store::RecordKind dropped = kNotes;
  dropped.on_restore = store::OnRestore::kDrop;
  const ScopedRecordKind added(dropped);
  EXPECT_EQ(RestoredNotes(node), "");
}

TEST_F(NewRecordKindDeathTest, ABackupWithAMalformedRecordIsRefused) {
  const std::string node = MakeNodeWith({NoteRecord("n1", "")});
  EXPECT_EQ(RestoredNotes(node), "n1=;") << "an unknown kind";
  const ScopedRecordKind added(kNotes);
  EXPECT_THAT(BackUpAndRestore(node, NewPath()).message(), HasSubstr("key \"n1\" has no text"));
}

TEST_F(NewRecordKindDeathTest, ABackupCountsItIfTheAppliedRecordDoes) {
  store::RecordKind one_per_session = kNotes;
  one_per_session.count = &store::AppliedRecord::sessions;
  const ScopedRecordKind added(one_per_session);
  EXPECT_EQ(RestoredNotes(MakeNodeWith({NoteRecord("n1", "one")})), "n1=one;");
  EXPECT_THAT(BackUpAndRestore(MakeNodeWith({}), NewPath()).message(),
              HasSubstr("there are 0 notes instead of 1"));
}

TEST_F(NewRecordKindDeathTest, SalvageKeepsItWithAWholeState) {
  const ScopedRecordKind added(kNotes);
  EXPECT_EQ(SalvagedNotes(MakeNodeWith({NoteRecord("n1", "one")}), "which is whole"), "n1=one;");
}

TEST_F(NewRecordKindDeathTest, SalvageTakesTheIntactRecordsOfADamagedState) {
  const std::string node =
      MakeNodeWith({NoteRecord("n1", "one"), NoteRecord("n2", ""), NoteWithWrongChecksum("n3")});
  EXPECT_EQ(SalvagedNotes(node, "no state that ever was"), "") << "an unknown kind";
  {
    const ScopedRecordKind added(kNotes);
    EXPECT_EQ(SalvagedNotes(node, "2 notes are damaged, and are left out"), "n1=one;");
  }
  store::RecordKind dependent = kNotes;
  dependent.salvaged_alone = false;
  const ScopedRecordKind added(dependent);
  EXPECT_EQ(SalvagedNotes(node, "no state that ever was"), "");
}

TEST_F(NewRecordKindDeathTest, EveryBuiltInKindChecksItsOwnRecords) {
  const auto checked = CallInChild([&]() -> StatusOr<std::string> {
    std::vector<Entry> entries = Entries();
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(7);
    grant.set_ttl(60);
    etcdserverpb::PutRequest put;
    put.set_key("leased");
    put.set_lease(7);
    entries.push_back(CommandEntry(10, 2, store::CommandType::kLeaseGrant, grant));
    entries.push_back(CommandEntry(11, 2, store::CommandType::kPut, put));
    entries.push_back(Config(12, 2));
    etcdserverpb::AlarmRequest alarm;
    alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
    alarm.set_memberid(0xa1);
    alarm.set_alarm(etcdserverpb::NOSPACE);
    entries.push_back(CommandEntry(13, 2, store::CommandType::kAlarm, alarm));
    Node node(directory_);
    node.Apply(entries);
    node.Apply(UserEntries(14));
    std::string letters;  // of the kinds that have records, and tell each from a damaged copy
    for (const store::RecordKind& kind : store::RecordKinds()) {
      bool is_right = false;
      const auto check = [&](std::string_view key, std::string_view record) {
        is_right = kind.check(key, record).ok() && !kind.check(key, std::string(record) + "x").ok();
        return is_right;
      };
      RAFTKV_RETURN_IF_ERROR(ForEachKvRecord(node.engine(), kind.letter, check));
      if (is_right) letters.push_back(kind.letter);
    }
    return letters;
  });
  ASSERT_TRUE(checked.ok()) << checked.status().ToString();
  EXPECT_EQ(*checked, "acdhklmorstuwx");
}

}  // namespace
}  // namespace raftkv::tools::dump
