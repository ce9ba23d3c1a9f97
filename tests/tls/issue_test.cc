#include "tls/issue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <ctime>
#include <set>

namespace raftkv::tls {
namespace {

using std::chrono::days;
using std::chrono::hours;
using std::chrono::system_clock;
using testing::ElementsAre;
using testing::HasSubstr;

X509Ptr Parse(const std::string& pem) { return std::move(ParseCertificates(pem).value().front()); }

Authority NewAuthority(const std::string& name = "test CA") {
  return Authority::Load(Authority::Make(name, days(100)).value()).value();
}

// What OpenSSL says when the other side of a connection is to be judged: X509_V_OK or why not.
int Judge(const X509* authority, X509* certificate, int purpose,
          std::time_t now = std::time(nullptr), const std::string& list = "") {
  const std::unique_ptr<X509_STORE, Freer<X509_STORE, X509_STORE_free>> store(X509_STORE_new());
  X509_STORE_add_cert(store.get(), const_cast<X509*>(authority));
  if (!list.empty()) {
    BIO* const in = BIO_new_mem_buf(list.data(), static_cast<int>(list.size()));
    X509_CRL* const parsed = PEM_read_bio_X509_CRL(in, nullptr, nullptr, nullptr);
    BIO_free(in);
    X509_STORE_add_crl(store.get(), parsed);
    X509_CRL_free(parsed);
    X509_STORE_set_flags(store.get(), X509_V_FLAG_CRL_CHECK);
  }
  const std::unique_ptr<X509_STORE_CTX, Freer<X509_STORE_CTX, X509_STORE_CTX_free>> context(
      X509_STORE_CTX_new());
  X509_STORE_CTX_init(context.get(), store.get(), certificate, nullptr);
  X509_STORE_CTX_set_purpose(context.get(), purpose);
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_X509_STRICT);
  X509_STORE_CTX_set_time(context.get(), 0, now);
  X509_verify_cert(context.get());
  return X509_STORE_CTX_get_error(context.get());
}

TEST(Issue, AMembersCertificateServesAndConnects) {
  const Authority authority = NewAuthority();
  const PemPair pair = authority
                           .Issue({.common_name = "n1",
                                   .hosts = {"n1.example.com", "10.0.0.1", "::1"},
                                   .role = Role::kMember})
                           .value();
  const X509Ptr certificate = Parse(pair.certificate);
  EXPECT_EQ(Judge(authority.certificate(), certificate.get(), X509_PURPOSE_SSL_SERVER), X509_V_OK);
  EXPECT_EQ(Judge(authority.certificate(), certificate.get(), X509_PURPOSE_SSL_CLIENT), X509_V_OK);
  EXPECT_EQ(CommonName(certificate.get()), "n1");
  EXPECT_THAT(Hosts(certificate.get()), ElementsAre("n1.example.com", "10.0.0.1", "::1"));
  EXPECT_TRUE(IsValidFor(certificate.get(), "n1.example.com"));
  EXPECT_TRUE(IsValidFor(certificate.get(), "10.0.0.1"));
  EXPECT_TRUE(IsValidFor(certificate.get(), "::1"));
  EXPECT_FALSE(IsValidFor(certificate.get(), "n1"));
  EXPECT_FALSE(IsValidFor(certificate.get(), "10.0.0.2"));
}

TEST(Issue, AClientsCertificateOnlyConnects) {
  const Authority authority = NewAuthority();
  const X509Ptr certificate = Parse(authority.Issue({.common_name = "root"}).value().certificate);
  EXPECT_EQ(Judge(authority.certificate(), certificate.get(), X509_PURPOSE_SSL_CLIENT), X509_V_OK);
  EXPECT_EQ(Judge(authority.certificate(), certificate.get(), X509_PURPOSE_SSL_SERVER),
            X509_V_ERR_INVALID_PURPOSE);
}

TEST(Issue, ACertificateIsWorthNothingToOthersAuthorities) {
  const Authority authority = NewAuthority();
  const Authority other = NewAuthority();  // of the same name
  const X509Ptr certificate = Parse(authority.Issue({.common_name = "root"}).value().certificate);
  EXPECT_NE(Judge(other.certificate(), certificate.get(), X509_PURPOSE_SSL_CLIENT), X509_V_OK);
}

TEST(Issue, ACertificateIsValidForClocksBehindAndEndsInTime) {
  const Authority authority = NewAuthority();
  const X509Ptr certificate =
      Parse(authority.Issue({.common_name = "root", .valid_for = days(2)}).value().certificate);
  const auto judge = [&](std::chrono::seconds from_now) {
    return Judge(authority.certificate(), certificate.get(), X509_PURPOSE_SSL_CLIENT,
                 std::time(nullptr) + from_now.count());
  };
  EXPECT_EQ(judge(std::chrono::minutes(-9)), X509_V_OK);
  EXPECT_EQ(judge(hours(47)), X509_V_OK);
  EXPECT_EQ(judge(hours(49)), X509_V_ERR_CERT_HAS_EXPIRED);
}

TEST(Issue, ACertificateThatNeverEndsHasNotExpired) {
  const X509Ptr certificate = Parse(Authority::Make("test CA", days(1)).value().certificate);
  ASSERT_EQ(ASN1_TIME_set_string(X509_getm_notAfter(certificate.get()), "99991231235959Z"), 1);
  EXPECT_GT(Expiry(certificate.get()), system_clock::now() + days(100 * 365));
}

TEST(Issue, NoCertificateOutlivesItsAuthority) {
  const Authority authority = NewAuthority();
  const X509Ptr certificate =
      Parse(authority.Issue({.common_name = "root", .valid_for = days(5000)}).value().certificate);
  EXPECT_EQ(Expiry(certificate.get()), Expiry(authority.certificate()));
}

TEST(Issue, AnAuthorityThatIsRenewedStillHasWhatItSigned) {
  const PemPair old = Authority::Make("test CA", days(10)).value();
  const Authority authority = Authority::Load(old).value();
  const X509Ptr before = Parse(authority.Issue({.common_name = "root"}).value().certificate);
  const PemPair renewed{authority.Renew(days(3000)).value(), old.key};
  const Authority again = Authority::Load(renewed).value();
  EXPECT_EQ(Judge(again.certificate(), before.get(), X509_PURPOSE_SSL_CLIENT), X509_V_OK);
  const X509Ptr after =
      Parse(again.Issue({.common_name = "root", .valid_for = days(400)}).value().certificate);
  EXPECT_EQ(Judge(again.certificate(), after.get(), X509_PURPOSE_SSL_CLIENT), X509_V_OK);
  // Who has only the old certificate of the authority, accepts the new ones until that one ends.
  EXPECT_EQ(Judge(authority.certificate(), after.get(), X509_PURPOSE_SSL_CLIENT), X509_V_OK);
  EXPECT_GT(Expiry(after.get()), Expiry(authority.certificate()));
}

TEST(Issue, AnotherCertificateForTheSameKey) {
  const Authority authority = NewAuthority();
  const PemPair pair = authority.Issue({.common_name = "root"}).value();
  const X509Ptr first = Parse(pair.certificate);
  const X509Ptr second = Parse(authority.IssueFor(pair.key, {.common_name = "root"}).value());
  EXPECT_EQ(EVP_PKEY_eq(X509_get0_pubkey(first.get()), X509_get0_pubkey(second.get())), 1);
  EXPECT_NE(SerialNumber(first.get()), SerialNumber(second.get()));
}

TEST(Issue, RefusesWhatIsNoName) {
  const Authority authority = NewAuthority();
  const auto message = [&](const CertificateRequest& request) {
    return authority.Issue(request).status().message();
  };
  EXPECT_THAT(message({.common_name = ""}), HasSubstr("1 to 64 bytes"));
  EXPECT_THAT(message({.common_name = std::string(65, 'a')}), HasSubstr("1 to 64 bytes"));
  EXPECT_THAT(message({.common_name = "a", .valid_for = days(0)}), HasSubstr("days"));
  EXPECT_THAT(message({.common_name = "a", .hosts = {"a,DNS:b"}}), HasSubstr("'a,DNS:b'"));
  for (const char* host : {"", ".", "a..b", "-a", "10.0.0", "10.0.0.256", "a:2379", "http://a",
                           "a.", "*", "a.*.b", "ex\xc3\xa4mple.com"}) {
    EXPECT_FALSE(ParseHost(host)) << host;
  }
  for (const char* host :
       {"localhost", "n1", "*.example.com", "1st.example.com", "::", "fe80::1"}) {
    EXPECT_EQ(ParseHost(host), host);
  }
}

TEST(Issue, HostsHaveOneForm) {
  EXPECT_EQ(ParseHost("N1.Example.com"), "n1.example.com");
  EXPECT_EQ(ParseHost("FE80:0::0001"), "fe80::1");
}

TEST(Issue, RefusesAKeyThatIsNotTheAuthoritys) {
  const PemPair a = Authority::Make("a", days(1)).value();
  const PemPair b = Authority::Make("b", days(1)).value();
  EXPECT_THAT(Authority::Load({a.certificate, b.key}).status().message(),
              HasSubstr("belongs to another certificate"));
  const PemPair leaf = Authority::Load(a).value().Issue({.common_name = "root"}).value();
  EXPECT_THAT(Authority::Load(leaf).status().message(), HasSubstr("not that of an authority"));
}

TEST(Issue, RevokedCertificatesAreOnTheListForGood) {
  const Authority authority = NewAuthority();
  std::vector<X509Ptr> certificates;
  std::set<std::string> serials;
  for (int i = 0; i < 20; ++i) {
    certificates.push_back(Parse(authority.Issue({.common_name = "c"}).value().certificate));
    serials.insert(SerialNumber(certificates.back().get()));
  }
  ASSERT_EQ(serials.size(), certificates.size());
  const auto judge = [&](size_t i, const std::string& list) {
    return Judge(authority.certificate(), certificates[i].get(), X509_PURPOSE_SSL_CLIENT,
                 std::time(nullptr), list);
  };
  std::string list = authority.Revoke("", {}).value();
  EXPECT_EQ(judge(0, list), X509_V_OK);
  for (size_t i = 0; i + 1 < certificates.size(); ++i) {
    list = authority.Revoke(list, {SerialNumber(certificates[i].get())}).value();
  }
  // Once more is no more.
  list = authority.Revoke(list, {SerialNumber(certificates[0].get())}).value();
  for (size_t i = 0; i + 1 < certificates.size(); ++i) {
    EXPECT_EQ(judge(i, list), X509_V_ERR_CERT_REVOKED) << i;
  }
  EXPECT_EQ(judge(certificates.size() - 1, list), X509_V_OK);
  const std::vector<std::string> listed = RevokedSerials(list).value();
  serials.erase(SerialNumber(certificates.back().get()));
  EXPECT_THAT(listed, testing::UnorderedElementsAreArray(serials));
}

TEST(Issue, RefusesTheListOfAnotherAuthority) {
  const std::string list = NewAuthority().Revoke("", {}).value();
  EXPECT_THAT(NewAuthority().Revoke(list, {}).status().message(),
              HasSubstr("signed by another authority"));
  EXPECT_FALSE(NewAuthority().Revoke("junk", {}).ok());
  EXPECT_FALSE(NewAuthority().Revoke("", {"12xy"}).ok());
}

}  // namespace
}  // namespace raftkv::tls
