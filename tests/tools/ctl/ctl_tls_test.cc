// raftkvctl's client against servers that speak TLS: who gets through, and what people are told when
// nobody does.
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "rpc.grpc.pb.h"
#include "tls/credentials.h"
#include "tls/issue.h"
#include "tools/client/tls_flags.h"
#include "tools/ctl/commands.h"
#include "tools/ctl/fake_service.h"

namespace raftkv::tools::ctl {
namespace {

using std::chrono::days;
using testing::HasSubstr;
using tls::CertificateFiles;

class CountingKv : public etcdserverpb::KV::Service {
 public:
  grpc::Status Range(grpc::ServerContext*, const etcdserverpb::RangeRequest*,
                     etcdserverpb::RangeResponse* response) override {
    response->set_count(7);
    return grpc::Status::OK;
  }
};

class CtlTlsTest : public CtlTest {
 protected:
  CtlTlsTest() {
    std::string path = testing::TempDir() + "/tls-XXXXXX";
    EXPECT_NE(mkdtemp(path.data()), nullptr);
    directory_ = path;
    Write("ca", ca_);
    Write("server", Issue("n1", {"127.0.0.1"}));
    Write("client", Issue("root", {}));
  }
  ~CtlTlsTest() override { std::filesystem::remove_all(directory_); }

  tls::PemPair Issue(const std::string& name, const std::vector<std::string>& hosts) const {
    return tls::Authority::Load(ca_)
        .value()
        .Issue({.common_name = name,
                .hosts = hosts,
                .role = hosts.empty() ? tls::Role::kClient : tls::Role::kMember})
        .value();
  }

  void Write(const std::string& name, const tls::PemPair& pair) const {
    std::ofstream(In(name + ".crt")) << pair.certificate;
    std::ofstream(In(name + ".key")) << pair.key;
  }

  std::string In(const std::string& file) const { return directory_ + "/" + file; }

  // Starts a server with the certificate called `name`; returns its host and port.
  std::string Serve(const std::string& name, bool demands_certificates) {
    tls::TlsConfig config;
    config.cert_file = In(name + ".crt");
    config.key_file = In(name + ".key");
    if (demands_certificates) config.ca_file = In("ca.crt");
    server_files_ = CertificateFiles::Open(config, CertificateFiles::Side::kServer).value();
    server_ = std::make_unique<FakeServer>(std::initializer_list<grpc::Service*>{&kv_},
                                           tls::MakeServerCredentials(server_files_.get()));
    return server_->endpoint();
  }

  int Get(const std::string& endpoint, const TlsFlags& flags) {
    ClientOptions options;
    const Status status = SetEndpoints(endpoint, flags, &options);
    EXPECT_TRUE(status.ok()) << status;
    if (!status.ok()) return kExitUsage;
    options.command_timeout = std::chrono::milliseconds(1500);
    options.explain_problems = true;
    Client client(options, &clock_);
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_count_only(true);
    err_.str("");
    return RunGet(&client, output_, request);
  }

  TlsFlags Trusting(const std::string& client = "") const {
    TlsFlags flags;
    flags.cacert = In("ca.crt");
    if (!client.empty()) {
      flags.cert = In(client + ".crt");
      flags.key = In(client + ".key");
    }
    return flags;
  }

  const tls::PemPair ca_ = tls::Authority::Make("test CA", days(10)).value();
  std::string directory_;
  CountingKv kv_;
  std::unique_ptr<CertificateFiles> server_files_;
  std::unique_ptr<FakeServer> server_;
};

TEST_F(CtlTlsTest, WithCertificatesAnEndpointWithoutSchemeIsTls) {
  const std::string endpoint = Serve("server", /*demands_certificates=*/true);
  EXPECT_EQ(Get(endpoint, Trusting("client")), kExitOk) << err_.str();
  EXPECT_EQ(Get("https://" + endpoint, Trusting("client")), kExitOk) << err_.str();
  EXPECT_EQ(out_.str(), "7\n7\n");
}

TEST_F(CtlTlsTest, AClientWithoutACertificateIsToldToGiveOne) {
  const std::string endpoint = Serve("server", /*demands_certificates=*/true);
  EXPECT_EQ(Get(endpoint, Trusting()), kExitFailed);
  EXPECT_THAT(err_.str(), HasSubstr("demands a certificate of its clients: give --cert and --key"));
}

TEST_F(CtlTlsTest, ACertificateOfAnotherAuthorityIsNotAccepted) {
  const std::string endpoint = Serve("server", /*demands_certificates=*/true);
  Write("stranger", tls::Authority::Load(tls::Authority::Make("test CA", days(1)).value())
                        .value()
                        .Issue({.common_name = "root"})
                        .value());
  EXPECT_EQ(Get(endpoint, Trusting("stranger")), kExitFailed);
  EXPECT_THAT(err_.str(), HasSubstr("it refuses this client's certificate"));
}

TEST_F(CtlTlsTest, AServerOfAnotherAuthorityIsNotTrusted) {
  const std::string endpoint = Serve("server", /*demands_certificates=*/false);
  Write("other", tls::Authority::Make("other CA", days(1)).value());
  TlsFlags flags;
  flags.cacert = In("other.crt");
  EXPECT_EQ(Get(endpoint, flags), kExitFailed);
  EXPECT_THAT(err_.str(), HasSubstr("no authority that is trusted here has signed"));
  // Nor is it with the system's authorities.
  EXPECT_EQ(Get("https://" + endpoint, {}), kExitFailed);
  EXPECT_THAT(err_.str(), HasSubstr("no authority that is trusted here has signed"));
  TlsFlags careless;
  careless.skip_verify = true;
  EXPECT_EQ(Get("https://" + endpoint, careless), kExitOk) << err_.str();
}

TEST_F(CtlTlsTest, AServerUnderAnothersNameIsNotTrusted) {
  Write("elsewhere", Issue("n2", {"n2.example.com", "10.0.0.2"}));
  const std::string endpoint = Serve("elsewhere", /*demands_certificates=*/false);
  EXPECT_EQ(Get(endpoint, Trusting()), kExitFailed);
  EXPECT_THAT(err_.str(),
              HasSubstr("is not valid for 127.0.0.1, but for n2.example.com, 10.0.0.2"));
}

TEST_F(CtlTlsTest, TheWrongSchemeIsNamed) {
  const std::string secure = Serve("server", /*demands_certificates=*/true);
  EXPECT_EQ(Get("http://" + secure, {}), kExitFailed);
  EXPECT_THAT(err_.str(), HasSubstr("it speaks TLS: write https://" + secure));
  const FakeServer plain({&kv_});
  EXPECT_EQ(Get(plain.endpoint(), Trusting()), kExitFailed);
  EXPECT_THAT(err_.str(), HasSubstr("it does not speak TLS: write http://" + plain.endpoint()));
}

TEST_F(CtlTlsTest, FilesThatDoNotFitAreWrongUsage) {
  ClientOptions options;
  TlsFlags flags = Trusting("client");
  flags.key = In("server.key");
  EXPECT_THAT(SetEndpoints("a:1", flags, &options).message(), HasSubstr("is not the key"));
  flags.key.clear();
  EXPECT_THAT(SetEndpoints("a:1", flags, &options).message(), HasSubstr("--cert and --key"));
}

}  // namespace
}  // namespace raftkv::tools::ctl
