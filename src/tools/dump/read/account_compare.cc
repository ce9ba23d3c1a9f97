#include "tools/dump/read/account_compare.h"

#include <map>

#include "store/records/lease.h"
#include "store/tables/auth_reader.h"
#include "tools/ctl/printer.h"
#include "tools/dump/read/state_reader.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

// Maps the name of each thing to a text that is equal if the things are. Such texts are never shown.
using Things = std::map<std::string, std::string>;

StatusOr<Things> ReadThings(store::Engine* engine) {
  Things things;
  RAFTKV_ASSIGN_OR_RETURN(const store::AuthState auth,
                          store::ReadAuthState(engine->db(), engine->kv()));
  if (auth.enabled()) things["authentication turned on"] = "";
  for (const auto& [name, user] : auth.users()) {
    std::string& text = things["user " + QuoteText(name)] = user->password_hash;
    for (const std::string& role : user->roles) text += QuoteText(role);
  }
  for (const auto& [name, permissions] : auth.roles()) {
    std::string& text = things["role " + QuoteText(name)];
    for (const auto& [range, type] : *permissions) {
      text += QuoteText(range.first) + QuoteText(range.second) + std::to_string(type);
    }
  }
  Status damage;
  RAFTKV_RETURN_IF_ERROR(ForEachKvRecord(
      engine, store::kLeaseKind, [&](std::string_view key, std::string_view record) {
        const StatusOr<store::Lease> lease = store::DecodeLeaseRecord(key, record);
        damage = lease.status();
        if (lease.ok())
          things["lease " + ctl::LeaseIdText(lease->id)] = std::to_string(lease->ttl_s);
        return lease.ok();
      }));
  RAFTKV_RETURN_IF_ERROR(damage);
  return things;
}

}  // namespace

Status CompareLeasesAndAccounts(store::Engine* a, store::Engine* b,
                                const std::function<void(const std::string&)>& on_difference) {
  RAFTKV_ASSIGN_OR_RETURN(const Things of_a, ReadThings(a));
  RAFTKV_ASSIGN_OR_RETURN(Things of_b, ReadThings(b));
  for (const auto& [name, text] : of_a) {
    const auto other = of_b.extract(name);
    if (!other) {
      on_difference("only A has " + name);
    } else if (other.mapped() != text) {
      on_difference(name + " is not the same in both");
    }
  }
  for (const auto& [name, text] : of_b) on_difference("only B has " + name);
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
