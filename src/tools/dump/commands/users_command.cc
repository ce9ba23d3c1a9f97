// raftkv-dump users: who may log in, and what each role allows. Never shows hashes or keys.
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/ascii.h>

#include "common/formats/base64.h"
#include "rights.pb.h"
#include "store/engine/kv_kinds.h"
#include "store/records/applied_record.h"
#include "store/records/auth.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/read/state_reader.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

std::string PermissionType(const authpb::Permission& permission) {
  const std::string& name = authpb::Permission::Type_Name(permission.permtype());
  return name.empty() ? "unknown" : absl::AsciiStrToLower(name);
}

std::string KeysText(const authpb::Permission& permission) {
  std::string text = QuoteText(permission.key());
  if (permission.range_end().empty()) return text;
  const bool is_open = permission.range_end() == std::string(1, '\0');
  return text + (is_open ? " and all keys after it" : " to " + QuoteText(permission.range_end()));
}

class UsersCommand : public DirectoryCommand {
 public:
  explicit UsersCommand(CLI::App* app)
      : DirectoryCommand(app,
                         {.name = "users",
                          .description = "Show whether authentication is on, the permissions of "
                                         "each role, and the users with their roles",
                          .example = "raftkv-dump users data/n1"},
                         Live::kAllowed) {
    AddReplay();
  }

 private:
  Status RunOn(const NodeDirectory& directory, Report* report) override;
};

void ShowHead(const rights::Head& head, Report* report) {
  report->Print(std::string("authentication is ") + (head.enabled() ? "on" : "off") +
                    ", auth revision " + std::to_string(head.revision()),
                Json{{"type", "authentication"},
                     {"enabled", head.enabled()},
                     {"auth_revision", head.revision()}});
}

void ShowRole(std::string_view name, const rights::Role& role, Report* report) {
  std::string text = "role " + QuoteText(name);
  Json json{{"type", "role"}, {"name", name}, {"permissions", Json::array()}};
  if (role.permissions().empty()) text += ": no permissions";
  for (const authpb::Permission& permission : role.permissions()) {
    text += "\n  " + PermissionType(permission) + " " + KeysText(permission);
    Json one{{"permission", PermissionType(permission)}, {"key", ToBase64(permission.key())}};
    if (!permission.range_end().empty()) one["range_end"] = ToBase64(permission.range_end());
    json["permissions"].push_back(std::move(one));
  }
  report->Print(text, json);
}

void ShowUser(std::string_view name, const rights::User& user, Report* report) {
  std::string text = "user " + QuoteText(name) + ": ";
  if (user.roles().empty()) text += "no roles";
  for (const std::string& role : user.roles()) {
    text += (role == user.roles(0) ? "" : ", ") + QuoteText(role);
  }
  if (user.password_hash().empty()) text += "; has no password";
  report->Print(text, Json{{"type", "user"},
                           {"name", name},
                           {"roles", user.roles()},
                           {"has_password", !user.password_hash().empty()},
                           {"password_set_at", user.credential()}});
}

Status UsersCommand::RunOn(const NodeDirectory& directory, Report* report) {
  uint64_t shown = 0;
  // Calls `show` with the name and the message of each record of a kind.
  const auto for_each = [&]<typename Message>(char kind, Message message, const auto& show) {
    return ForEachKvRecord(StateOf(directory), kind,
                           [&](std::string_view key, std::string_view record) {
                             const Status status = store::DecodeAuthRecord(key, record, &message);
                             if (status.ok()) {
                               ++shown;
                               show(key.substr(1), message, report);
                             } else {
                               report->Problem(status.message());
                             }
                             return true;
                           });
  };
  RAFTKV_RETURN_IF_ERROR(
      for_each(store::kAuthKind, rights::Head(),
               [](std::string_view, const rights::Head& head, Report* to) { ShowHead(head, to); }));
  if (shown == 0 && report->problems() == 0) {
    rights::Head none;
    none.set_revision(store::AppliedRecord().auth_revision);
    ShowHead(none, report);
  }
  shown = 0;
  RAFTKV_RETURN_IF_ERROR(for_each(store::kRoleKind, rights::Role(), ShowRole));
  const uint64_t roles = std::exchange(shown, 0);
  RAFTKV_RETURN_IF_ERROR(for_each(store::kUserKind, rights::User(), ShowUser));
  ReportNotShown(directory, report);
  report->Print(
      std::to_string(shown) + " users, " + std::to_string(roles) + " roles",
      Json{{"type", "end"}, {"users", shown}, {"roles", roles}, {"problems", report->problems()}});
  return Status::Ok();
}

}  // namespace

std::unique_ptr<Command> MakeUsersCommand(CLI::App* app) {
  return std::make_unique<UsersCommand>(app);
}

}  // namespace raftkv::tools::dump
