#include "tools/ctl/members/member_heal.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>

#include "common/utf8.h"
#include "recovery.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/ctl/members/consent.h"
#include "tools/ctl/members/member_choice.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

void PrintHealed(const Output& output, uint64_t old_id, const etcdserverpb::Member& fresh,
                 const std::string& what) {
  nlohmann::ordered_json json = {{"id", fresh.id()}, {"is_standby", fresh.is_standby()}};
  if (old_id != 0) json["old_id"] = old_id;
  PrintResult(output, json,
              what +
                  ".\nIf its node is not running, start it as usual. It sets its old data aside "
                  "by itself.\n");
}

int HealById(Client* client, const Output& output, bool is_confirmed, uint64_t id) {
  constexpr const char* kCommand = "member heal";
  raftkvpb::PreviewRequest change;
  change.add_leaving(id);
  if (const int code = ObtainConsent(client, output, kCommand, is_confirmed, change);
      code != kExitOk)
    return code;
  raftkvpb::HealRequest request;
  request.set_id(id);
  etcdserverpb::MemberAddResponse response;
  const CallResult result =
      client->Change(Bind<raftkvpb::Recovery>(&raftkvpb::Recovery::Stub::Heal, request, &response));
  if (result.code == grpc::StatusCode::UNIMPLEMENTED) {
    return Fail(output, kCommand, "this server can't do that; use member remove and member add");
  }
  if (const int code = Report(result, kCommand, output); code != kExitOk) return code;
  const etcdserverpb::Member& fresh = response.member();
  PrintHealed(output, id, fresh,
              fmt::format("Member {} is replaced by member {} at the same address, which {}",
                          IdText(id), IdText(fresh.id()),
                          fresh.is_standby() ? "stays a standby" : "votes once it has caught up"));
  return kExitOk;
}

}  // namespace

int RunMemberHeal(Client* client, const Output& output, const std::string& member,
                  bool is_confirmed) {
  etcdserverpb::MemberListResponse list;
  if (!member.empty()) {
    const int code = Report(ListMembers(client, &list), "member heal", output);
    if (code != kExitOk) return code;
  }
  const StatusOr<uint64_t> id = ChooseMember(list, member);
  const bool is_listed =
      id.ok() && std::ranges::count(list.members(), *id, &etcdserverpb::Member::id) > 0;
  // A node of another history need not be a member, but the leader may have seen it.
  if (!is_listed && !member.empty() && IsUtf8(member) && !AreNamesHidden(list)) {
    raftkvpb::HealRequest request;
    request.set_name(member);
    etcdserverpb::MemberAddResponse response;
    const CallResult result = client->Change(
        Bind<raftkvpb::Recovery>(&raftkvpb::Recovery::Stub::Heal, request, &response));
    if (result.code != grpc::StatusCode::NOT_FOUND &&
        result.code != grpc::StatusCode::UNIMPLEMENTED) {
      if (const int code = Report(result, "member heal", output); code != kExitOk) return code;
      PrintHealed(output, /*old_id=*/0, response.member(),
                  EscapeText(member) + " gives up its own history, and joins as member " +
                      IdText(response.member().id()));
      return kExitOk;
    }
  }
  return WithMember(client, output, "member heal", member,
                    std::bind_front(HealById, client, output, is_confirmed));
}

}  // namespace raftkv::tools::ctl
