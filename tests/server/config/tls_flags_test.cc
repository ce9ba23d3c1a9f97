#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/config/options.h"
#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

using Arguments = std::vector<std::string>;

TEST(TlsFlags, EachPortHasItsOwn) {
  const auto parsed = ParseFlags(
      {"--listen-client-urls=https://127.0.0.1:1", "--cert-file=c", "--key-file=k",
       "--client-cert-file=cc", "--client-key-file=ck", "--trusted-ca-file=ca",
       "--client-cert-auth", "--client-crl-file=crl", "--client-cert-allowed-hostname=a,b",
       "--listen-peer-urls=https://127.0.0.1:2", "--peer-cert-file=pc", "--peer-key-file=pk",
       "--peer-client-cert-file=pcc", "--peer-client-key-file=pck", "--peer-trusted-ca-file=pca",
       "--peer-client-cert-auth=true", "--peer-crl-file=pcrl", "--peer-cert-allowed-cn=n1,n2"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  const tls::TlsConfig& client = parsed->options.client_tls;
  EXPECT_EQ(client.cert_file + client.key_file + client.ca_file + client.crl_file, "ckcacrl");
  EXPECT_EQ(client.client_cert_file + client.client_key_file, "ccck");
  EXPECT_EQ(client.allowed_hostnames, (Arguments{"a", "b"}));
  EXPECT_TRUE(client.allowed_common_names.empty());
  const tls::TlsConfig& peer = parsed->options.peer_tls;
  EXPECT_EQ(peer.cert_file + peer.key_file + peer.ca_file + peer.crl_file, "pcpkpcapcrl");
  EXPECT_EQ(peer.client_cert_file + peer.client_key_file, "pccpck");
  EXPECT_EQ(peer.allowed_common_names, (Arguments{"n1", "n2"}));
}

TEST(TlsFlags, HttpsNeedsACertificateAndItsKey) {
  for (const char* part : {"https://127.0.0.1:2", "--cert-file", "--key-file", "raftkvctl certs"}) {
    ExpectBadFlags({"--listen-client-urls=http://127.0.0.1:1,https://127.0.0.1:2"}, part);
  }
  for (const char* part : {"--listen-http-urls", "--cert-file"}) {
    ExpectBadFlags({"--listen-http-urls=https://127.0.0.1:1"}, part);
  }
  for (const char* part : {"--listen-peer-urls", "--peer-cert-file", "--peer-key-file"}) {
    ExpectBadFlags({"--listen-peer-urls=https://127.0.0.1:1", "--cert-file=c", "--key-file=k"},
                   part);
  }
  ExpectBadFlags({"--cert-file=c"}, "set --key-file too");
  ExpectBadFlags({"--peer-client-key-file=c"}, "set --peer-client-cert-file too");
  EXPECT_TRUE(ParseFlags({"--cert-file=c", "--key-file=k"}).ok()) << "http:// stays without TLS";
}

// Whoever gives one of these believes that it keeps somebody out.
TEST(TlsFlags, OnesThatWouldDoNothingAreRefused) {
  const std::string cert = "--cert-file=c";
  const std::string key = "--key-file=k";
  ExpectBadFlags({"--client-cert-auth"}, "--client-cert-auth needs --trusted-ca-file");
  EXPECT_TRUE(ParseFlags({"--client-cert-auth", cert, key})->options.client_tls.demands_system_cas);
  ExpectBadFlags({"--client-crl-file=c", cert, key}, "--client-crl-file needs --trusted-ca-file");
  ExpectBadFlags({"--client-cert-allowed-hostname=a", cert, key}, "needs --trusted-ca-file");
  ExpectBadFlags({"--peer-cert-allowed-cn=a", "--peer-cert-file=c", "--peer-key-file=k"},
                 "--peer-cert-allowed-cn needs --peer-trusted-ca-file");
  ExpectBadFlags({"--trusted-ca-file=ca"}, "--trusted-ca-file needs --cert-file and --key-file");
  ExpectBadFlags({"--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"},
                 "exclude each other");
}

TEST(TlsFlags, Versions) {
  const auto usual = ParseFlags({});
  ASSERT_TRUE(usual.ok());
  EXPECT_FALSE(usual->options.client_tls.needs_tls_1_3);
  const auto newest = ParseFlags({"--tls-min-version=TLS1.3", "--tls-max-version=TLS1.3"});
  ASSERT_TRUE(newest.ok()) << newest.status();
  EXPECT_TRUE(newest->options.client_tls.needs_tls_1_3);
  ExpectBadFlags({"--tls-min-version=TLS1.1"}, "tls-min-version");
  EXPECT_TRUE(ParseFlags({"--tls-max-version=TLS1.2"})->options.peer_tls.needs_tls_1_2);
  ExpectBadFlags({"--tls-max-version=TLS1.2", "--tls-min-version=TLS1.3"}, "remove one");
  const auto suites = ParseFlags({"--cipher-suites=A,B"});
  ASSERT_TRUE(suites.ok());
  EXPECT_EQ(suites->options.cipher_suites, (Arguments{"A", "B"}));
  ExpectBadFlags({"--cipher-suites=A", "--tls-min-version=TLS1.3"}, "remove one");
}

}  // namespace
}  // namespace raftkv::server
