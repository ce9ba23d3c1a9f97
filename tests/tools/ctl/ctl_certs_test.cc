// `raftkvctl certs` as a program, and the files that it makes.
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/source_path.h"
#include "tls/certificate.h"
#include "tls/issue.h"
#include "tools/run_program.h"

namespace raftkv::tools {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::Not;

class CtlCertsTest : public testing::Test {
 protected:
  CtlCertsTest() {
    std::string path = testing::TempDir() + "certs-XXXXXX";
    EXPECT_NE(mkdtemp(path.data()), nullptr);
    scratch_ = path;
    directory_ = scratch_ + "/certs";
  }
  ~CtlCertsTest() override { std::filesystem::remove_all(scratch_); }

  ProgramResult Certs(std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), "certs");
    arguments.insert(arguments.end(), {"--dir", directory_});
    return RunProgram(BuildPath("bin/raftkvctl"), arguments, scratch_);
  }
  void MustRun(const std::vector<std::string>& arguments) const {
    const ProgramResult result = Certs(arguments);
    EXPECT_EQ(result.exit_code, 0) << result.err;
  }

  std::string Read(const std::string& file) const { return ReadFile(directory_ + "/" + file); }
  mode_t ModeOf(const std::string& file) const {
    struct stat info{};
    EXPECT_EQ(stat((directory_ + "/" + file).c_str(), &info), 0) << file;
    return info.st_mode & 07777;
  }
  tls::X509Ptr Certificate(const std::string& name) const {
    return std::move(tls::ParseCertificates(Read(name + ".crt")).value().front());
  }
  std::string Serial(const std::string& name) const {
    return tls::SerialNumber(Certificate(name).get());
  }
  std::vector<std::string> Revoked() const { return tls::RevokedSerials(Read("ca.crl")).value(); }

  std::string scratch_;
  std::string directory_;
};

TEST_F(CtlCertsTest, AKeyThatWasMadeElsewhereIsNotReplaced) {
  MustRun({"create", "--client", "root"});
  std::ofstream(directory_ + "/n1.key") << "somebody's key";
  const ProgramResult result = Certs({"create", "--member", "n1=10.0.0.1"});
  EXPECT_NE(result.exit_code, 0);
  EXPECT_THAT(result.err, HasSubstr("n1.key was not made by raftkvctl"));
  EXPECT_EQ(Read("n1.key"), "somebody's key");
}

TEST_F(CtlCertsTest, OneCommandMakesWhatAClusterNeeds) {
  const ProgramResult result = Certs({"create", "--member", "n1=N1.example.com,10.0.0.1",
                                      "--member", "n2=10.0.0.2", "--client", "root"});
  ASSERT_EQ(result.exit_code, 0) << result.err;
  EXPECT_EQ(ModeOf(""), 0700);
  for (const std::string name : {"ca", "n1", "n2", "client-root"}) {
    EXPECT_EQ(ModeOf(name + ".key"), 0600);
    const auto key = tls::ParseKey(Read(name + ".key"));
    ASSERT_TRUE(key.ok()) << key.status();
    EXPECT_EQ(X509_check_private_key(Certificate(name).get(), key->get()), 1) << name;
  }
  const tls::X509Ptr n1 = Certificate("n1");
  for (const char* host : {"n1.example.com", "10.0.0.1", "localhost", "127.0.0.1", "::1"}) {
    EXPECT_TRUE(tls::IsValidFor(n1.get(), host)) << host;
  }
  EXPECT_FALSE(tls::IsValidFor(n1.get(), "10.0.0.2"));
  EXPECT_EQ(tls::CommonName(Certificate("client-root").get()), "root");
  EXPECT_THAT(result.out, HasSubstr("--cert-file=" + directory_ + "/n1.crt"));
  EXPECT_THAT(result.out, HasSubstr("--endpoints https://n1.example.com:2379"));
  EXPECT_THAT(result.out, Not(HasSubstr("PRIVATE")));
}

TEST_F(CtlCertsTest, RunAgainItAddsWhatIsMissingAndKeepsTheRest) {
  MustRun({"create", "--member", "n1=10.0.0.1", "--client", "root"});
  const std::string ca = Read("ca.key");
  const std::string n1 = Read("n1.crt");
  const std::string root = Read("client-root.key");
  MustRun({"create", "--member", "n1=10.0.0.1", "--member", "n2=10.0.0.2", "--client", "root",
           "--client", "app"});
  EXPECT_EQ(Read("ca.key"), ca);
  EXPECT_EQ(Read("n1.crt"), n1);
  EXPECT_EQ(Read("client-root.key"), root);
  EXPECT_EQ(X509_verify(Certificate("n2").get(), X509_get0_pubkey(Certificate("ca").get())), 1);
  EXPECT_TRUE(std::filesystem::exists(directory_ + "/client-app.crt"));
}

TEST_F(CtlCertsTest, AMemberThatMovedGetsACertificateForItsNewHost) {
  MustRun({"create", "--member", "n1=10.0.0.1"});
  const std::string key = Read("n1.key");
  MustRun({"create", "--member", "n1=10.0.0.9"});
  EXPECT_EQ(Read("n1.key"), key);
  EXPECT_TRUE(tls::IsValidFor(Certificate("n1").get(), "10.0.0.9"));
  EXPECT_FALSE(tls::IsValidFor(Certificate("n1").get(), "10.0.0.1"));
}

TEST_F(CtlCertsTest, AnAuthoritysKeyIsNeverReplaced) {
  MustRun({"create", "--client", "root"});
  const std::string key = Read("ca.key");
  std::filesystem::remove(directory_ + "/ca.crt");
  const ProgramResult result = Certs({"create", "--client", "app"});
  EXPECT_EQ(result.exit_code, 1);
  EXPECT_THAT(result.err, HasSubstr("without its certificate"));
  EXPECT_EQ(Read("ca.key"), key);
}

TEST_F(CtlCertsTest, RenewsWhatExpiresSoon) {
  MustRun({"create", "--client", "root", "--days", "10"});
  MustRun({"create", "--client", "app", "--days", "300"});
  const std::string root = Serial("client-root");
  const std::string app = Serial("client-app");
  const std::string key = Read("client-root.key");
  MustRun({"renew"});
  EXPECT_NE(Serial("client-root"), root);
  EXPECT_EQ(Serial("client-app"), app);
  EXPECT_EQ(Read("client-root.key"), key);
  EXPECT_GT(tls::Expiry(Certificate("client-root").get()),
            std::chrono::system_clock::now() + std::chrono::days(364));
  MustRun({"renew", "app"});
  EXPECT_NE(Serial("client-app"), app);
}

TEST_F(CtlCertsTest, RenewsAnAuthorityThatWouldEndFirst) {
  MustRun({"create", "--client", "root"});
  const std::string ca = Serial("ca");
  MustRun({"renew", "root"});
  EXPECT_EQ(Serial("ca"), ca);
  MustRun({"renew", "root", "--days", "5000"});
  EXPECT_NE(Serial("ca"), ca);
  EXPECT_GT(tls::Expiry(Certificate("client-root").get()),
            std::chrono::system_clock::now() + std::chrono::days(4999));
}

TEST_F(CtlCertsTest, RevokesEveryCertificateOfANameAndNoOther) {
  MustRun({"create", "--member", "n1=10.0.0.1", "--client", "root"});
  EXPECT_TRUE(Revoked().empty());
  const std::string first = Serial("client-root");
  MustRun({"renew", "root"});
  const std::string second = Serial("client-root");
  MustRun({"revoke", "root"});
  EXPECT_THAT(Revoked(), testing::UnorderedElementsAre(first, second));
  EXPECT_THAT(Certs({"show"}).out, HasSubstr("client-root.crt  revoked"));
  EXPECT_EQ(Certs({"renew", "root"}).exit_code, 1);
  // The next one has a new key: the old one may be in others' hands.
  const std::string key = Read("client-root.key");
  MustRun({"create", "--client", "root"});
  EXPECT_NE(Read("client-root.key"), key);
  EXPECT_THAT(Revoked(), Not(Contains(Serial("client-root"))));
  const ProgramResult unknown = Certs({"revoke", "nobody"});
  EXPECT_EQ(unknown.exit_code, 1);
  EXPECT_THAT(unknown.err, HasSubstr("no certificate of 'nobody'"));
}

TEST_F(CtlCertsTest, WrongNamesAreRefusedBeforeAnyFileIsMade) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{"--member", "n1=http://10.0.0.1:2380"},
                                             {"--member", "n1="},
                                             {"--member", "ca=10.0.0.1"},
                                             {"--member", "root=10.0.0.1"},
                                             {"--member", "../n1=10.0.0.1"},
                                             {"--client", "a/b"},
                                             {"--client", ".."},
                                             {"--client", "n1", "--member", "n1=10.0.0.1"},
                                             {"--client", "a", "--days", "0"}}) {
    std::vector<std::string> command = {"create"};
    command.insert(command.end(), arguments.begin(), arguments.end());
    const ProgramResult result = Certs(command);
    EXPECT_EQ(result.exit_code, 2) << testing::PrintToString(arguments) << result.err;
    EXPECT_FALSE(std::filesystem::exists(directory_)) << testing::PrintToString(arguments);
  }
}

}  // namespace
}  // namespace raftkv::tools
