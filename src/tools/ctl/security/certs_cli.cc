// Implements `raftkvctl certs`, which creates, renews and revokes the certificates of a cluster.
#include <absl/strings/ascii.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/cli/cli11.h"
#include "common/text.h"
#include "common/url.h"
#include "tools/ctl/call.h"
#include "tools/ctl/security/certificate_directory.h"
#include "tools/ctl/subcommands.h"
#include "tools/support/columns.h"

namespace raftkv::tools::ctl {
namespace {

using std::chrono::days;
using std::chrono::system_clock;
using tls::CertificateRequest;
using tls::Role;

std::string Day(system_clock::time_point time) {
  constexpr size_t kDateBytes = 10;
  return UtcText(time).substr(0, kDateBytes);
}

// Checks the name of a member or client, which becomes a file name and the certificate's common
// name.
Status CheckHolderName(const std::string& name) {
  const bool plain = std::ranges::all_of(
      name, [](char c) { return absl::ascii_isalnum(c) || std::string_view("._-@").contains(c); });
  if (name.empty() || name.size() > 64 || !plain || name.front() == '.' || name.front() == '-') {
    return InvalidArgument("the name '" + name +
                           "' can't be used: take letters, digits, '.', '_', '-' and '@', at most "
                           "64, and begin with a letter or a digit");
  }
  if (name == "ca" || name.starts_with("client-")) {
    return InvalidArgument("the name '" + name + "' is kept for other files: take another");
  }
  return Status::Ok();
}

// Parses the value of --member, such as "n1=n1.example.com,10.0.0.1". Adds the loopback names, by
// which clients on the member's own machine reach it.
StatusOr<CertificateRequest> ParseMember(const std::string& text) {
  const size_t equals = text.find('=');
  if (equals == std::string::npos || SplitCommas(text.substr(equals + 1)).empty()) {
    return InvalidArgument("--member: '" + text +
                           "' lacks the hosts at which the member is reached: write it as "
                           "NAME=HOST,ADDRESS");
  }
  CertificateRequest request;
  request.role = Role::kMember;
  request.common_name = text.substr(0, equals);
  RAFTKV_RETURN_IF_ERROR(CheckHolderName(request.common_name));
  if (request.common_name == "root") {
    // In etcd, the common name of a client's certificate is the user, and root may do everything.
    return InvalidArgument("a member can't be called root, as the user who may do everything is");
  }
  std::vector<std::string> hosts = SplitCommas(text.substr(equals + 1));
  hosts.insert(hosts.end(), {"localhost", "127.0.0.1", "::1"});
  for (const std::string& host : hosts) {
    const std::optional<std::string> parsed = tls::ParseHost(host);
    if (!parsed) {
      return InvalidArgument("--member: '" + host + "' is no host name and no IP address; write " +
                             "only that, without http:// and port");
    }
    if (!std::ranges::contains(request.hosts, *parsed)) request.hosts.push_back(*parsed);
  }
  return request;
}

StatusOr<CertificateRequest> ParseClient(const std::string& name) {
  RAFTKV_RETURN_IF_ERROR(CheckHolderName(name));
  return CertificateRequest{.common_name = name, .role = Role::kClient};
}

// Refuses a name that a member and a client would share. Certificates are told apart by their
// common name, and a member's must not stand for a user.
Status CheckNamesDiffer(const std::vector<CertificateRequest>& requests,
                        const std::vector<HeldCertificate>& held) {
  const auto differ = [](const std::string& a, Role role_a, const std::string& b, Role role_b) {
    if (a != b || role_a == role_b) return Status::Ok();
    return InvalidArgument("a member and a client can't both be called '" + a +
                           "': give one of them another name");
  };
  for (const CertificateRequest& a : requests) {
    for (const CertificateRequest& b : requests) {
      RAFTKV_RETURN_IF_ERROR(differ(a.common_name, a.role, b.common_name, b.role));
    }
    for (const HeldCertificate& b : held) {
      RAFTKV_RETURN_IF_ERROR(differ(a.common_name, a.role, b.name, b.role));
    }
  }
  return Status::Ok();
}

std::string HowToServe(const std::string& directory, const std::string& member) {
  const std::string ca = directory + "/ca";
  const std::string own = directory + "/" + member;
  std::string out;
  for (const std::string port : {"--", "--peer-"}) {
    const std::string crl = port == "--" ? "--client-crl-file" : "--peer-crl-file";
    out += "  " + port + "cert-file=" + own + ".crt " + port + "key-file=" + own + ".key \\\n  " +
           port + "trusted-ca-file=" + ca + ".crt " + port + "client-cert-auth " + crl + "=" + ca +
           ".crl" + (port == "--" ? " \\\n" : "\n");
  }
  return out;
}

// Prints how to use the files, with commands to copy. The examples prefer those in `requests`.
void PrintNextSteps(const std::string& directory, std::vector<HeldCertificate> all,
                    const std::vector<CertificateRequest>& requests, std::ostream* out) {
  std::ranges::stable_partition(all, [&requests](const HeldCertificate& each) {
    return std::ranges::count(requests, each.name, &CertificateRequest::common_name) > 0;
  });
  const auto first = [&all](Role role) {
    return std::find_if(all.begin(), all.end(), [role](const HeldCertificate& each) {
      return each.role == role && !each.revoked;
    });
  };
  const auto member = first(Role::kMember);
  const auto client = first(Role::kClient);
  if (member == all.end()) return;
  *out
      << "\nGive each member ca.crt, ca.crl and its own two files, write https:// in its URLs, and "
         "start raftkvd with\n(here "
      << member->name << "):\n"
      << HowToServe(directory, member->name);
  if (client == all.end()) return;
  const std::string own = directory + "/" + FileNameOf(client->role, client->name);
  *out << "\nThen try (etcdctl takes the same flags):\n  raftkvctl --endpoints https://"
       << member->hosts.front() << ":2379 --cacert " << directory << "/ca.crt \\\n    --cert "
       << own << ".crt --key " << own << ".key member list\n";
}

struct CertsCli : Subcommands {
  explicit CertsCli(CLI::App* app);

  // The values of the flags.
  std::string directory = "certs";
  std::vector<std::string> members;
  std::vector<std::string> clients;
  std::vector<std::string> names;
  int64_t valid_days = 365;
  int64_t within_days = 90;

  // Adds a subcommand that has the flag --dir.
  CLI::App* AddWithDirectory(CLI::App* group, const std::string& name,
                             const std::string& description, const std::string& example,
                             Status (CertsCli::*run)(const Output&) const);
  StatusOr<std::vector<CertificateRequest>> Requests() const;
  StatusOr<std::vector<HeldCertificate>> Named(const CertificateDirectory& from) const;

  Status Create(const Output& output) const;
  Status Renew(const Output& output) const;
  Status Revoke(const Output& output) const;
  Status Show(const Output& output) const;
};

CLI::App* CertsCli::AddWithDirectory(CLI::App* group, const std::string& name,
                                     const std::string& description, const std::string& example,
                                     Status (CertsCli::*run)(const Output&) const) {
  CLI::App* const command = Add(group, name, description, example, [this, run](const Context& c) {
    const Status status = (this->*run)(c.output);
    if (status.ok()) return kExitOk;
    return Fail(c.output, "certs", status.message(),
                status.code() == Code::kInvalidArgument ? kExitUsage : kExitFailed);
  });
  command->add_option("--dir,--out", directory, "The directory of the certificates")
      ->capture_default_str();
  return command;
}

StatusOr<std::vector<CertificateRequest>> CertsCli::Requests() const {
  std::vector<CertificateRequest> out;
  for (const std::string& member : members) {
    RAFTKV_ASSIGN_OR_RETURN(CertificateRequest request, ParseMember(member));
    out.push_back(std::move(request));
  }
  for (const std::string& client : clients) {
    RAFTKV_ASSIGN_OR_RETURN(CertificateRequest request, ParseClient(client));
    out.push_back(std::move(request));
  }
  for (CertificateRequest& request : out) request.valid_for = days(valid_days);
  return out;
}

std::string CertificateFile(const auto& role, const std::string& name) {
  return FileNameOf(role, name) + ".crt";
}

Status CertsCli::Create(const Output& output) const {
  // Check the whole command line before any file is created.
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<CertificateRequest> requests, Requests());
  if (requests.empty()) {
    return InvalidArgument("create: say for whom: --member NAME=HOST,ADDRESS or --client NAME");
  }
  RAFTKV_RETURN_IF_ERROR(CheckNamesDiffer(requests, {}));
  RAFTKV_ASSIGN_OR_RETURN(const auto held,
                          CertificateDirectory::OpenOrMake(directory, days(valid_days)));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<HeldCertificate> before, held->List());
  RAFTKV_RETURN_IF_ERROR(CheckNamesDiffer(requests, before));
  std::vector<std::string> made_files, kept_files;
  (held->is_new() ? made_files : kept_files).push_back("ca.crt");
  if (held->is_new()) {
    *output.prose() << "made   ca.crt, valid until " << Day(held->authority_expiry())
                    << "; whoever has ca.key can let anybody in: keep it off the members\n";
  }
  for (const CertificateRequest& request : requests) {
    RAFTKV_ASSIGN_OR_RETURN(const bool made, held->Provide(request));
    (made ? made_files : kept_files).push_back(CertificateFile(request.role, request.common_name));
    *output.prose() << (made ? "made   " : "kept   ")
                    << FileNameOf(request.role, request.common_name) << ".crt"
                    << (request.hosts.empty() ? "" : " for " + Join(request.hosts, ", ")) << "\n";
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<HeldCertificate> all, held->List());
  PrintNextSteps(std::filesystem::absolute(directory).lexically_normal(), all, requests,
                 output.prose());
  PrintResult(output, {{"made", made_files}, {"kept", kept_files}});
  return Status::Ok();
}

// Returns the certificates that the command line names, by the owner's name or by the file name.
StatusOr<std::vector<HeldCertificate>> CertsCli::Named(const CertificateDirectory& from) const {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<HeldCertificate> all, from.List());
  std::vector<HeldCertificate> out;
  for (const std::string& name : names) {
    const auto found = std::find_if(all.begin(), all.end(), [&](const HeldCertificate& each) {
      return each.name == name || FileNameOf(each.role, each.name) == name;
    });
    if (found == all.end()) {
      return Status(Code::kNotFound, "there is no certificate of '" + name +
                                         "'; 'raftkvctl certs show' lists those that there are");
    }
    out.push_back(*found);
  }
  return out;
}

Status CertsCli::Renew(const Output& output) const {
  RAFTKV_ASSIGN_OR_RETURN(const auto held, CertificateDirectory::Open(directory));
  RAFTKV_ASSIGN_OR_RETURN(std::vector<HeldCertificate> chosen, Named(*held));
  if (names.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(chosen, held->List());
    const auto soon = system_clock::now() + days(within_days);
    std::erase_if(
        chosen, [soon](const HeldCertificate& each) { return each.revoked || each.expiry > soon; });
    if (chosen.empty()) {
      *output.prose() << "no certificate expires within " << within_days << " days\n";
      PrintResult(output, {{"renewed", nlohmann::ordered_json::array()}});
      return Status::Ok();
    }
  }
  for (const HeldCertificate& each : chosen) {
    if (each.revoked) {
      return {Code::kFailedPrecondition,
              "the certificate of '" + each.name +
                  "' is revoked; 'raftkvctl certs create' makes another, "
                  "with a new key"};
    }
  }
  // Renew the authority first, because no certificate outlives it.
  RAFTKV_ASSIGN_OR_RETURN(const bool renewed, held->RenewAuthority(days(valid_days)));
  std::vector<std::string> files;
  if (renewed) files.push_back("ca.crt");
  if (renewed) *output.prose() << "renewed ca.crt, which members and clients have, too\n";
  for (const HeldCertificate& each : chosen) {
    RAFTKV_RETURN_IF_ERROR(held->Renew(each, days(valid_days)));
    *output.prose() << "renewed " << files.emplace_back(CertificateFile(each.role, each.name))
                    << "\n";
  }
  *output.prose()
      << "\nCopy each to where its old one is in use. Members take it within two seconds, "
         "without a restart.\n";
  PrintResult(output, {{"renewed", files}});
  return Status::Ok();
}

Status CertsCli::Revoke(const Output& output) const {
  RAFTKV_ASSIGN_OR_RETURN(const auto held, CertificateDirectory::Open(directory));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<HeldCertificate> chosen, Named(*held));
  std::vector<std::string> files;
  for (const HeldCertificate& each : chosen) {
    RAFTKV_RETURN_IF_ERROR(held->Revoke(each));
    *output.prose() << "revoked " << files.emplace_back(CertificateFile(each.role, each.name))
                    << "\n";
  }
  *output.prose()
      << "\nCopy ca.crl to every member, over the old one. It counts for new connections within "
         "two seconds, if the\nmember was started with --client-crl-file and --peer-crl-file. "
         "Connections that are open stay open:\nend them with raftkvctl disconnect --certificate "
         "NAME, or restart the members one by one.\n";
  PrintResult(output, {{"revoked", files}});
  return Status::Ok();
}

Status CertsCli::Show(const Output& output) const {
  RAFTKV_ASSIGN_OR_RETURN(const auto held, CertificateDirectory::Open(directory));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<HeldCertificate> all, held->List());
  std::vector<std::vector<std::string>> rows = {{"FILE", "EXPIRES", "HOSTS"}};
  rows.push_back({"ca.crt", Day(held->authority_expiry()), "(the authority)"});
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  list.push_back(
      {{"file", "ca.crt"}, {"expires", system_clock::to_time_t(held->authority_expiry())}});
  for (const HeldCertificate& each : all) {
    list.push_back({{"file", CertificateFile(each.role, each.name)},
                    {"expires", system_clock::to_time_t(each.expiry)},
                    {"name", each.name},
                    {"hosts", each.hosts},
                    {"revoked", each.revoked}});
    const bool expired = each.expiry <= system_clock::now();
    rows.push_back({CertificateFile(each.role, each.name),
                    each.revoked ? "revoked" : (expired ? "expired " : "") + Day(each.expiry),
                    each.hosts.empty() ? "(a client)" : Join(each.hosts, ", ")});
  }
  PrintResult(output, {{"certificates", list}}, PlainTable(rows));
  return Status::Ok();
}

CertsCli::CertsCli(CLI::App* app) {
  CLI::App* const group =
      AddGroup(app, "certs", {.topic = HelpTopic::kSecurity},
               "Create, renew and revoke a cluster's TLS certificates; no node needs to run",
               "raftkvctl certs create --member n1=n1.example.com,10.0.0.1 --client root");
  CLI::App* const create = AddWithDirectory(
      group, "create",
      "Create a certificate authority (CA), and certificates for members and clients. If you run "
      "it again, it adds what is missing",
      "raftkvctl certs create --member n1=10.0.0.1 --member n2=10.0.0.2 --member n3=10.0.0.3 "
      "--client root",
      &CertsCli::Create);
  create
      ->add_option("--member", members,
                   "NAME=HOST,...: a member, and the names and addresses at which it is reached")
      ->allow_extra_args(false);
  create->add_option("--client", clients, "A user for whom to create a client certificate")
      ->allow_extra_args(false);
  CLI::App* const renew = AddWithDirectory(
      group, "renew",
      "Renew the named certificates, or all that expire soon; their private keys stay the same",
      "raftkvctl certs renew", &CertsCli::Renew);
  renew->add_option("name", names, "The name of a member or client");
  renew
      ->add_option("--within", within_days,
                   "If no name is given, renew the certificates that expire within this many days")
      ->capture_default_str();
  CLI::App* const revoke = AddWithDirectory(
      group, "revoke",
      "Add all certificates of a member or client to the certificate revocation list",
      "raftkvctl certs revoke n2", &CertsCli::Revoke);
  revoke->add_option("name", names, "The name of a member or client")->required();
  AddWithDirectory(group, "show", "List the certificates, with their hosts and expiry dates",
                   "raftkvctl certs show", &CertsCli::Show);
  for (CLI::App* command : {create, renew}) {
    command->add_option("--days", valid_days, "How long the certificates are valid")
        ->check(CLI::Range(1, 36'500))
        ->capture_default_str();
  }
}

}  // namespace

std::unique_ptr<Subcommands> AddCertsCommands(CLI::App* app) {
  return std::make_unique<CertsCli>(app);
}

}  // namespace raftkv::tools::ctl
