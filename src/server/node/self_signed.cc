#include "server/node/self_signed.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "common/files/new_file.h"
#include "common/log.h"
#include "server/process/foreign_directory.h"
#include "store/files/engine_files.h"
#include "tls/certificate_files.h"
#include "tls/issue.h"

namespace raftkv::server {
namespace {

using UrlLists = std::initializer_list<const std::vector<Url>*>;

bool CanBeKept(const tls::TlsConfig& config) {
  const auto files =
      tls::CertificateFiles::Open({.cert_file = config.cert_file, .key_file = config.key_file},
                                  tls::CertificateFiles::Side::kServer);
  return files.ok() &&
         (*files)->current()->expiry > std::chrono::system_clock::now() + std::chrono::days(30);
}

Status MakeForPort(const ServerOptions& options, const tls::TlsConfig& config, UrlLists lists) {
  if (CanBeKept(config)) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(CheckNotForeign(options.given_data_dir, options));
  std::set<std::string> hosts = {"localhost", "127.0.0.1"};
  for (const std::vector<Url>* urls : lists) {
    for (const Url& url : *urls) {
      if (!url.IsUnspecified()) hosts.insert(url.host);
    }
  }
  const std::chrono::days valid_for(365 * std::clamp<uint32_t>(options.self_signed_years, 1, 100));
  RAFTKV_ASSIGN_OR_RETURN(const tls::PemPair pair,
                          tls::MakeSelfSigned({hosts.begin(), hosts.end()}, valid_for));
  const std::string folder = std::filesystem::path(config.key_file).parent_path();
  RAFTKV_RETURN_IF_ERROR(store::MakeDirectories(folder));
  if (chmod(folder.c_str(), 0700) != 0) return SystemError("protect " + folder);
  RAFTKV_RETURN_IF_ERROR(WriteNewFile(config.key_file, pair.key, 0600));
  RAFTKV_RETURN_IF_ERROR(WriteNewFile(config.cert_file, pair.certificate, 0644));
  LogInfo("made a self-signed certificate file={}", config.cert_file);
  return Status::Ok();
}

}  // namespace

Status MakeSelfSignedCertificates(const ServerOptions& options) {
  if (options.client_auto_tls) {
    RAFTKV_RETURN_IF_ERROR(MakeForPort(options, options.client_tls,
                                       {&options.listen_client_urls, &options.advertise_client_urls,
                                        &options.listen_http_urls, &options.listen_metrics_urls}));
  }
  if (!options.peer_auto_tls) return Status::Ok();
  return MakeForPort(options, options.peer_tls,
                     {&options.listen_peer_urls, &options.initial_advertise_peer_urls});
}

}  // namespace raftkv::server
