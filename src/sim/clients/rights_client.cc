// Changes users, roles and rights while clients write as these users.
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "sim/host.h"
#include "store/records/command.h"
#include "store/rights/authorize.h"

namespace raftkv::sim {
namespace {

using authpb::Permission;
using rights::Change;

Change GrantRoleTo(const std::string& user, const std::string& role) {
  Change change;
  change.mutable_user_grant_role()->set_user(user);
  change.mutable_user_grant_role()->set_role(role);
  return change;
}

Change GrantKeys(const std::string& role, const std::string& key, const std::string& end) {
  Change change;
  change.mutable_role_grant_permission()->set_name(role);
  Permission* const permission = change.mutable_role_grant_permission()->mutable_perm();
  permission->set_permtype(Permission::READWRITE);
  permission->set_key(key);
  permission->set_range_end(end);
  return change;
}

Change TurnOn() {
  Change change;
  change.set_enable("a key for tokens");
  return change;
}

// At first, every user may use all keys, through a role of its own.
std::vector<Change> FirstUsers() {
  std::vector<Change> changes(1);
  changes.back().mutable_user_add()->set_name("root");
  changes.push_back(GrantRoleTo("root", "root"));
  for (size_t i = 0; i < kUsers; ++i) {
    changes.emplace_back().mutable_user_add()->set_name(UserName(i));
    changes.emplace_back().mutable_role_add()->set_name("r" + std::to_string(i));
    changes.push_back(GrantKeys("r" + std::to_string(i), "k0", "l"));
    changes.push_back(GrantRoleTo(UserName(i), "r" + std::to_string(i)));
  }
  changes.push_back(TurnOn());
  return changes;
}

// Returns a random change. It gives more often than it takes, or soon nobody could write any more.
Change RandomChange(Rng* rng) {
  const size_t number = rng->Below(kUsers);
  const std::string user = UserName(number);
  const std::string role = "r" + std::to_string(number);
  const std::string key = "k" + std::to_string(rng->Below(5));
  const std::string other = "k" + std::to_string(rng->Below(5));
  const std::string end = rng->Percent(50) ? "l" : other > key ? other : "";
  const uint64_t dice = rng->Below(100);
  Change change;
  if (dice < 5) {
    change.set_disable(true);
  } else if (dice < 20) {
    change = TurnOn();
  } else if (dice < 25) {
    change.mutable_user_delete()->set_name(user);
  } else if (dice < 35) {
    change.mutable_user_add()->set_name(user);
  } else if (dice < 45) {
    change.mutable_user_change_password()->set_name(user);
  } else if (dice < 50) {
    change.mutable_user_revoke_role()->set_name(user);
    change.mutable_user_revoke_role()->set_role(role);
  } else if (dice < 70) {
    change = GrantRoleTo(user, role);
  } else if (dice < 80) {
    change.mutable_role_revoke_permission()->set_role(role);
    change.mutable_role_revoke_permission()->set_key(rng->Percent(50) ? "k0" : key);
    change.mutable_role_revoke_permission()->set_range_end(end);
  } else {
    change = GrantKeys(role, rng->Percent(50) ? "k0" : key, end);
  }
  return change;
}

template <typename Request>
Status AuthorizeBody(const store::Rights& rights, const std::string& body) {
  Request request;
  RAFTKV_CHECK(request.ParseFromString(body), "the simulator's own request");
  return store::Authorize(rights, request);
}

}  // namespace

std::string UserName(size_t number) { return "u" + std::to_string(number % kUsers); }

// Works like Gate, except that the node does not catch up with the cluster first.
Status Cluster::Admit(const Host& host, const std::string& user, store::CommandType type,
                      const std::string& body, std::optional<store::Caller>* caller) const {
  const std::shared_ptr<const store::AuthState> state = host.node.store().auth();
  if (!state->enabled()) return Status::Ok();
  const store::User* const known = state->FindUser(user);
  if (known == nullptr) return ErrPermissionDenied();
  *caller = store::Caller{user, known->credential};
  switch (type) {
    case store::CommandType::kPut:
      return AuthorizeBody<etcdserverpb::PutRequest>(*known->rights, body);
    case store::CommandType::kDeleteRange:
      return AuthorizeBody<etcdserverpb::DeleteRangeRequest>(*known->rights, body);
    case store::CommandType::kTxn:
      return AuthorizeBody<etcdserverpb::TxnRequest>(*known->rights, body);
    default:
      return Status::Ok();  // decided when it is applied
  }
}

// Runs at the node. A write that the node refuses is answered without the log.
void Cluster::WriteAs(Host* host, const std::string& user, uint64_t request,
                      store::CommandType type, const store::SessionRef& session,
                      const std::string& body) {
  std::optional<store::Caller> caller;
  if (Status refusal = Admit(*host, user, type, body, &caller); !refusal.ok()) {
    GiveAnswer({.request = request, .status = std::move(refusal)});
    return;
  }
  host->node.Write(request, store::EncodeCommand(type, request, session, body, caller));
}

// Sends changes to the leader, one after the other. Some may be lost if it fails.
void Cluster::ChangeRights(Rng* rng) {
  const Change random = RandomChange(rng);
  Host* const leader = RunningLeader();
  if (leader == nullptr) return;
  const bool is_first = leader->node.store().auth()->users().empty();
  Happened(Fault::kRights);
  Do(leader, [&] {
    for (const Change& change : is_first ? FirstUsers() : std::vector<Change>{random}) {
      const uint64_t request = ++last_request_;  // nobody waits for it
      WriteAs(leader, "root", request, store::CommandType::kAuth, {}, change.SerializeAsString());
    }
  });
}

}  // namespace raftkv::sim
