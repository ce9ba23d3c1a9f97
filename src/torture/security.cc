#include "torture/security.h"

#include <array>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <thread>
#include <utility>

#include "common/errors/wire_texts.h"
#include "rpc.grpc.pb.h"
#include "tls/certificate_files.h"
#include "tls/issue.h"
#include "tools/ctl/call.h"
#include "tools/ctl/requests.h"
#include "torture/faults/network.h"

namespace raftkv::torture {
namespace {

using etcdserverpb::Auth;
using std::chrono::milliseconds;
using tools::ctl::Bind;
using tools::ctl::CallResult;
using tools::ctl::Client;
using tools::ctl::Verdict;

constexpr int kNodesMax = 9;
constexpr char kUser[] = "load";
// Each role gives the user all rights that it needs, so that the other can be taken away.
constexpr std::array<const char*, 2> kRoles{"load-a", "load-b"};
constexpr milliseconds kSetUpTimeout{20'000};

using Files = std::shared_ptr<const tls::CertificateFiles>;
using Shown = std::pair<Files, Files>;  // by the user, and by root

// Never destroyed: gRPC may use certificates a moment longer than the last client lives.
Shown& ShownCertificates() {
  static auto* const shown = new Shown();
  return *shown;
}

Status Save(const std::string& path, const std::string& text) {
  std::ofstream(path) << text;
  std::error_code error;
  std::filesystem::permissions(path, std::filesystem::perms(0600), error);
  return error ? Status(Code::kIoError, "can't write " + path) : Status::Ok();
}

// Changes users, roles or authentication.
template <typename Request, typename Response>
CallResult Change(Client* client,
                  grpc::Status (Auth::Stub::*method)(grpc::ClientContext*, const Request&,
                                                     Response*),
                  const Request& request) {
  Response response;
  return client->Change(Bind<Auth>(method, request, &response));
}

CallResult Grant(Client* client, const std::string& user, const std::string& role) {
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(user);
  request.set_role(role);
  return Change(client, &Auth::Stub::UserGrantRole, request);
}

CallResult Revoke(Client* client, const std::string& user, const std::string& role) {
  etcdserverpb::AuthUserRevokeRoleRequest request;
  request.set_name(user);
  request.set_role(role);
  return Change(client, &Auth::Stub::UserRevokeRole, request);
}

CallResult AddUser(Client* client, const std::string& name, const std::string& password) {
  etcdserverpb::AuthUserAddRequest request;
  request.set_name(name);
  request.set_password(password);
  request.mutable_options()->set_no_password(password.empty());
  return Change(client, &Auth::Stub::UserAdd, request);
}

CallResult AddRole(Client* client, const std::string& name, const std::string& prefix) {
  etcdserverpb::AuthRoleAddRequest add;
  add.set_name(name);
  CallResult result = Change(client, &Auth::Stub::RoleAdd, add);
  if (result.verdict != Verdict::kDone) return result;
  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name(name);
  authpb::Permission* const permission = grant.mutable_perm();
  permission->set_permtype(authpb::Permission::READWRITE);
  permission->set_key(prefix);
  permission->set_range_end(tools::ctl::PrefixEnd(prefix));
  result = Change(client, &Auth::Stub::RoleGrantPermission, grant);
  if (result.verdict != Verdict::kDone) return result;
  // Some watches have no end.
  permission->set_permtype(authpb::Permission::READ);
  permission->set_range_end(std::string(1, '\0'));
  return Change(client, &Auth::Stub::RoleGrantPermission, grant);
}

}  // namespace

Client MakeClient(As who, std::vector<std::string> endpoints, milliseconds dial_timeout,
                  milliseconds command_timeout) {
  tools::ctl::ClientOptions options;
  options.endpoints = std::move(endpoints);
  options.certificates = who == As::kUser ? ShownCertificates().first : ShownCertificates().second;
  options.dial_timeout = dial_timeout;
  options.command_timeout = command_timeout;
  return Client(std::move(options), tools::ctl::Clock::Real());
}

bool IsRefusal(const std::string& error) {
  const Reason reason = ReasonOfText(error);
  return reason == Reason::kPermissionDenied || reason == Reason::kUserEmpty ||
         reason == Reason::kInvalidAuthToken || reason == Reason::kUserNotFound ||
         reason == Reason::kAuthOldRevision;
}

StatusOr<std::unique_ptr<Security>> Security::Make(const std::string& directory) {
  std::unique_ptr<Security> security(new Security(directory));
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  RAFTKV_ASSIGN_OR_RETURN(const tls::PemPair authority,
                          tls::Authority::Make("raftkv-torture", std::chrono::days(2)));
  RAFTKV_RETURN_IF_ERROR(Save(directory + "/ca.crt", authority.certificate));
  RAFTKV_ASSIGN_OR_RETURN(const tls::Authority issuer, tls::Authority::Load(authority));
  tls::CertificateRequest node{"node", {"127.0.0.1"}, tls::Role::kMember};
  // Each node calls the others from an address of its own.
  for (int i = 0; i < kNodesMax; ++i) node.hosts.push_back(Network::AddressOf(i));
  for (const auto& [name, request] :
       std::initializer_list<std::pair<std::string, tls::CertificateRequest>>{
           {"node", node}, {"user", {.common_name = kUser}}, {"root", {.common_name = "root"}}}) {
    RAFTKV_ASSIGN_OR_RETURN(const tls::PemPair pair, issuer.Issue(request));
    RAFTKV_RETURN_IF_ERROR(Save(directory + "/" + name + ".crt", pair.certificate));
    RAFTKV_RETURN_IF_ERROR(Save(directory + "/" + name + ".key", pair.key));
  }
  for (const auto& [name, files] :
       {std::pair("/user", &ShownCertificates().first), {"/root", &ShownCertificates().second}}) {
    tls::TlsConfig config;
    config.cert_file = directory + name + ".crt";
    config.key_file = directory + name + ".key";
    config.ca_file = directory + "/ca.crt";
    RAFTKV_ASSIGN_OR_RETURN(
        *files, tls::CertificateFiles::Open(config, tls::CertificateFiles::Side::kClient));
  }
  return security;
}

std::vector<std::string> Security::NodeFlags() const {
  // A low cost, because passwords change often here.
  std::vector<std::string> flags{"--bcrypt-cost=4"};
  for (const std::string side : {"", "peer-"}) {
    flags.push_back("--" + side + "cert-file=" + directory_ + "/node.crt");
    flags.push_back("--" + side + "key-file=" + directory_ + "/node.key");
    flags.push_back("--" + side + "trusted-ca-file=" + directory_ + "/ca.crt");
    flags.push_back("--" + side + "client-cert-auth");
  }
  return flags;
}

Status Security::Start(const std::vector<std::string>& endpoints, const std::string& prefix,
                       uint64_t seed) {
  Client client = MakeClient(As::kRoot, endpoints, std::chrono::seconds(2), kSetUpTimeout);
  const std::function<CallResult()> steps[] = {
      [&] { return AddUser(&client, "root", ""); },
      [&] { return Grant(&client, "root", "root"); },
      [&] { return AddUser(&client, kUser, ""); },
      [&] { return AddRole(&client, kRoles[0], prefix); },
      [&] { return AddRole(&client, kRoles[1], prefix); },
      [&] { return Grant(&client, kUser, kRoles[0]); },
      [&] { return Change(&client, &Auth::Stub::AuthEnable, etcdserverpb::AuthEnableRequest()); }};
  for (const auto& step : steps) {
    const CallResult result = step();
    if (result.verdict != Verdict::kDone) {
      // A slow machine may be to blame for a timeout, but not for a refusal.
      const bool timed_out = result.code == grpc::StatusCode::DEADLINE_EXCEEDED ||
                             result.code == grpc::StatusCode::UNAVAILABLE;
      return {timed_out ? Code::kDeadlineExceeded : Code::kUnavailable,
              "can't turn authentication on: " + result.error};
    }
  }
  crew_.Start(1, [this, endpoints, seed](int) { Run(endpoints, Rng(seed)); });
  return Status::Ok();
}

void Security::Run(std::vector<std::string> endpoints, Rng rng) {
  Client client = MakeClient(As::kRoot, std::move(endpoints), kDialTimeout);
  // Tries until the change was certainly made, now or by an earlier try.
  const auto make_sure = [&](const std::function<CallResult()>& change,
                             std::optional<Reason> made_before) {
    while (!crew_.is_stopping()) {
      const CallResult result = change();
      if (result.verdict == Verdict::kDone) ++changes_;
      if (result.verdict == Verdict::kDone || ReasonOfText(result.error) == made_before) {
        return true;
      }
      std::this_thread::sleep_for(milliseconds(50));
    }
    return false;
  };
  for (size_t turn = 0; !crew_.is_stopping(); ++turn) {
    const char* const gained = kRoles[(turn + 1) % 2];
    const char* const lost = kRoles[turn % 2];
    // Grants the new role first, so that the load never lacks a right.
    if (!make_sure([&] { return Grant(&client, kUser, gained); }, std::nullopt) ||
        !make_sure([&] { return Revoke(&client, kUser, lost); }, Reason::kRoleNotGranted)) {
      return;
    }
    const std::string other = "user" + std::to_string(rng.Below(5));
    etcdserverpb::AuthUserDeleteRequest remove;
    remove.set_name(other);
    etcdserverpb::AuthUserChangePasswordRequest password;
    password.set_name(kUser);
    password.set_password("password " + std::to_string(turn));
    const CallResult results[] = {rng.Percent(50)
                                      ? AddUser(&client, other, "a password")
                                      : Change(&client, &Auth::Stub::UserDelete, remove),
                                  Change(&client, &Auth::Stub::UserChangePassword, password)};
    for (const CallResult& result : results) changes_ += result.verdict == Verdict::kDone ? 1 : 0;
    std::this_thread::sleep_for(milliseconds(rng.Between(50, 500)));
  }
}

}  // namespace raftkv::torture
