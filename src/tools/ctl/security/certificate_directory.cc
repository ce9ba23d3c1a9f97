#include "tools/ctl/security/certificate_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>
#include <sstream>
#include <string_view>

#include "common/files/new_file.h"
#include "common/text.h"
#include "tls/pem.h"

namespace raftkv::tools::ctl {
namespace {

constexpr const char* kClientPrefix = "client-";
// The minimum time for which an authority is valid.
constexpr std::chrono::days kAuthorityDays(3650);
constexpr mode_t kForAll = 0644;
constexpr mode_t kSecret = 0600;

bool IsThere(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

StatusOr<tls::X509Ptr> ReadCertificate(const std::string& path) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string pem, tls::ReadPemFile(path));
  StatusOr<std::vector<tls::X509Ptr>> certificates = tls::ParseCertificates(pem);
  if (!certificates.ok()) return tls::InFile(path, certificates.status());
  return std::move(certificates->front());
}

std::set<std::string> AsSet(const std::vector<std::string>& hosts) {
  return {hosts.begin(), hosts.end()};
}

}  // namespace

std::string FileNameOf(tls::Role role, const std::string& name) {
  return (role == tls::Role::kClient ? kClientPrefix : "") + name;
}

CertificateDirectory::~CertificateDirectory() { close(lock_); }

std::chrono::system_clock::time_point CertificateDirectory::authority_expiry() const {
  return tls::Expiry(authority_.get());
}

StatusOr<std::unique_ptr<CertificateDirectory>> CertificateDirectory::Lock(
    const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return SystemError("open the directory " + path);
  std::unique_ptr<CertificateDirectory> directory(new CertificateDirectory(path, fd));
  if (flock(fd, LOCK_EX) != 0) return SystemError("lock " + path);
  return directory;
}

StatusOr<std::unique_ptr<CertificateDirectory>> CertificateDirectory::Open(
    const std::string& path) {
  if (!IsThere(path + "/ca.crt")) {
    return Status(Code::kNotFound, path + " has no certificate authority (ca.crt); --dir names " +
                                       "the directory, and 'raftkvctl certs create' makes one");
  }
  RAFTKV_ASSIGN_OR_RETURN(std::unique_ptr<CertificateDirectory> directory, Lock(path));
  RAFTKV_RETURN_IF_ERROR(directory->Load());
  return directory;
}

StatusOr<std::unique_ptr<CertificateDirectory>> CertificateDirectory::OpenOrMake(
    const std::string& path, std::chrono::days days) {
  if (mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
    return SystemError("make the directory " + path);
  }
  RAFTKV_ASSIGN_OR_RETURN(std::unique_ptr<CertificateDirectory> directory, Lock(path));
  if (!IsThere(directory->In("ca.crt"))) {
    RAFTKV_RETURN_IF_ERROR(directory->MakeAuthority(std::max(days, kAuthorityDays)));
  }
  RAFTKV_RETURN_IF_ERROR(directory->Load());
  // Create an empty list, so that members can be started with it and later revocations take effect
  // without a restart.
  if (!IsThere(directory->In("ca.crl"))) RAFTKV_RETURN_IF_ERROR(directory->ExtendList({}));
  return directory;
}

Status CertificateDirectory::Load() {
  RAFTKV_ASSIGN_OR_RETURN(authority_, ReadCertificate(In("ca.crt")));
  return Status::Ok();
}

Status CertificateDirectory::MakeAuthority(std::chrono::days days) {
  // If the key has signed nothing, a command was killed here, and the key can be replaced. Any
  // other key may be the only copy.
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Issued> issued, ReadIssued());
  if (IsThere(In("ca.key")) && (!IsThere(In("ca.issued")) || !issued.empty())) {
    return {Code::kFailedPrecondition,
            In("ca.key") + " is there without its certificate, ca.crt: put that back, or name " +
                "another directory to begin anew"};
  }
  RAFTKV_ASSIGN_OR_RETURN(const tls::PemPair pair, tls::Authority::Make("raftkv CA", days));
  RAFTKV_RETURN_IF_ERROR(WriteNewFile(In("ca.issued"), "", kForAll));
  RAFTKV_RETURN_IF_ERROR(WriteNewFile(In("ca.key"), pair.key, kSecret));
  RAFTKV_RETURN_IF_ERROR(WriteNewFile(In("ca.crt"), pair.certificate, kForAll));
  is_new_ = true;
  return Status::Ok();
}

StatusOr<tls::Authority> CertificateDirectory::LoadAuthority() const {
  tls::PemPair pair;
  RAFTKV_ASSIGN_OR_RETURN(pair.certificate, tls::ReadPemFile(In("ca.crt")));
  if (!IsThere(In("ca.key"))) {
    return Status(Code::kNotFound, In("ca.key") + " is not there: nothing can be signed without " +
                                       "it. Bring it back from where you keep it");
  }
  RAFTKV_ASSIGN_OR_RETURN(pair.key, tls::ReadPemFile(In("ca.key")));
  StatusOr<tls::Authority> authority = tls::Authority::Load(pair);
  if (!authority.ok()) return tls::InFile(In("ca.key"), authority.status());
  return authority;
}

StatusOr<std::vector<CertificateDirectory::Issued>> CertificateDirectory::ReadIssued() const {
  std::vector<Issued> out;
  if (!IsThere(In("ca.issued"))) return out;  // an authority that was made elsewhere
  RAFTKV_ASSIGN_OR_RETURN(const std::string text, tls::ReadPemFile(In("ca.issued")));
  std::istringstream lines(text);
  for (Issued line; lines >> line.serial >> line.expiry >> line.file_name;) out.push_back(line);
  return out;
}

StatusOr<std::vector<HeldCertificate>> CertificateDirectory::List() const {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Issued> issued, ReadIssued());
  RAFTKV_ASSIGN_OR_RETURN(const std::string list, tls::ReadPemFile(In("ca.crl")));
  const StatusOr<std::vector<std::string>> revoked = tls::RevokedSerials(list);
  if (!revoked.ok()) return tls::InFile(In("ca.crl"), revoked.status());
  std::vector<HeldCertificate> out;
  std::set<std::string> seen;
  for (const Issued& line : issued) {
    const std::string path = In(line.file_name + ".crt");
    if (!seen.insert(line.file_name).second || !IsThere(path)) continue;
    RAFTKV_ASSIGN_OR_RETURN(const tls::X509Ptr certificate, ReadCertificate(path));
    HeldCertificate held;
    held.name = tls::CommonName(certificate.get());
    held.role = line.file_name.starts_with(kClientPrefix) ? tls::Role::kClient : tls::Role::kMember;
    held.hosts = tls::Hosts(certificate.get());
    held.expiry = tls::Expiry(certificate.get());
    held.revoked = std::find(revoked->begin(), revoked->end(),
                             tls::SerialNumber(certificate.get())) != revoked->end();
    out.push_back(std::move(held));
  }
  return out;
}

Status CertificateDirectory::Keep(const std::string& file_name, const std::string& certificate,
                                  const std::string& new_key) {
  RAFTKV_ASSIGN_OR_RETURN(const auto parsed, tls::ParseCertificates(certificate));
  std::string issued;
  if (IsThere(In("ca.issued"))) {
    RAFTKV_ASSIGN_OR_RETURN(issued, tls::ReadPemFile(In("ca.issued")));
  }
  issued += tls::SerialNumber(parsed.front().get()) + " " +
            UtcText(tls::Expiry(parsed.front().get())) + " " + file_name + "\n";
  RAFTKV_RETURN_IF_ERROR(WriteNewFile(In("ca.issued"), issued, kForAll));
  if (!new_key.empty()) {
    RAFTKV_RETURN_IF_ERROR(WriteNewFile(In(file_name + ".key"), new_key, kSecret));
  }
  return WriteNewFile(In(file_name + ".crt"), certificate, kForAll);
}

StatusOr<bool> CertificateDirectory::Provide(const tls::CertificateRequest& request) {
  const std::string file_name = FileNameOf(request.role, request.common_name);
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<HeldCertificate> all, List());
  const auto held = std::find_if(all.begin(), all.end(), [&](const HeldCertificate& each) {
    return FileNameOf(each.role, each.name) == file_name;
  });
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Issued> issued, ReadIssued());
  const bool is_ours = std::ranges::find(issued, file_name, &Issued::file_name) != issued.end();
  for (const std::string& path : {In(file_name + ".key"), In(file_name + ".crt")}) {
    if (is_ours || !IsThere(path)) continue;
    return Status(Code::kFailedPrecondition,
                  path + " was not made by raftkvctl and would be replaced; move it away first");
  }
  const bool has_key = held != all.end() && !held->revoked && IsThere(In(file_name + ".key"));
  // Check this before loading the authority's key, which may be kept elsewhere while nothing has
  // to be signed.
  const bool is_good = has_key && held->expiry > std::chrono::system_clock::now();
  if (is_good && AsSet(held->hosts) == AsSet(request.hosts)) return false;
  RAFTKV_ASSIGN_OR_RETURN(const tls::Authority authority, LoadAuthority());
  if (has_key) {
    RAFTKV_ASSIGN_OR_RETURN(const std::string key, tls::ReadPemFile(In(file_name + ".key")));
    RAFTKV_ASSIGN_OR_RETURN(const std::string certificate, authority.IssueFor(key, request));
    RAFTKV_RETURN_IF_ERROR(Keep(file_name, certificate));
    return true;
  }
  RAFTKV_ASSIGN_OR_RETURN(const tls::PemPair pair, authority.Issue(request));
  RAFTKV_RETURN_IF_ERROR(Keep(file_name, pair.certificate, pair.key));
  return true;
}

Status CertificateDirectory::Renew(const HeldCertificate& held, std::chrono::days valid_for) {
  RAFTKV_ASSIGN_OR_RETURN(const tls::Authority authority, LoadAuthority());
  const std::string file_name = FileNameOf(held.role, held.name);
  RAFTKV_ASSIGN_OR_RETURN(const std::string key, tls::ReadPemFile(In(file_name + ".key")));
  StatusOr<std::string> certificate = authority.IssueFor(
      key,
      {.common_name = held.name, .hosts = held.hosts, .role = held.role, .valid_for = valid_for});
  if (!certificate.ok()) return tls::InFile(In(file_name + ".key"), certificate.status());
  return Keep(file_name, *certificate);
}

StatusOr<bool> CertificateDirectory::RenewAuthority(std::chrono::days days) {
  if (authority_expiry() > std::chrono::system_clock::now() + days) return false;
  if (X509_NAME_cmp(X509_get_subject_name(authority_.get()),
                    X509_get_issuer_name(authority_.get())) != 0) {
    return false;
  }
  RAFTKV_ASSIGN_OR_RETURN(const tls::Authority authority, LoadAuthority());
  RAFTKV_ASSIGN_OR_RETURN(const std::string certificate,
                          authority.Renew(std::max(days, kAuthorityDays)));
  RAFTKV_RETURN_IF_ERROR(WriteNewFile(In("ca.crt"), certificate, kForAll));
  RAFTKV_RETURN_IF_ERROR(Load());
  // The list is valid for as long as the authority.
  RAFTKV_RETURN_IF_ERROR(ExtendList({}));
  return true;
}

Status CertificateDirectory::Revoke(const HeldCertificate& held) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Issued> issued, ReadIssued());
  std::vector<std::string> serials;
  for (const Issued& line : issued) {
    if (line.file_name == FileNameOf(held.role, held.name)) serials.push_back(line.serial);
  }
  return ExtendList(serials);
}

Status CertificateDirectory::ExtendList(const std::vector<std::string>& serials) {
  RAFTKV_ASSIGN_OR_RETURN(const tls::Authority authority, LoadAuthority());
  std::string list;
  if (IsThere(In("ca.crl"))) {
    RAFTKV_ASSIGN_OR_RETURN(list, tls::ReadPemFile(In("ca.crl")));
  }
  const StatusOr<std::string> longer = authority.Revoke(list, serials);
  if (!longer.ok()) return tls::InFile(In("ca.crl"), longer.status());
  return WriteNewFile(In("ca.crl"), *longer, kForAll);
}

}  // namespace raftkv::tools::ctl
