// Changes users, roles and rights while clients write as these users.
#include "sim/clients/rights_client.h"

#include <string>
#include <vector>

#include "rights.pb.h"
#include "store/records/command.h"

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
Change RandomChange(size_t number, Rng* rng) {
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

}  // namespace

std::string UserName(size_t number) { return "u" + std::to_string(number % kUsers); }

// Sends changes to the leader, one after the other. Some may be lost if it fails.
void ChangeRights(Host* leader, Requests* requests, Rng* rng) {
  const bool is_first = leader->node.store().auth()->users().empty();
  const size_t user = rng->Below(kUsers);
  for (const Change& change :
       is_first ? FirstUsers() : std::vector<Change>{RandomChange(user, rng)}) {
    // Not through the Auth service, whose keys and salts a seed does not fix.
    leader->Later(0, [=, request = requests->Expect([](const Answer&) {})] {
      std::optional<store::Caller> root;
      if (leader->node.store().auth()->enabled()) root = store::Caller{"root"};
      leader->node.Write(request, store::EncodeCommand(store::CommandType::kAuth, request, {},
                                                       change.SerializeAsString(), root));
    });
  }
  // This write arrives before the change is applied, and is applied after it.
  etcdserverpb::PutRequest put;
  put.set_key("k0");
  put.set_value(requests->NewValue());
  if (!leader->runs()) return;
  leader->Later(0, [=] {
    leader->node.Call({requests->Expect([](const Answer&) {}), kPutCall, put.SerializeAsString(),
                       UserName(user)});
  });
}

}  // namespace raftkv::sim
