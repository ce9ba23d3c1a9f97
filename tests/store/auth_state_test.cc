// Tests changes of users and roles by etcd's rules, and their records on disk.
#include "store/rights/auth_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "store/records/auth.h"
#include "store/rights_changes.h"

namespace raftkv::store {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// A state together with its records, as a disk would hold them.
class AuthStateTest : public testing::Test {
 protected:
  // Carries out a change, and checks what holds for each: a refused one changes nothing, and the
  // records give the same state again.
  Status Apply(const rights::Change& change) {
    const std::map<std::string, std::string> before = disk_;
    const uint64_t revision = state_.revision();
    std::vector<AuthState::RecordChange> records;
    Status status = state_.Apply(change, &records);
    for (const auto& [key, record] : records) {
      if (record) {
        disk_[key] = *record;
      } else {
        disk_.erase(key);
      }
    }
    if (!status.ok()) {
      EXPECT_THAT(records, IsEmpty());
      EXPECT_EQ(state_.revision(), revision);
    }
    ExpectSame(state_, Loaded());
    changed_ = disk_ != before;
    return status;
  }
  void Must(const rights::Change& change) { ASSERT_EQ(Apply(change), Status::Ok()); }

  AuthState Loaded() const {
    AuthState loaded;
    for (const auto& [key, record] : disk_) EXPECT_TRUE(loaded.Load(key, record).ok());
    EXPECT_TRUE(loaded.Finish().ok());
    return loaded;
  }
  static void ExpectSame(const AuthState& a, const AuthState& b) {
    EXPECT_EQ(a.enabled(), b.enabled());
    EXPECT_EQ(a.revision(), b.revision());
    EXPECT_EQ(a.token_key(), b.token_key());
    ASSERT_EQ(a.users().size(), b.users().size());
    for (const auto& [name, user] : a.users()) {
      const User* other = b.FindUser(name);
      ASSERT_NE(other, nullptr) << name;
      EXPECT_EQ(user->password_hash, other->password_hash);
      EXPECT_EQ(user->credential, other->credential);
      EXPECT_EQ(user->roles, other->roles);
      EXPECT_EQ(user->rights->is_root, other->rights->is_root);
      EXPECT_EQ(user->rights->reads, other->rights->reads) << name;
      EXPECT_EQ(user->rights->writes, other->rights->writes) << name;
    }
    ASSERT_EQ(a.roles().size(), b.roles().size());
    for (const auto& [name, permissions] : a.roles()) {
      EXPECT_EQ(*permissions, *b.roles().at(name)) << name;
    }
  }

  // Root with its role, and u with the role r, which may read and write [a, b).
  void AddRootAndUser() {
    Must(AddUser("root", "hash of root"));
    Must(GrantRole("root", "root"));
    Must(AddUser("u", "hash of u"));
    Must(AddRole("r"));
    Must(GrantRole("u", "r"));
    Must(Grant("r", authpb::Permission::READWRITE, "a", "b"));
  }
  const Rights& RightsOf(const std::string& name) { return *state_.FindUser(name)->rights; }

  AuthState state_;
  std::map<std::string, std::string> disk_;
  bool changed_ = false;  // by the last change
};

TEST_F(AuthStateTest, EnableNeedsTheUserRootWithItsRole) {
  EXPECT_EQ(Apply(Enable()), ErrRootUserNotExist());
  Must(AddUser("root"));
  EXPECT_EQ(Apply(Enable()), ErrRootRoleNotExist());
  Must(GrantRole("root", "root"));  // without that role existing
  const uint64_t revision = state_.revision();
  Must(Enable("key 1"));
  EXPECT_TRUE(state_.enabled());
  EXPECT_EQ(state_.revision(), revision) << "as in etcd";
  Must(Enable("key 2"));
  EXPECT_EQ(state_.token_key(), "key 1") << "nothing changed, so all tokens stay good";
  EXPECT_FALSE(changed_);
  Must(Disable());
  EXPECT_EQ(state_.revision(), revision + 1);
  EXPECT_EQ(state_.token_key(), "");
  Must(Disable());
  EXPECT_EQ(state_.revision(), revision + 1);
}

// A state without it would be refused at the next start.
TEST_F(AuthStateTest, EnableNeedsAKeyForTokens) {
  AddRootAndUser();
  EXPECT_EQ(Apply(Enable("")).code(), Code::kInvalidArgument);
  EXPECT_FALSE(state_.enabled());
}

TEST_F(AuthStateTest, NamesAreNotEmptyAndComeOnce) {
  EXPECT_EQ(Apply(AddUser("")), ErrUserEmpty());
  EXPECT_EQ(Apply(AddRole("")), ErrRoleEmpty());
  Must(AddUser("u", "first"));
  Must(AddRole("u"));  // another kind of name
  EXPECT_EQ(Apply(AddUser("u", "second")), ErrUserExists());
  EXPECT_EQ(Apply(AddRole("u")), ErrRoleExists());
  EXPECT_EQ(state_.FindUser("u")->password_hash, "first");
  EXPECT_EQ(Apply(AddUser(std::string("u\0x", 3))).code(), Code::kInvalidArgument);
  EXPECT_EQ(Apply(AddRole(std::string("u\0x", 3))).code(), Code::kInvalidArgument);
}

TEST_F(AuthStateTest, WhatIsNotThereIsSaidSo) {
  Must(AddUser("u"));
  Must(AddRole("r"));
  EXPECT_EQ(Apply(DeleteUser("x")), ErrUserNotFound());
  EXPECT_EQ(Apply(ChangePassword("x", "hash")), ErrUserNotFound());
  EXPECT_EQ(Apply(GrantRole("x", "r")), ErrUserNotFound());
  EXPECT_EQ(Apply(GrantRole("u", "x")), ErrRoleNotFound());
  EXPECT_EQ(Apply(RevokeRole("x", "r")), ErrUserNotFound());
  EXPECT_EQ(Apply(RevokeRole("u", "r")), ErrRoleNotGranted());
  EXPECT_EQ(Apply(DeleteRole("x")), ErrRoleNotFound());
  EXPECT_EQ(Apply(Grant("x", authpb::Permission::READ, "a", "")), ErrRoleNotFound());
  EXPECT_EQ(Apply(Revoke("x", "a", "")), ErrRoleNotFound());
  EXPECT_EQ(Apply(Revoke("r", "a", "")), ErrPermissionNotGranted());
  EXPECT_EQ(Apply(rights::Change()).code(), Code::kInvalidArgument);
}

TEST_F(AuthStateTest, EachChangeIsOneRevision) {
  EXPECT_EQ(state_.revision(), 1u);
  AddRootAndUser();
  EXPECT_EQ(state_.revision(), 7u);
  Must(GrantRole("u", "r"));  // it has it
  EXPECT_FALSE(changed_);
  Must(Grant("r", authpb::Permission::READWRITE, "a", "b"));  // likewise
  EXPECT_FALSE(changed_);
  EXPECT_EQ(state_.revision(), 7u);
  Must(ChangePassword("u", "hash of u"));
  EXPECT_EQ(state_.revision(), 8u);
  EXPECT_EQ(state_.FindUser("u")->credential, 8u) << "also where the password is the same";
}

// Otherwise the old user's tokens would be good for the new one.
TEST_F(AuthStateTest, AUserThatIsMadeAgainHasAnotherCredential) {
  Must(AddUser("u", "hash"));
  const uint64_t credential = state_.FindUser("u")->credential;
  Must(DeleteUser("u"));
  EXPECT_EQ(state_.FindUser("u"), nullptr);
  Must(AddUser("u", "hash"));
  EXPECT_GT(state_.FindUser("u")->credential, credential);
  EXPECT_THAT(state_.FindUser("u")->roles, IsEmpty());
}

TEST_F(AuthStateTest, WhileItIsOnRootStays) {
  AddRootAndUser();
  Must(AddRole("root"));
  Must(Enable());
  EXPECT_EQ(Apply(DeleteUser("root")), ErrInvalidAuthMgmt());
  EXPECT_EQ(Apply(DeleteRole("root")), ErrInvalidAuthMgmt());
  EXPECT_EQ(Apply(RevokeRole("root", "root")), ErrInvalidAuthMgmt());
  Must(GrantRole("u", "root"));
  EXPECT_TRUE(RightsOf("u").is_root);
  Must(RevokeRole("u", "root"));
  EXPECT_FALSE(RightsOf("u").is_root);
  Must(Disable());
  Must(RevokeRole("root", "root"));
  Must(DeleteRole("root"));
  Must(DeleteUser("root"));
}

TEST_F(AuthStateTest, APermissionNeedsAKeyAndARealRange) {
  Must(AddRole("r"));
  rights::Change nothing;
  nothing.mutable_role_grant_permission()->set_name("r");
  EXPECT_EQ(Apply(nothing), ErrPermissionNotGiven());
  const auto grant = [&](const std::string& key, const std::string& end) {
    return Apply(Grant("r", authpb::Permission::READ, key, end));
  };
  EXPECT_EQ(grant("", ""), ErrInvalidAuthMgmt());
  EXPECT_EQ(grant("", std::string(1, '\0')), ErrInvalidAuthMgmt());
  EXPECT_EQ(grant("b", "a"), ErrInvalidAuthMgmt());
  EXPECT_EQ(grant("b", "b"), ErrInvalidAuthMgmt());
  EXPECT_EQ(grant("b", ""), Status::Ok());
  EXPECT_EQ(grant("b", std::string(1, '\0')), Status::Ok());
  EXPECT_EQ(Apply(Grant("r", static_cast<authpb::Permission::Type>(7), "a", "")),
            ErrInvalidAuthMgmt());
}

// A larger record could be neither backed up nor sent to another member.
TEST_F(AuthStateTest, NamesAndRolesHaveASizeLimit) {
  EXPECT_EQ(Apply(AddRole(std::string(kNameBytesMax + 1, 'r'))).code(), Code::kInvalidArgument);
  const std::string role(kNameBytesMax, 'r');
  Must(AddRole(role));
  const auto grant = [&](char letter) {
    return Apply(
        Grant(role, authpb::Permission::READ, std::string(kGrantsBytesMax / 2, letter), ""));
  };
  EXPECT_EQ(grant('a'), Status::Ok());
  EXPECT_EQ(grant('b').code(), Code::kInvalidArgument);
}

TEST_F(AuthStateTest, RightsFollowFromAllRolesAtOnce) {
  AddRootAndUser();
  Must(AddRole("s"));
  Must(GrantRole("u", "s"));
  Must(Grant("s", authpb::Permission::READ, "b", "c"));
  Must(Grant("s", authpb::Permission::WRITE, "w", ""));
  EXPECT_TRUE(RightsOf("u").reads.Covers("a", "c"));
  EXPECT_FALSE(RightsOf("u").writes.Covers("a", "c"));
  EXPECT_TRUE(RightsOf("u").writes.Covers("w", ""));
  EXPECT_FALSE(RightsOf("u").reads.Covers("w", "")) << "writing does not include reading";

  EXPECT_EQ(Apply(Revoke("r", "a", "")), ErrPermissionNotGranted()) << "[a, b) is granted";
  Must(Grant("r", authpb::Permission::READ, "a", "b"));  // replaces the type
  EXPECT_FALSE(RightsOf("u").writes.Covers("a", ""));
  EXPECT_EQ(state_.roles().at("r")->size(), 1u);
  Must(Revoke("r", "a", "b"));
  EXPECT_FALSE(RightsOf("u").reads.Covers("a", ""));
  Must(DeleteRole("s"));
  EXPECT_THAT(state_.FindUser("u")->roles, ElementsAre("r"));
  EXPECT_EQ(RightsOf("u").reads, KeySet());
  Must(AddRole("s"));
  Must(Grant("s", authpb::Permission::READ, "b", "c"));
  EXPECT_EQ(RightsOf("u").reads, KeySet()) << "a new role of that name is nobody's yet";
}

TEST_F(AuthStateTest, ALargeRoleIsInMemoryOnceHoweverItIsCombined) {
  Must(AddRole("large"));
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    const std::string name(1, letter);
    Must(AddUser(name));
    Must(AddRole(name));
    Must(Grant(name, authpb::Permission::READ, "2", name));
    Must(GrantRole(name, name));
    Must(GrantRole(name, "large"));
  }
  const std::string key(100'000, '1');
  Must(Grant("large", authpb::Permission::READWRITE, key, "2"));
  EXPECT_LT(state_.MemoryBytes(), 5 * key.size());
  EXPECT_LT(Loaded().MemoryBytes(), 5 * key.size());
  EXPECT_TRUE(RightsOf("b").reads.Covers(key, "b"));
  EXPECT_FALSE(RightsOf("a").reads.Covers(key, "b"));
  EXPECT_TRUE(RightsOf("b").writes.Covers(key, "2"));
  Must(Grant("large", authpb::Permission::READ, key, "2"));
  EXPECT_FALSE(RightsOf("b").writes.Covers(key, ""));
  Must(DeleteRole("large"));
  Must(AddRole("large"));
  Must(GrantRole("b", "large"));
  EXPECT_FALSE(RightsOf("b").reads.Covers(key, ""));
}

// Readers share copies while the apply thread changes its own.
TEST_F(AuthStateTest, ACopyKeepsWhatItHad) {
  AddRootAndUser();
  const AuthState copy = state_;
  Must(Revoke("r", "a", "b"));
  Must(DeleteUser("u"));
  EXPECT_TRUE(copy.FindUser("u")->rights->reads.Covers("a", "b"));
  EXPECT_EQ(copy.roles().at("r")->size(), 1u);
}

TEST_F(AuthStateTest, ADamagedRecordIsNoticed) {
  AddRootAndUser();
  Must(Enable());
  ASSERT_EQ(disk_.size(), 4u);
  for (const auto& [key, record] : disk_) {
    for (size_t i = 0; i < record.size(); ++i) {
      std::string damaged = record;
      damaged[i] ^= 1;
      AuthState state;
      EXPECT_EQ(state.Load(key, damaged).code(), Code::kCorruption) << key << ", byte " << i;
    }
    AuthState state;
    EXPECT_EQ(state.Load(key, "").code(), Code::kCorruption);
    EXPECT_EQ(state.Load(key + "x", record).code(), Code::kCorruption) << "another's record";
  }
}

// While authentication is on, a state without root is damaged, because nobody could manage it.
TEST_F(AuthStateTest, ARecordThatIsMissingIsNoticed) {
  AddRootAndUser();
  Must(Enable());
  disk_.erase(UserKey("root"));
  AuthState state;
  for (const auto& [key, record] : disk_) ASSERT_TRUE(state.Load(key, record).ok());
  const Status status = state.Finish();
  EXPECT_EQ(status.code(), Code::kCorruption);
  EXPECT_THAT(status.message(), HasSubstr("the user root is missing"));
}

}  // namespace
}  // namespace raftkv::store
