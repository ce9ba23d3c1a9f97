// Real handshakes between gRPC's client and server, with the certificates of files that change.
#include "tls/credentials.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "health.grpc.pb.h"
#include "tls/issue.h"
#include "tls/pem.h"
#include "tls/resolver.h"

namespace raftkv::tls {
namespace {

using testing::HasSubstr;

class CredentialsTest : public testing::Test {
 protected:
  // Our programs do this too. gRPC's own resolver leaks memory when it looks up localhost.
  static void SetUpTestSuite() { UseSystemResolver(); }

  CredentialsTest() : ca_(MakeAuthority("ca")) {
    Write("server", Issue(ca_, "server", {"127.0.0.1"}));
    Write("client", Issue(ca_, "client", {"client.example"}));
  }
  ~CredentialsTest() override { std::filesystem::remove_all(directory_); }

  static Authority MakeAuthority(const std::string& name) {
    const auto pair = Authority::Make(name, std::chrono::days(10));
    EXPECT_TRUE(pair.ok()) << pair.status();
    return *Authority::Load(*pair);
  }

  static PemPair Issue(const Authority& ca, const std::string& name,
                       const std::vector<std::string>& hosts) {
    CertificateRequest request;
    request.common_name = name;
    request.hosts = hosts;
    request.role = Role::kMember;
    const auto pair = ca.Issue(request);
    EXPECT_TRUE(pair.ok()) << pair.status();
    return *pair;
  }

  std::string Path(const std::string& name) const { return directory_ + "/" + name; }

  // Replaces the file as a careful program does, at once.
  void Write(const std::string& name, const std::string& content) const {
    std::ofstream(Path("new")) << content;
    std::filesystem::rename(Path("new"), Path(name));
  }
  void Write(const std::string& name, const PemPair& pair) const {
    Write(name + ".crt", pair.certificate);
    Write(name + ".key", pair.key);
  }
  void WriteAuthority(const std::string& name, const Authority& ca) const {
    Write(name, *ToPem(ca.certificate()));
  }

  // The files of one side, which trusts the CA of this test.
  TlsConfig Config(const std::string& name) const {
    WriteAuthority("ca.crt", ca_);
    TlsConfig config;
    config.cert_file = Path(name + ".crt");
    config.key_file = Path(name + ".key");
    config.ca_file = Path("ca.crt");
    return config;
  }

  static std::unique_ptr<CertificateFiles> Open(const TlsConfig& config,
                                                CertificateFiles::Side side) {
    auto files = CertificateFiles::Open(config, side);
    EXPECT_TRUE(files.ok()) << files.status();
    return *std::move(files);
  }

  const std::string directory_ = [] {
    std::string path = testing::TempDir() + "credentials.XXXXXX";
    return std::string(mkdtemp(path.data()));
  }();
  const Authority ca_;
};

// A gRPC server on TLS, and calls to it.
class Server {
 public:
  explicit Server(const CertificateFiles* files) {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", MakeServerCredentials(files), &port_);
    builder.RegisterService(&service_);
    server_ = builder.BuildAndStart();
  }
  ~Server() { server_->Shutdown(std::chrono::system_clock::now()); }

  // A call on a new connection. UNIMPLEMENTED is the service's answer: the handshake was good.
  grpc::Status Call(const CertificateFiles* files, const std::string& host = "127.0.0.1") const {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    const auto channel = grpc::CreateCustomChannel(host + ":" + std::to_string(port_),
                                                   MakeChannelCredentials(files), arguments);
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(20));
    grpc::health::v1::HealthCheckResponse response;
    return grpc::health::v1::Health::NewStub(channel)->Check(&context, {}, &response);
  }
  bool Lets(const CertificateFiles* files) const {
    return Call(files).error_code() == grpc::StatusCode::UNIMPLEMENTED;
  }

 private:
  grpc::health::v1::Health::Service service_;
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

using Side = CertificateFiles::Side;

TEST_F(CredentialsTest, BothSidesVerifyEachOther) {
  const auto server_files = Open(Config("server"), Side::kServer);
  const auto client_files = Open(Config("client"), Side::kClient);
  const Server server(server_files.get());
  EXPECT_TRUE(server.Lets(client_files.get()));
  // The certificate is for 127.0.0.1 only.
  EXPECT_EQ(server.Call(client_files.get(), "localhost").error_code(),
            grpc::StatusCode::UNAVAILABLE);

  TlsConfig nobody = Config("client");
  nobody.cert_file = nobody.key_file = "";
  const auto without_certificate = Open(nobody, Side::kClient);
  EXPECT_FALSE(server.Lets(without_certificate.get()));

  const Authority other = MakeAuthority("other");
  Write("stranger", Issue(other, "client", {"client.example"}));
  const auto stranger = Open(Config("stranger"), Side::kClient);
  EXPECT_FALSE(server.Lets(stranger.get()));
}

TEST_F(CredentialsTest, AClientCanAcceptEveryServer) {
  TlsConfig open = Config("server");
  open.ca_file = "";
  const auto server_files = Open(open, Side::kServer);
  const Server server(server_files.get());
  TlsConfig config;
  config.skip_verification = true;
  const auto careless = Open(config, Side::kClient);
  EXPECT_EQ(server.Call(careless.get(), "localhost").error_code(), grpc::StatusCode::UNIMPLEMENTED);
  config.skip_verification = false;
  const auto careful = Open(config, Side::kClient);
  EXPECT_FALSE(server.Lets(careful.get()));
}

TEST_F(CredentialsTest, RevokedAndUnnamedClientsAreRefused) {
  const auto client_files = Open(Config("client"), Side::kClient);
  TlsConfig config = Config("server");
  config.allowed_hostnames = {"client.example"};
  config.crl_file = Path("ca.crl");
  Write("ca.crl", *ca_.Revoke("", {}));
  const auto server_files = Open(config, Side::kServer);
  const Server server(server_files.get());
  EXPECT_TRUE(server.Lets(client_files.get()));

  Write("other", Issue(ca_, "client", {"other.example"}));
  const auto unnamed = Open(Config("other"), Side::kClient);
  EXPECT_FALSE(server.Lets(unnamed.get()));

  std::ifstream file(Path("client.crt"));
  const std::string pem{std::istreambuf_iterator<char>(file), {}};
  Write("ca.crl", *ca_.Revoke("", {SerialNumber(ParseCertificates(pem)->front().get())}));
  ASSERT_TRUE(*server_files->Refresh());
  EXPECT_FALSE(server.Lets(client_files.get()));
}

TEST_F(CredentialsTest, ANewPairCountsWhenBothFilesAreThere) {
  const auto server_files = Open(Config("server"), Side::kServer);
  const auto old = server_files->current();
  const PemPair next = Issue(ca_, "next", {"127.0.0.1"});

  Write("server.crt", next.certificate);
  const auto half = server_files->Refresh();
  ASSERT_FALSE(half.ok());
  EXPECT_THAT(half.status().message(), HasSubstr("is not the key to the certificate"));
  EXPECT_EQ(server_files->current(), old);

  Write("server.key", next.key);
  ASSERT_TRUE(*server_files->Refresh());
  EXPECT_NE(server_files->current()->identity_pem, old->identity_pem);
  EXPECT_FALSE(*server_files->Refresh());  // nothing new

  std::filesystem::remove(Path("server.key"));
  EXPECT_FALSE(server_files->Refresh().ok());
  Write("server.key", next.key);
  EXPECT_TRUE(server_files->Refresh().ok());
}

TEST_F(CredentialsTest, ARevocationListNeverWaitsForOtherFiles) {
  TlsConfig config = Config("server");
  config.crl_file = Path("ca.crl");
  Write("ca.crl", *ca_.Revoke("", {}));
  const auto server_files = Open(config, Side::kServer);
  const auto old = server_files->current();
  Write("server.crt", Issue(ca_, "next", {"127.0.0.1"}).certificate);  // its key is still to come
  Write("ca.crl", *ca_.Revoke("", {"0A"}));
  EXPECT_FALSE(server_files->Refresh().ok());
  EXPECT_EQ(server_files->current()->revoked.size(), 1u);
  EXPECT_EQ(server_files->current()->identity_pem, old->identity_pem);
}

TEST_F(CredentialsTest, NoHandshakeFailsWhilePairsChange) {
  const auto server_files = Open(Config("server"), Side::kServer);
  const auto client_files = Open(Config("client"), Side::kClient);
  const Server server(server_files.get());
  for (int i = 0; i < 50; ++i) {
    Write("server", Issue(ca_, "server", {"127.0.0.1"}));
    ASSERT_TRUE(*server_files->Refresh());
    const grpc::Status status = server.Call(client_files.get());
    ASSERT_EQ(status.error_code(), grpc::StatusCode::UNIMPLEMENTED)
        << status.error_message() << " after change " << i;
  }
}

TEST_F(CredentialsTest, FilesThatCantBeUsedAreNamed) {
  const auto message = [](const TlsConfig& config) {
    return CertificateFiles::Open(config, Side::kServer).status().message();
  };
  TlsConfig config = Config("server");
  config.key_file = Path("client.key");
  EXPECT_THAT(message(config), HasSubstr("client.key is not the key to"));
  config.key_file = Path("missing");
  EXPECT_THAT(message(config), HasSubstr("can't read " + Path("missing") + ": No such file"));
  config.key_file = Path("server.crt");
  EXPECT_THAT(message(config), HasSubstr("no usable private key"));
  config.key_file = "";
  EXPECT_THAT(message(config), HasSubstr("give both"));
  config = Config("server");
  Write("text", "no certificate");
  config.ca_file = Path("text");
  EXPECT_THAT(message(config), HasSubstr(Path("text") + ": there is no certificate"));
  config = Config("server");
  config.crl_file = Path("text");
  EXPECT_THAT(message(config), HasSubstr(Path("text") + ": it is no revocation list"));
}

TEST_F(CredentialsTest, NamesMatchAsInGo) {
  const PemPair pair = Issue(ca_, "common.example", {"n1.example", "*.local", "10.0.0.1"});
  const auto certificates = ParseCertificates(pair.certificate);
  for (const char* host : {"n1.example", "N1.Example.", "a.local", "a_b.local.", "10.0.0.1"}) {
    EXPECT_TRUE(IsValidFor(certificates->front().get(), host)) << host;
  }
  for (const char* host : {"", ".", ".example", ".local", "local", "a.b.local", "n1.example..",
                           "common.example", "10.0.0.2"}) {
    EXPECT_FALSE(IsValidFor(certificates->front().get(), host)) << host;
  }
}

TEST(CipherSuitesTest, AreGivenByIanasNames) {
  EXPECT_THAT(SetCipherSuites({"NONSENSE"}).status().message(),
              HasSubstr("'NONSENSE' is no cipher suite"));
}

}  // namespace
}  // namespace raftkv::tls
