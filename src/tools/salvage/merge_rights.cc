#include "tools/salvage/merge_rights.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <string_view>

#include "rights.pb.h"
#include "store/records/auth.h"
#include "store/records/command.h"
#include "store/records/record_kinds.h"
#include "tools/dump/read/state_reader.h"
#include "tools/salvage/merge_records.h"

namespace raftkv::tools::dump {
namespace {

using RightsRecords = std::map<std::string, std::string>;

// Returns the default if the record is missing.
template <typename Message>
Message RightsRecord(const RightsRecords& records, const std::string& key) {
  Message message;
  if (records.contains(key)) (void)store::DecodeAuthRecord(key, records.at(key), &message);
  return message;
}

// Makes some users and roles into a state on which a node starts, and returns its auth revision.
uint64_t MakeConsistent(bool is_enabled, const std::string& secret, RightsRecords* records) {
  if (!is_enabled && records->empty()) return store::AppliedRecord().auth_revision;
  auto head = RightsRecord<rights::Head>(*records, store::AuthKey());
  const std::string root = store::UserKey(store::kRootUser);
  if (is_enabled) records->emplace(root, store::EncodeAuthRecord(root, rights::User()));
  uint64_t credential = 1;
  for (auto& [key, record] : *records) {
    if (key.front() != store::kUserKind) continue;
    auto user = RightsRecord<rights::User>(*records, key);
    std::set<std::string> roles(user.roles().begin(), user.roles().end());
    if (is_enabled && key == root) roles.emplace(store::kRootRole);
    user.clear_roles();
    for (const std::string& role : roles) {
      if (role == store::kRootRole || records->contains(store::RoleKey(role))) user.add_roles(role);
    }
    user.set_credential(++credential);
    record = store::EncodeAuthRecord(key, user);
  }
  head.set_enabled(is_enabled);
  head.set_revision(std::max<uint64_t>(head.revision(), records->size() + 1));
  if (is_enabled && head.token_key().empty()) head.set_token_key(secret);
  (*records)[store::AuthKey()] = store::EncodeAuthRecord(store::AuthKey(), head);
  return head.revision();
}

// While authentication is on, writes name their user. The state is as of the entry `applied`.
StatusOr<bool> ShowsAuthenticationOff(const LogRemains& log, Index applied) {
  using store::CommandType;
  bool has_anonymous_writes = false;
  bool has_users = false;
  RAFTKV_RETURN_IF_ERROR(log.ForEach(Index(), kEndOfLog, [&](const Entry& entry) {
    if (entry.kind != EntryKind::kCommand) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(entry.bytes()));
    has_users |=
        command.type == CommandType::kAuth || (command.caller && !command.caller->is_member());
    has_anonymous_writes =
        has_anonymous_writes ||
        (!command.caller && log.Leads(entry.index, applied) &&
         store::IsCommandAmong(entry.bytes(),
                               {CommandType::kPut, CommandType::kDeleteRange, CommandType::kTxn}));
    return Status::Ok();
  }));
  return has_anonymous_writes && !has_users;
}

// Returns whether all records were found.
StatusOr<bool> CollectRights(const Sources& sources, RightsRecords* records) {
  bool is_whole = true;
  for (const char kind : store::kRightsKinds) {
    Sources same = sources;
    std::erase_if(same, [&](const StateRemains* each) {
      return !HasSameRecords(*sources.front(), *each, kind);
    });
    is_whole = is_whole && CommonGaps(sources, kind).empty();
    RAFTKV_RETURN_IF_ERROR(ZipKind(same, kind).ForEach([&](std::span<const Zipper::Found> found) {
      bool is_damaged = false;
      for (const auto& [record, source] : found) {
        if (record->trust != Trust::kCurrent) continue;
        is_damaged = !store::FindRecordKind(record->key)->check(record->key, record->value).ok();
        if (is_damaged) continue;
        records->emplace(record->key, record->value);
        break;
      }
      is_whole = is_whole && !is_damaged;
      return Status::Ok();
    }));
  }
  return is_whole;
}

}  // namespace

Status MergeRights(const Sources& sources, const LogRemains& log, const std::string& secret,
                   Draft* draft, store::AppliedRecord* applied) {
  RightsRecords records;
  RAFTKV_ASSIGN_OR_RETURN(const bool has_all, CollectRights(sources, &records));
  if (records.empty() && applied->auth_revision == store::AppliedRecord().auth_revision)
    return Status::Ok();
  store::AuthState state;
  for (const auto& [key, record] : records) RAFTKV_RETURN_IF_ERROR(state.Load(key, record));
  // Without a list of the tables, the head may have been in one that is missing.
  const bool is_head_known =
      applied->auth_revision != kUnknownCount
          ? state.revision() == applied->auth_revision
          : records.contains(store::AuthKey()) ||
                (has_all && records.empty() && sources.front()->caveat.empty());
  applied->auth_revision = state.revision();
  if (!has_all || !is_head_known || !state.Finish().ok()) {
    draft->doubts.lacks_rights = true;
    RAFTKV_ASSIGN_OR_RETURN(const bool is_off,
                            is_head_known ? StatusOr<bool>(!state.enabled())
                                          : ShowsAuthenticationOff(log, applied->position.index));
    // etcd's log also has the writes that it refused.
    draft->doubts.may_need_logins = !is_head_known && sources.front()->is_etcd;
    applied->auth_revision = MakeConsistent(!is_off, secret, &records);
  } else if (sources.front()->is_etcd) {
    // Each source has numbered its users by itself.
    applied->auth_revision = MakeConsistent(state.enabled(), secret, &records);
  }
  for (const auto& [key, record] : records) RAFTKV_RETURN_IF_ERROR(draft->Add(key, record));
  return Status::Ok();
}

Status RequireLogins(const std::string& secret, Draft* draft) {
  RightsRecords records;
  for (const char kind : store::kRightsKinds) {
    RAFTKV_RETURN_IF_ERROR(ForEachKvRecord(
        draft->engine(), kind, [&records](std::string_view key, std::string_view record) {
          return records.emplace(key, record).second;
        }));
  }
  store::AppliedRecord applied = draft->kv()->applied();
  applied.auth_revision = MakeConsistent(/*is_enabled=*/true, secret, &records);
  for (const auto& [key, record] : records) RAFTKV_RETURN_IF_ERROR(draft->Put(key, record));
  draft->doubts.lacks_rights = true;
  return draft->Commit(applied);
}

void ReportRights(Draft* draft) {
  if (!draft->doubts.lacks_rights || draft->drops_rights) return;
  const auto auth = draft->kv()->auth();
  std::string what = "users and roles, or changes of them, may be lost. ";
  if (!auth->enabled()) {
    what += "Authentication is off, as it was at the last readable write";
  } else if (auth->FindUser(store::kRootUser)->password_hash.empty()) {
    what +=
        "Authentication may have been on, so it is on, and root has no password. Log in with a "
        "client "
        "certificate for root, or salvage again with --drop-auth, which lets everybody in";
  } else {
    what += "Authentication stays on: log in as root, and check the users and their permissions";
  }
  draft->losses.Add("users", what,
                    auth->enabled() ? Json{{"authentication", "on"}} : Json::object());
}

}  // namespace raftkv::tools::dump
