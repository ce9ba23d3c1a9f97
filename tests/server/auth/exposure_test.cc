#include "server/process/exposure.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

ServerOptions ListeningAt(const std::string& client, const std::string& peer) {
  ServerOptions options;
  options.listen_client_urls = {ParseUrl(client).value()};
  options.listen_peer_urls = {ParseUrl(peer).value()};
  return options;
}

TEST(ExposureTest, NothingIsSaidOfANodeThatOnlyThisMachineReaches) {
  for (const char* host : {"127.0.0.1", "localhost", "127.1.2.3"}) {
    const std::string url = std::string("http://") + host;
    EXPECT_EQ(DescribeExposure(ListeningAt(url + ":2379", url + ":2380"), false), "") << host;
  }
}

TEST(ExposureTest, ANameThatLooksLikeALoopbackAddressIsNone) {
  EXPECT_THAT(
      DescribeExposure(ListeningAt("http://127.example.com:2379", "http://127.0.0.1:2380"), false),
      HasSubstr("every key"));
}

TEST(ExposureTest, AnOpenNodeIsToldWhatStrangersCanDo) {
  const ServerOptions options = ListeningAt("http://10.0.0.1:2379", "http://0.0.0.0:2380");
  EXPECT_THAT(
      DescribeExposure(options, false),
      AllOf(HasSubstr("http://10.0.0.1:2379 can read and change every key"),
            HasSubstr("unencrypted"), HasSubstr("http://0.0.0.0:2380 can act as a member")));
  EXPECT_THAT(DescribeExposure(options, /*needs_login=*/true),
              AllOf(Not(HasSubstr("every key")), HasSubstr("unencrypted")));
}

TEST(ExposureTest, CertificatesCountOnlyWhereTheyAreAskedFor) {
  ServerOptions options = ListeningAt("https://10.0.0.1:2379", "https://10.0.0.1:2380");
  EXPECT_THAT(
      DescribeExposure(options, false),
      AllOf(HasSubstr("every key"), HasSubstr("act as a member"), Not(HasSubstr("unencrypted"))));
  options.client_tls.ca_file = "ca.crt";
  options.peer_tls.ca_file = "ca.crt";
  EXPECT_EQ(DescribeExposure(options, false), "");
  options.listen_http_urls = {ParseUrl("http://10.0.0.1:8080").value()};
  EXPECT_THAT(DescribeExposure(options, false), HasSubstr("http://10.0.0.1:8080 can read"));
}

}  // namespace
}  // namespace raftkv::server
