#include "tools/client/tls_flags.h"

#include <memory>
#include <vector>

#include <CLI/CLI.hpp>

#include "tls/certificate_files.h"

namespace raftkv::tools::ctl {

void AddTlsOptions(CLI::App* app, TlsFlags* flags) {
  app->add_option("--cacert", flags->cacert,
                  "CA certificates, in PEM, with which to verify the servers' certificates "
                  "(default: the system's)")
      ->envname("RAFTKVCTL_CACERT");
  app->add_option("--cert", flags->cert, "Client certificate, in PEM")->envname("RAFTKVCTL_CERT");
  app->add_option("--key", flags->key, "Private key for --cert, in PEM")->envname("RAFTKVCTL_KEY");
  app->add_flag("--insecure-skip-tls-verify", flags->skip_verify,
                "Don't verify the server's certificate; a man in the middle can then read and "
                "change everything")
      ->envname("RAFTKVCTL_INSECURE_SKIP_TLS_VERIFY");
  app->add_flag("--insecure-transport", flags->insecure_transport,
                "If no certificates are given, connect without TLS to endpoints that don't begin "
                "with https://; --insecure-transport=false uses TLS for those too")
      ->envname("RAFTKVCTL_INSECURE_TRANSPORT");
}

Status SetEndpoints(const std::string& endpoints, const TlsFlags& flags, ClientOptions* options) {
  tls::TlsConfig config;
  config.ca_file = flags.cacert;
  config.cert_file = flags.cert;
  config.key_file = flags.key;
  config.skip_verification = flags.skip_verify;
  const bool has_files = !flags.cacert.empty() || !flags.cert.empty() || !flags.key.empty();
  RAFTKV_ASSIGN_OR_RETURN(options->endpoints,
                          ParseEndpoints(endpoints, has_files || !flags.insecure_transport));
  if (flags.cert.empty() != flags.key.empty()) {
    return InvalidArgument("--cert and --key belong together: give both or neither");
  }
  auto files = tls::CertificateFiles::Open(config, tls::CertificateFiles::Side::kClient);
  if (!files.ok()) return InvalidArgument(files.status().message());
  // Keep them until the process ends, because gRPC may use them longer than a client lives.
  static auto* const kept = new std::vector<std::shared_ptr<const tls::CertificateFiles>>();
  options->certificates = kept->emplace_back(*std::move(files));
  return Status::Ok();
}

}  // namespace raftkv::tools::ctl
