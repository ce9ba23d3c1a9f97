// Certificates for tests of servers, and what a client needs to connect to them.
#pragma once

#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <stdlib.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "tls/certificate_files.h"
#include "tls/issue.h"

namespace raftkv::server {

class TestCertificates {
 public:
  TestCertificates() : client_(SSL_CTX_new(TLS_client_method()), SSL_CTX_free) {
    signal(SIGPIPE, SIG_IGN);  // OpenSSL writes without MSG_NOSIGNAL
    std::string pattern = testing::TempDir() + "raftkv-certificates-XXXXXX";
    const std::string dir = mkdtemp(pattern.data());
    const auto ca = tls::Authority::Make("test CA", std::chrono::days(2));
    const auto pair =
        tls::Authority::Load(*ca)->Issue({"server", {"127.0.0.1"}, tls::Role::kMember});
    std::ofstream(dir + "/ca") << ca->certificate;
    std::ofstream(dir + "/cert") << pair->certificate;
    std::ofstream(dir + "/key") << pair->key;
    tls::TlsConfig config;
    config.cert_file = dir + "/cert";
    config.key_file = dir + "/key";
    config.ca_file = dir + "/ca";
    server_ = *tls::CertificateFiles::Open(config, tls::CertificateFiles::Side::kServer);
    // As a client it shows the same certificate.
    SSL_CTX_load_verify_locations(client_.get(), config.ca_file.c_str(), nullptr);
    SSL_CTX_set_verify(client_.get(), SSL_VERIFY_PEER, nullptr);
    SSL_CTX_use_certificate_file(client_.get(), config.cert_file.c_str(), SSL_FILETYPE_PEM);
    SSL_CTX_use_PrivateKey_file(client_.get(), config.key_file.c_str(), SSL_FILETYPE_PEM);
    std::filesystem::remove_all(dir);
  }

  // For a server, which demands certificates.
  const tls::CertificateFiles* server() const { return server_.get(); }
  // For a client that is let in.
  SSL_CTX* client() const { return client_.get(); }

 private:
  std::unique_ptr<tls::CertificateFiles> server_;
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> client_;
};

}  // namespace raftkv::server
