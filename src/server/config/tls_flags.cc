#include "server/config/tls_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>
#include <vector>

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
};

const PortFlagNames& ClientPortFlags() {
  static const PortFlagNames names{"--cert-file",        "--key-file",
                                   "--client-cert-file", "--client-key-file",
                                   "--trusted-ca-file",  "--client-cert-auth",
                                   "--client-crl-file",  "--client-cert-allowed-hostname"};
  return names;
}

const PortFlagNames& PeerPortFlags() {
  static const PortFlagNames names{"--peer-cert-file",        "--peer-key-file",
                                   "--peer-client-cert-file", "--peer-client-key-file",
                                   "--peer-trusted-ca-file",  "--peer-client-cert-auth",
                                   "--peer-crl-file",         "--peer-cert-allowed-hostname"};
  return names;
}

void DefinePortFlags(CLI::App* app, const PortFlagNames& names, const std::string& whom,
                     tls::TlsConfig* config, bool* cert_auth, std::string* hostnames) {
  app->add_option(
      names.cert, config->cert_file,
      "Certificate that " + whom + " are shown, in PEM, followed by those between it and its CA");
  app->add_option(names.key, config->key_file, "Key to " + names.cert + ", in PEM");
  app->add_option(names.client_cert, config->client_cert_file,
                  "Certificate to connect with (default: " + names.cert + ")");
  app->add_option(names.client_key, config->client_key_file, "Key to " + names.client_cert);
  app->add_option(names.ca, config->ca_file,
                  "CAs in PEM: " + whom + " must show a certificate that one of them signed");
  app->add_flag(names.cert_auth, *cert_auth,
                "Demand certificates; " + names.ca + " alone does so too, and is needed");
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
      {!config.allowed_common_names.empty(), "--peer-cert-allowed-cn"}};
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

}  // namespace

void DefineTlsFlags(CLI::App* app, ServerOptions* options, TlsFlags* flags) {
  DefinePortFlags(app, ClientPortFlags(), "clients", &options->client_tls, &flags->client_cert_auth,
                  &flags->client_allowed_hostnames);
  DefinePortFlags(app, PeerPortFlags(), "other members", &options->peer_tls,
                  &flags->peer_client_cert_auth, &flags->peer_allowed_hostnames);
  app->add_option("--peer-cert-allowed-cn", flags->peer_allowed_common_names,
                  "Accept only members whose certificate has one of these common names (a,b,...)");
  app->add_option("--tls-min-version", flags->version_min, "Oldest TLS that is accepted")
      ->check(CLI::IsMember({"TLS1.2", "TLS1.3"}))
      ->capture_default_str();
  app->add_option("--tls-max-version", flags->version_max,
                  "Newest TLS that is accepted; only TLS1.3 can be given");
  app->add_option("--cipher-suites", flags->cipher_suites,
                  "Cipher suites for TLS 1.2 (TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,...)");
}

Status ResolveTlsFlags(const TlsFlags& flags, ServerOptions* options) {
  tls::TlsConfig& client = options->client_tls;
  tls::TlsConfig& peer = options->peer_tls;
  client.allowed_hostnames = SplitCommas(flags.client_allowed_hostnames);
  peer.allowed_hostnames = SplitCommas(flags.peer_allowed_hostnames);
  peer.allowed_common_names = SplitCommas(flags.peer_allowed_common_names);
  if (!peer.allowed_hostnames.empty() && !peer.allowed_common_names.empty()) {
    return {Code::kInvalidArgument,
            "--peer-cert-allowed-cn and --peer-cert-allowed-hostname exclude each other; give one"};
  }
  RAFTKV_RETURN_IF_ERROR(CheckPort(ClientPortFlags(), client, flags.client_cert_auth));
  RAFTKV_RETURN_IF_ERROR(CheckPort(PeerPortFlags(), peer, flags.peer_client_cert_auth));
  RAFTKV_RETURN_IF_ERROR(
      CheckUrls("--listen-client-urls", options->listen_client_urls, ClientPortFlags(), client));
  RAFTKV_RETURN_IF_ERROR(
      CheckUrls("--listen-http-urls", options->listen_http_urls, ClientPortFlags(), client));
  RAFTKV_RETURN_IF_ERROR(
      CheckUrls("--listen-metrics-urls", options->listen_metrics_urls, ClientPortFlags(), client));
  RAFTKV_RETURN_IF_ERROR(
      CheckUrls("--listen-peer-urls", options->listen_peer_urls, PeerPortFlags(), peer));

  options->auth.certificates_name_users = flags.client_cert_auth;
  options->needs_tls_1_3 = flags.version_min == "TLS1.3";
  if (!flags.version_max.empty() && flags.version_max != "TLS1.3") {
    return {Code::kInvalidArgument, "--tls-max-version can't be '" + flags.version_max +
                                        "': TLS 1.3 can't be switched off; leave the flag out, or "
                                        "set it to TLS1.3"};
  }
  options->cipher_suites = SplitCommas(flags.cipher_suites);
  if (options->needs_tls_1_3 && !options->cipher_suites.empty()) {
    return {Code::kInvalidArgument,
            "--cipher-suites is for TLS 1.2, which --tls-min-version=TLS1.3 refuses; remove one"};
  }
  return Status::Ok();
}

}  // namespace raftkv::server
