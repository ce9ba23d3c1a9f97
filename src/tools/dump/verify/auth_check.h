// Checks users and roles for `raftkv-dump verify`: whether all are there, and whether valid changes
// could have produced this state.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "rights.pb.h"
#include "store/records/applied_record.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

// Checks the records that are passed to it. Pass every record of the kinds kAuthKind, kRoleKind and
// kUserKind, in any order, then call Finish once. It keeps the names of all users and roles in
// memory.
class AuthCheck {
 public:
  // Creates a check that reports to `findings`, which must outlive it. `family` is the name of the
  // column family.
  AuthCheck(const store::AppliedRecord& applied, std::string family, Findings* findings)
      : applied_(applied), family_(std::move(family)), findings_(findings) {}

  void AddHead(std::string_view key, std::string_view record);
  void AddRole(std::string_view key, std::string_view record);
  void AddUser(std::string_view key, std::string_view record);

  // Says that some records could not be read. Missing ones are then not reported.
  void Incomplete() { is_complete_ = false; }

  // Checks the records against each other.
  void Finish();

  uint64_t users() const { return users_.size(); }
  uint64_t roles() const { return roles_.size(); }

 private:
  void CheckPermissions(std::string_view key, const rights::Role& role);
  void CheckHead();
  void CheckUser(const std::string& name, const rights::User& user);
  void Problem(std::string_view key, std::string what, std::string means);
  // Reports a record that can't be read.
  void Damaged(std::string_view key, const Status& status);

  const store::AppliedRecord applied_;
  const std::string family_;
  Findings* const findings_;
  bool is_complete_ = true;
  std::optional<rights::Head> head_;
  std::set<std::string, std::less<>> roles_;
  std::map<std::string, rights::User> users_;    // without their hashes
  std::map<uint64_t, std::string> credentials_;  // whose password each revision set
};

}  // namespace raftkv::tools::dump
