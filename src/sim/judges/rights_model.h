// Models the rules for users and roles in a simple way, to compare with the store. The model works
// out all rights anew each time, whereas the store keeps and updates them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "rights.pb.h"
#include "rpc.pb.h"
#include "store/records/command.h"

namespace raftkv::sim {

class RightsModel {
 public:
  // Returns the keys attached to a lease.
  using LeaseKeys = std::function<std::vector<std::string>(int64_t)>;

  // Creates the model. `keys` are all keys and range ends that requests and permissions will name,
  // in byte order.
  explicit RightsModel(std::vector<std::string> keys) : known_(std::move(keys)) {}

  // Returns the error if a command must not be applied, else OK.
  Status Judge(const store::Command& command, const LeaseKeys& lease_keys) const;
  // Returns whether a user may read all keys of a range. The user must exist.
  bool MayRead(const std::string& user, const std::string& key, const std::string& end) const;

  // Makes a change that was allowed, or returns why it can't be made.
  Status Apply(const rights::Change& change);

  // Returns the user's credential (store::User); 0 if there is no such user.
  uint64_t CredentialOf(const std::string& user) const;
  uint64_t revision() const { return revision_; }

 private:
  // Describes a set of keys as pieces: "=a" is the key a, and ">a" stands for all keys between a
  // and the next known key.
  using Pieces = std::set<std::string>;
  struct User {
    uint64_t credential = 0;
    std::set<std::string> roles;
    bool operator==(const User&) const = default;
  };
  struct State {
    bool enabled = false;
    std::map<std::string, User> users;
    std::map<std::string, std::map<std::pair<std::string, std::string>, int>> roles;
    bool operator==(const State&) const = default;
  };
  struct Needs {
    Pieces reads;
    Pieces writes;
    std::set<int64_t> leases;
  };

  Pieces PiecesOf(const std::string& key, const std::string& end) const;
  void Collect(const etcdserverpb::PutRequest& request, Needs* needs) const;
  void Collect(const etcdserverpb::DeleteRangeRequest& request, Needs* needs) const;
  void Collect(const etcdserverpb::TxnRequest& request, Needs* needs) const;
  bool Has(const std::string& user, const Pieces& pieces, authpb::Permission::Type type) const;
  Status Carry(const rights::Change& change);

  std::vector<std::string> known_;
  State state_;
  uint64_t revision_ = 1;
};

}  // namespace raftkv::sim
