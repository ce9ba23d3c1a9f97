#include "tools/dump/verify/auth_check.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "store/records/auth.h"
#include "store/rights/auth_state.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kUsers[] = "users";
constexpr char kRefusesToStart[] = "a node refuses to start on it";
constexpr char kNoCommand[] = "no command writes that: replicas of this state differ";

}  // namespace

void AuthCheck::AddHead(std::string_view key, std::string_view record) {
  rights::Head head;
  if (key != store::AuthKey()) {
    Problem(key, "no record of this version of raftkv has such a key", kRefusesToStart);
  } else if (const Status status = store::DecodeAuthRecord(key, record, &head); !status.ok()) {
    Damaged(key, status);
  } else {
    head_ = std::move(head);
  }
}

void AuthCheck::AddRole(std::string_view key, std::string_view record) {
  std::string_view name;
  rights::Role role;
  Status status = store::DecodeRoleKey(key, &name);
  if (status.ok()) roles_.emplace(name);
  if (status.ok()) status = store::DecodeAuthRecord(key, record, &role);
  if (!status.ok()) return Damaged(key, status);
  CheckPermissions(key, role);
}

void AuthCheck::CheckPermissions(std::string_view key, const rights::Role& role) {
  const auto range = [](const authpb::Permission& permission) {
    return std::pair(permission.key(), permission.range_end());
  };
  const auto& permissions = role.permissions();
  const bool is_ascending =
      std::adjacent_find(permissions.begin(), permissions.end(), [&](const auto& a, const auto& b) {
        return range(a) >= range(b);
      }) == permissions.end();
  const bool has_keys = std::all_of(permissions.begin(), permissions.end(), [](const auto& one) {
    return !one.key().empty() && authpb::Permission::Type_IsValid(one.permtype());
  });
  if (!is_ascending || !has_keys) {
    Problem(key, "its permissions are out of order, or one has no key or an unknown type",
            kNoCommand);
  }
}

void AuthCheck::AddUser(std::string_view key, std::string_view record) {
  std::string_view name;
  rights::User user;
  Status status = store::DecodeUserKey(key, &name);
  if (status.ok()) status = store::DecodeAuthRecord(key, record, &user);
  if (!status.ok()) return Damaged(key, status);
  user.clear_password_hash();
  users_.emplace(name, std::move(user));
}

void AuthCheck::Finish() {
  CheckHead();
  for (const auto& [name, user] : users_) CheckUser(name, user);
}

void AuthCheck::CheckHead() {
  if (!is_complete_) return;
  const std::string key = store::AuthKey();
  const uint64_t revision = head_ ? head_->revision() : store::AppliedRecord().auth_revision;
  if (revision != applied_.auth_revision) {
    Problem(key,
            "the users and roles are of auth revision " + std::to_string(revision) +
                ", but the applied record says " + std::to_string(applied_.auth_revision),
            kRefusesToStart);
  }
  // Each user and each role was added by a change of its own.
  if (users_.size() + roles_.size() >= revision) {
    Problem(key,
            "there are " + std::to_string(users_.size()) + " users and " +
                std::to_string(roles_.size()) + " roles, but the auth revision is only " +
                std::to_string(revision),
            kNoCommand);
  }
  if (!head_ || !head_->enabled()) return;
  const auto root = users_.find(std::string(store::kRootUser));
  const bool has_root =
      root != users_.end() &&
      std::count(root->second.roles().begin(), root->second.roles().end(), store::kRootRole) > 0;
  if (!has_root || head_->token_key().empty()) {
    Problem(key,
            std::string("authentication is on, but ") +
                (has_root ? "the key that signs tokens is missing"
                          : "there is no user root with the role root"),
            kRefusesToStart);
  }
}

void AuthCheck::CheckUser(const std::string& name, const rights::User& user) {
  const std::string key = store::UserKey(name);
  const auto& roles = user.roles();
  if (!std::is_sorted(roles.begin(), roles.end(), std::less_equal<>())) {
    Problem(key, "the roles of user " + QuoteText(name) + " are out of order", kNoCommand);
  }
  for (const std::string& role : roles) {
    if (!is_complete_ || role == store::kRootRole || roles_.contains(role)) continue;
    Problem(
        key,
        "user " + QuoteText(name) + " has the role " + QuoteText(role) + ", which does not exist",
        kNoCommand);
  }
  const uint64_t set_at = user.credential();
  const auto [other, is_first] = credentials_.emplace(set_at, name);
  if (set_at <= 1 || set_at > applied_.auth_revision || !is_first) {
    Problem(key,
            "the password of user " + QuoteText(name) + " was set at auth revision " +
                std::to_string(set_at) +
                (is_first ? ", but no change has that revision"
                          : ", as that of " + QuoteText(other->second)),
            kNoCommand);
  }
}

void AuthCheck::Damaged(std::string_view key, const Status& status) {
  is_complete_ = false;
  Problem(key, status.message(), kRefusesToStart);
}

void AuthCheck::Problem(std::string_view key, std::string what, std::string means) {
  findings_->Damage(kUsers, {.family = family_, .key = std::string(key)}, std::move(what),
                    std::move(means));
}

}  // namespace raftkv::tools::dump
