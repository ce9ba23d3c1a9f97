// Tests what raftkv-dump shows of users, roles and authentication: users, verify, diff, sessions,
// meta.
#include <filesystem>
#include <functional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "store/records/auth.h"
#include "tools/dump/dump_users.h"
#include "tools/dump/dump_verify_fixture.h"

namespace raftkv::tools::dump {
namespace {

using nlohmann::json;
using testing::HasSubstr;
using testing::Not;

class DumpUsersTest : public DumpVerifyTest {
 protected:
  void MakeNodeWithUsers() {
    MakeNode();
    AppendAndApply(UserEntries(10));
    node_->FlushAll();
  }
  template <typename Message>
  void ChangeRecord(const std::string& key, const std::function<void(Message*)>& change) {
    node_->Overwrite(Kv(), key, [&](std::string* record) {
      Message message;
      ASSERT_TRUE(store::DecodeAuthRecord(key, *record, &message).ok());
      change(&message);
      *record = store::EncodeAuthRecord(key, message);
    });
  }
};

TEST_F(DumpUsersTest, ListsUsersAndRolesWithoutSecrets) {
  MakeNodeWithUsers();
  Crash();
  const ProgramResult text = Dump({"users"});
  EXPECT_EQ(text.exit_code, kExitFine) << text.err;
  EXPECT_EQ(text.out,
            "authentication is on, auth revision 9\n"
            "role \"reader\"\n"
            "  read \"a\" to \"c\"\n"
            "  readwrite \"z\" and all keys after it\n"
            "user \"alice\": \"reader\"\n"
            "user \"certificate\": no roles; has no password\n"
            "user \"root\": \"root\"\n"
            "3 users, 1 roles\n");
  const ProgramResult lines = Dump({"users", "-o", "jsonl"});
  const std::vector<json> records = Lines(lines.out);
  ASSERT_EQ(records.size(), 6u);
  EXPECT_EQ(records[0]["enabled"], true);
  EXPECT_EQ(records[1]["permissions"][0]["key"], "YQ==");
  EXPECT_EQ(records[2]["roles"], json{"reader"});
  EXPECT_EQ(records[3]["has_password"], false);
  const std::string log = Dump({"log", "--values"}).out;
  EXPECT_THAT(log, HasSubstr("auth user-add, user \"alice\""));
  for (const std::string& out : {lines.out, log, Dump({"log", "--values", "-o", "jsonl"}).out}) {
    EXPECT_THAT(out, Not(HasSubstr(kHashOfAlice)));
    EXPECT_THAT(out, Not(HasSubstr(kTokenKey)));
  }
  EXPECT_THAT(Dump({"summary"}).out, HasSubstr("authentication    on, 3 users, 1 roles"));
  EXPECT_THAT(Dump({"meta"}).out, HasSubstr("auth_revision 9"));
}

TEST_F(DumpUsersTest, WithoutUsersAuthenticationIsOff) {
  MakeNode();
  Crash();
  EXPECT_EQ(Dump({"users"}).out, "authentication is off, auth revision 1\n0 users, 0 roles\n");
}

TEST_F(DumpUsersTest, ASessionShowsItsUser) {
  MakeNodeWithUsers();
  AppendAndApply({PutBy("alice", 19, "z", "1", {"client-9", 1})});
  Crash();
  EXPECT_THAT(Dump({"sessions", "--client", "client-9"}).out,
              HasSubstr("client-9 of user alice  sequence 1"));
  const json session = Lines(Dump({"sessions", "--client", "client-9", "-o", "jsonl"}).out)[0];
  EXPECT_EQ(session["client"], "Y2xpZW50LTk=");
  EXPECT_EQ(session["user"], "alice");
}

TEST_F(DumpUsersTest, AStateWithUsersIsWhole) {
  MakeNodeWithUsers();
  // The first is refused, since alice may only read there.
  AppendAndApply({PutBy("alice", 19, "a", "no"), PutBy("alice", 20, "z", "1"),
                  Put(21, 2, "a", "no"), PutBy("root", 22, "a", "3")});
  node_->FlushAll();
  Crash();
  ExpectWhole({"verify"});
  ExpectWhole({"verify", "--deep"});
  // Without its beginning, the log is compared with the revisions that its entries can have made.
  node_->Open();
  node_->Cut(9, 2);
  Crash();
  ExpectWhole({"verify", "--deep"});
  // The same after authentication was turned off.
  node_->Open();
  AppendAndApply({DisableAuth(23), Put(24, 2, "a", "4")});
  Crash();
  ExpectWhole({"verify", "--deep"});
}

TEST_F(DumpUsersTest, AnAuthRevisionThatDoesNotFit) {
  MakeNodeWithUsers();
  ChangeApplied([](store::AppliedRecord* applied) { ++applied->auth_revision; });
  ExpectProblem("users", "of auth revision 9, but the applied record says 10");
}

TEST_F(DumpUsersTest, ARoleThatDoesNotExist) {
  MakeNodeWithUsers();
  node_->Remove(Kv(), store::RoleKey("reader"));
  ExpectProblem("users", "user \"alice\" has the role \"reader\", which does not exist");
}

TEST_F(DumpUsersTest, ADamagedUser) {
  MakeNodeWithUsers();
  node_->Damage(Kv(), store::UserKey("alice"));
  ExpectProblem("users", "its checksum is wrong");
}

TEST_F(DumpUsersTest, AuthenticationWithoutRoot) {
  MakeNodeWithUsers();
  ChangeRecord<rights::User>(store::UserKey("root"), [](auto* user) { user->clear_roles(); });
  ExpectProblem("users", "authentication is on, but there is no user root with the role root");
}

TEST_F(DumpUsersTest, APasswordThatNoChangeSet) {
  MakeNodeWithUsers();
  ChangeRecord<rights::User>(store::UserKey("alice"), [](auto* user) { user->set_credential(2); });
  ExpectProblem("users",
                "the password of user \"root\" was set at auth revision 2, as that of \"alice\"");
}

TEST_F(DumpUsersTest, MoreUsersThanChanges) {
  MakeNodeWithUsers();
  ChangeRecord<rights::Head>(store::AuthKey(), [](auto* head) { head->set_revision(4); });
  ChangeApplied([](store::AppliedRecord* applied) { applied->auth_revision = 4; });
  ExpectProblem("users", "there are 3 users and 1 roles, but the auth revision is only 4");
}

TEST_F(DumpUsersTest, DiffComparesThem) {
  MakeNodeWithUsers();
  const std::string other = temp_.path() + "/other";
  Crash();
  std::filesystem::copy(directory_, other, std::filesystem::copy_options::recursive);
  EXPECT_EQ(Dump({"diff", other}).exit_code, kExitFine);
  node_->Open();
  ChangeRecord<rights::User>(store::UserKey("alice"), [](auto* user) { user->clear_roles(); });
  Crash();
  const ProgramResult result = Dump({"diff", other});
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_THAT(result.out, HasSubstr("the record is not the same in both"));
  EXPECT_THAT(result.out, HasSubstr("ualice"));
}

}  // namespace
}  // namespace raftkv::tools::dump
