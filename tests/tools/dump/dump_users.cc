#include "tools/dump/dump_users.h"

#include <functional>

#include "rights.pb.h"
#include "rpc.pb.h"

namespace raftkv::tools::dump {

std::vector<Entry> UserEntries(uint64_t first) {
  std::vector<Entry> entries;
  const auto add = [&](const std::function<void(rights::Change*)>& fill) {
    rights::Change change;
    fill(&change);
    entries.push_back(CommandEntry(first + entries.size(), 2, store::CommandType::kAuth, change));
  };
  const auto add_user = [&](const std::string& name, const std::string& hash) {
    add([&](rights::Change* change) {
      change->mutable_user_add()->set_name(name);
      change->mutable_user_add()->set_hashedpassword(hash);
    });
  };
  const auto grant_role = [&](const std::string& user, const std::string& role) {
    add([&](rights::Change* change) {
      change->mutable_user_grant_role()->set_user(user);
      change->mutable_user_grant_role()->set_role(role);
    });
  };
  const auto grant = [&](authpb::Permission::Type type, const std::string& key,
                         const std::string& range_end) {
    add([&](rights::Change* change) {
      auto* request = change->mutable_role_grant_permission();
      request->set_name("reader");
      request->mutable_perm()->set_permtype(type);
      request->mutable_perm()->set_key(key);
      request->mutable_perm()->set_range_end(range_end);
    });
  };
  add_user("root", "$2b$04$hash-of-root");
  add_user("alice", kHashOfAlice);
  add_user("certificate", "");
  grant_role("root", "root");
  add([](rights::Change* change) { change->mutable_role_add()->set_name("reader"); });
  grant(authpb::Permission::READ, "a", "c");
  grant(authpb::Permission::READWRITE, "z", std::string(1, '\0'));
  grant_role("alice", "reader");
  add([](rights::Change* change) { change->set_enable(kTokenKey); });
  return entries;
}

Entry DisableAuth(uint64_t index) {
  rights::Change change;
  change.set_disable(true);
  // As root: everybody else is refused.
  return RawCommandEntry(index, 2, store::CommandType::kAuth, change.SerializeAsString(),
                         /*session=*/{}, store::Caller{"root", 2});
}

Entry PutBy(const std::string& user, uint64_t index, const std::string& key,
            const std::string& value, const store::SessionRef& session) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  return RawCommandEntry(index, 2, store::CommandType::kPut, request.SerializeAsString(), session,
                         store::Caller{user, /*credential=*/0});
}

}  // namespace raftkv::tools::dump
