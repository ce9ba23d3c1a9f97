#include "server/config/tls_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>
#include <vector>

#include "datadir/file_names.h"

namespace raftkv::server {
namespace {

// The names of one port's flags. The client port and the peer port have the same set of flags.
struct PortFlagNames {
  std::string cert;
  std::string key;
  std::string client_cert;
  std::string client_key;
  std::string ca;
  std::string cert_auth;
  std::string crl;
  std::string hostnames;
  std::string common_names;
  std::string auto_tls;
};

const PortFlagNames& ClientPortFlags() {
  static const PortFlagNames names{"--cert-file",
                                   "--key-file",
                                   "--client-cert-file",
                                   "--client-key-file",
                                   "--trusted-ca-file",
                                   "--client-cert-auth",
                                   "--client-crl-file",
                                   "--client-cert-allowed-hostname",
                                   "--client-cert-allowed-cn",
                                   "--auto-tls"};
  return names;
}

const PortFlagNames& PeerPortFlags() {
  static const PortFlagNames names{"--peer-cert-file",        "--peer-key-file",
                                   "--peer-client-cert-file", "--peer-client-key-file",
                                   "--peer-trusted-ca-file",  "--peer-client-cert-auth",
                                   "--peer-crl-file",         "--peer-cert-allowed-hostname",
                                   "--peer-cert-allowed-cn",  "--peer-auto-tls"};
  return names;
}

void DefinePortFlags(CLI::App* app, const PortFlagNames& names, const std::string& whom,
                     tls::TlsConfig* config, bool* cert_auth, std::string* hostnames) {
  app->add_option(
      names.cert, config->cert_file,
      "Certificate to present to " + whom + ", in PEM, followed by any intermediate certificates");
  app->add_option(names.key, config->key_file, "Private key for " + names.cert + ", in PEM");
  app->add_option(names.client_cert, config->client_cert_file,
                  "Client certificate for outgoing connections (default: " + names.cert + ")");
  app->add_option(names.client_key, config->client_key_file,
                  "Private key for " + names.client_cert);
  app->add_option(names.ca, config->ca_file,
                  "CAs in PEM: " + whom + " must present a certificate that one of them signed");
  app->add_flag(names.cert_auth, *cert_auth,
                "Require client certificates; setting " + names.ca +
                    " also requires them. Without that file, the system's CAs are trusted");
  app->add_option(names.crl, config->crl_file,
                  "Refuse the certificates that this revocation list names, in PEM or DER");
  app->add_option(names.hostnames, *hostnames,
                  "Accept only certificates valid for one of these host names (a,b,...)");
}

Status BothOrNeither(const std::string& a_flag, const std::string& a, const std::string& b_flag,
                     const std::string& b) {
  if (a.empty() == b.empty()) return Status::Ok();
  return {Code::kInvalidArgument, a_flag + " and " + b_flag + " go together; set " +
                                      (a.empty() ? a_flag : b_flag) + " too"};
}

// Refuses flags that would have no effect, because the operator would believe that they protect
// the port.
Status CheckPort(const PortFlagNames& names, const tls::TlsConfig& config, bool cert_auth) {
  RAFTKV_RETURN_IF_ERROR(BothOrNeither(names.cert, config.cert_file, names.key, config.key_file));
  RAFTKV_RETURN_IF_ERROR(BothOrNeither(names.client_cert, config.client_cert_file, names.client_key,
                                       config.client_key_file));
  const std::pair<bool, std::string> need_ca[] = {
      {cert_auth, names.cert_auth},
      {!config.crl_file.empty(), names.crl},
      {!config.allowed_hostnames.empty(), names.hostnames},
      {!config.allowed_common_names.empty(), names.common_names}};
  for (const auto& [is_set, flag] : need_ca) {
    if (!is_set || config.demands_certificates()) continue;
    return {Code::kInvalidArgument, flag + " needs " + names.ca +
                                        ", the CAs whose certificates are accepted; without it no "
                                        "certificate is asked for"};
  }
  if (config.has_certificate()) return Status::Ok();
  for (const auto& [file, flag] :
       {std::pair(config.ca_file, names.ca), {config.client_cert_file, names.client_cert}}) {
    if (file.empty()) continue;
    return {Code::kInvalidArgument, flag + " needs " + names.cert + " and " + names.key +
                                        ": without them there is no TLS; raftkvctl certs makes "
                                        "certificates"};
  }
  return Status::Ok();
}

Status CheckUrls(const std::string& flag, const std::vector<Url>& urls, const PortFlagNames& names,
                 const tls::TlsConfig& config) {
  const auto https = std::ranges::find_if(urls, &Url::is_https);
  if (https == urls.end() || config.has_certificate()) return Status::Ok();
  return {Code::kInvalidArgument,
          flag + " has " + https->ToString() + ", which needs a certificate and its key; give " +
              names.cert + " and " + names.key + " (raftkvctl certs makes them), or use http://"};
}

// Names the files that the node will make, where etcd has them. Returns whether it has to.
bool UseSelfSigned(const PortFlagNames& names, const std::string& folder, tls::TlsConfig* config,
                   std::vector<std::string>* warnings) {
  if (config->has_certificate() || !config->key_file.empty()) {
    warnings->push_back(names.auto_tls + " has no effect: " + names.cert + " is given");
    return false;
  }
  config->cert_file = folder + "/cert.pem";
  config->key_file = folder + "/key.pem";
  warnings->push_back(names.auto_tls +
                      " encrypts, but keeps no impostor out; raftkvctl certs makes certificates "
                      "that do");
  return true;
}

// As in etcd, demanding certificates without naming their CAs means the system's.
void DemandSystemCas(const PortFlagNames& names, bool cert_auth, tls::TlsConfig* config,
                     std::vector<std::string>* warnings) {
  if (!cert_auth || !config->has_certificate() || !config->ca_file.empty()) return;
  config->demands_system_cas = true;
  warnings->push_back(names.cert_auth + " without " + names.ca +
                      " admits the certificates of every CA that this system trusts, public ones "
                      "too");
}

Status ResolveSelfSigned(const TlsFlags& flags, ServerOptions* options,
                         std::vector<std::string>* warnings) {
  const std::string folder = options->given_data_dir + "/" + datadir::kSelfSignedFolder;
  const auto has_https = [](std::initializer_list<const std::vector<Url>*> lists) {
    return std::ranges::any_of(
        lists, [](const auto* urls) { return std::ranges::any_of(*urls, &Url::is_https); });
  };
  const bool clients_use_tls = has_https(
      {&options->listen_client_urls, &options->listen_http_urls, &options->listen_metrics_urls});
  if (options->client_auto_tls && !clients_use_tls) {
    warnings->emplace_back("--auto-tls has no effect: no URL for clients begins with https://");
  }
  options->client_auto_tls =
      options->client_auto_tls && clients_use_tls &&
      UseSelfSigned(ClientPortFlags(), folder + "/client", &options->client_tls, warnings);
  options->peer_auto_tls =
      options->peer_auto_tls &&
      UseSelfSigned(PeerPortFlags(), folder + "/peer", &options->peer_tls, warnings);
  if (options->peer_auto_tls &&
      (flags.peer_client_cert_auth || options->peer_tls.demands_certificates())) {
    return InvalidArgument(
        "--peer-auto-tls makes certificates that no member can verify, so --peer-client-cert-auth "
        "and --peer-trusted-ca-file could not keep anybody out; leave them out, or give "
        "--peer-cert-file and --peer-key-file (raftkvctl certs makes them)");
  }
  return Status::Ok();
}

Status ResolveVersions(const TlsFlags& flags, ServerOptions* options,
                       std::vector<std::string>* warnings) {
  const bool needs_tls_1_3 = flags.version_min == "TLS1.3";
  const bool needs_tls_1_2 = flags.version_max == "TLS1.2";
  if (!flags.version_max.empty() && !needs_tls_1_2 && flags.version_max != "TLS1.3") {
    return InvalidArgument("--tls-max-version must be TLS1.2 or TLS1.3");
  }
  if (needs_tls_1_2 && needs_tls_1_3) {
    return InvalidArgument("--tls-max-version is below --tls-min-version; remove one");
  }
  if (needs_tls_1_2 && options->peer_tls.has_certificate()) {
    warnings->emplace_back(
        "--tls-max-version has no effect on snapshots and other rare calls between members");
  }
  for (tls::TlsConfig* config : {&options->client_tls, &options->peer_tls}) {
    config->needs_tls_1_3 = needs_tls_1_3;
    config->needs_tls_1_2 = needs_tls_1_2;
  }
  options->cipher_suites = SplitCommas(flags.cipher_suites);
  if (!needs_tls_1_3 || options->cipher_suites.empty()) return Status::Ok();
  return InvalidArgument(
      "--cipher-suites is for TLS 1.2, which --tls-min-version=TLS1.3 refuses; remove one");
}

}  // namespace

void DefineTlsFlags(CLI::App* app, ServerOptions* options, TlsFlags* flags) {
  DefinePortFlags(app, ClientPortFlags(), "clients", &options->client_tls, &flags->client_cert_auth,
                  &flags->client_allowed_hostnames);
  DefinePortFlags(app, PeerPortFlags(), "other members", &options->peer_tls,
                  &flags->peer_client_cert_auth, &flags->peer_allowed_hostnames);
  app->add_option("--peer-cert-allowed-cn", flags->peer_allowed_common_names,
                  "Accept only members whose certificate has one of these common names (a,b,...)");
  app->add_option("--client-cert-allowed-cn", flags->client_allowed_common_names,
                  "Accept only clients whose certificate has one of these common names (a,b,...)");
  app->add_flag(
      "--peer-skip-client-san-verification,--experimental-peer-skip-client-san-verification",
      options->skips_peer_hosts,
      "Accept any certificate signed by --peer-trusted-ca-file as a member's, without checking its "
      "host names and addresses");
  app->add_flag("--auto-tls", options->client_auto_tls,
                "Serve clients with a self-signed certificate, if there is no --cert-file");
  app->add_flag("--peer-auto-tls", options->peer_auto_tls,
                "Serve other members with a self-signed certificate, if there is no "
                "--peer-cert-file; their certificates are then not verified");
  app->add_option("--self-signed-cert-validity", options->self_signed_years,
                  "Years for which the certificates of --auto-tls and --peer-auto-tls are valid");
  app->add_option("--tls-min-version", flags->version_min, "Oldest TLS that is accepted")
      ->check(CLI::IsMember({"TLS1.2", "TLS1.3"}));
  app->add_option("--tls-max-version", flags->version_max,
                  "Newest TLS that is accepted: TLS1.2 or TLS1.3");
  app->add_option("--cipher-suites", flags->cipher_suites,
                  "Cipher suites for TLS 1.2 (TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,...)");
}

Status ResolveTlsFlags(const TlsFlags& flags, ServerOptions* options,
                       std::vector<std::string>* warnings) {
  tls::TlsConfig& client = options->client_tls;
  tls::TlsConfig& peer = options->peer_tls;
  client.allowed_hostnames = SplitCommas(flags.client_allowed_hostnames);
  client.allowed_common_names = SplitCommas(flags.client_allowed_common_names);
  peer.allowed_hostnames = SplitCommas(flags.peer_allowed_hostnames);
  peer.allowed_common_names = SplitCommas(flags.peer_allowed_common_names);
  if (!peer.allowed_hostnames.empty() && !peer.allowed_common_names.empty()) {
    return {Code::kInvalidArgument,
            "--peer-cert-allowed-cn and --peer-cert-allowed-hostname exclude each other; give one"};
  }
  // Before there are self-signed certificates, with which this must not be combined by accident.
  DemandSystemCas(ClientPortFlags(), flags.client_cert_auth, &client, warnings);
  DemandSystemCas(PeerPortFlags(), flags.peer_client_cert_auth, &peer, warnings);
  RAFTKV_RETURN_IF_ERROR(ResolveSelfSigned(flags, options, warnings));
  peer.server_name = peer.ca_file.empty() ? options->discovery_srv : "";
  RAFTKV_RETURN_IF_ERROR(CheckPort(ClientPortFlags(), client, flags.client_cert_auth));
  RAFTKV_RETURN_IF_ERROR(CheckPort(PeerPortFlags(), peer, flags.peer_client_cert_auth));
  RAFTKV_RETURN_IF_ERROR(
      CheckUrls("--listen-client-urls", options->listen_client_urls, ClientPortFlags(), client));
  RAFTKV_RETURN_IF_ERROR(CheckUrls("--listen-http-urls or --listen-client-http-urls",
                                   options->listen_http_urls, ClientPortFlags(), client));
  RAFTKV_RETURN_IF_ERROR(
      CheckUrls("--listen-metrics-urls", options->listen_metrics_urls, ClientPortFlags(), client));
  RAFTKV_RETURN_IF_ERROR(
      CheckUrls("--listen-peer-urls", options->listen_peer_urls, PeerPortFlags(), peer));

  options->auth.certificates_name_users = flags.client_cert_auth;
  return ResolveVersions(flags, options, warnings);
}

}  // namespace raftkv::server
