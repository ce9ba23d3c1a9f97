// Checks how options and variables are read. Nothing here opens a connection.
#include "backup/place/s3_place.h"
#include "backup/place_testing.h"

namespace raftkv::backup::place_test {
namespace {

using PlaceOptionsTest = PlaceFixture;

std::string UrlOfFile(const PlaceOptions& options) {
  const S3Address address = ParseS3Address(options).value();
  return address.UrlOf(address.prefix + "f", {});
}

std::string CredentialsOf(S3CredentialSource* source) {
  const S3Credentials found = source->Current();
  return found.access_key + " " + found.secret_key + " " + found.session_token;
}

TEST_F(PlaceOptionsTest, AddressesAwsByRegion) {
  EXPECT_EQ(UrlOfFile({.place = "s3://b"}), "https://b.s3.us-east-1.amazonaws.com/f");
  setenv("AWS_DEFAULT_REGION", "cn-north-1", 1);
  EXPECT_EQ(UrlOfFile({.place = "S3://b/"}), "https://b.s3.cn-north-1.amazonaws.com.cn/f");
  setenv("AWS_REGION", "eu-west-1", 1);
  EXPECT_EQ(UrlOfFile({.place = "s3://b.c/p"}), "https://s3.eu-west-1.amazonaws.com/b.c/p/f");
  EXPECT_EQ(ParseS3Address({.place = "s3://b", .s3_region = "r"})
                ->UrlOf("", {{"uploads", ""}, {"prefix", "a b+/"}}),
            "https://b.s3.r.amazonaws.com/?prefix=a%20b%2B%2F&uploads=");
}

TEST_F(PlaceOptionsTest, AddressesAnEndpointByPath) {
  setenv("AWS_ENDPOINT_URL", "http://all", 1);
  EXPECT_EQ(UrlOfFile({.place = "s3://b//ä b//"}), "http://all/b/%C3%A4%20b/f");
  setenv("AWS_ENDPOINT_URL_S3", "https://[::1]/", 1);
  EXPECT_EQ(UrlOfFile({.place = "s3://b"}), "https://[::1]/b/f");
  EXPECT_EQ(UrlOfFile({.place = "s3://b", .s3_endpoint = "http://h:9"}), "http://h:9/b/f");
}

TEST_F(PlaceOptionsTest, RefusesBadOnesWithAdviceAndWithoutSecrets) {
  const std::vector<std::pair<PlaceOptions, std::string>> cases = {
      {{.place = ""}, "name a directory"},
      {{.place = "file://"}, "name a directory"},
      {{.place = "gs://b"}, "s3://BUCKET/PREFIX"},
      {{.place = "https://u:hush@h/b"}, "--backup-s3-endpoint"},
      {{.place = "s3:/b"}, "two slashes"},
      {{.place = "s3://"}, "name of a bucket"},
      {{.place = "s3://u:hush@b"}, "name of a bucket"},
      {{.place = "s3://b/../c"}, "PREFIX"},
      {{.place = "s3://b", .s3_endpoint = "h:9"}, "https://HOST"},
      {{.place = "s3://b", .s3_endpoint = "http://u:hush@h"}, "https://HOST"},
      {{.place = "s3://b", .s3_endpoint = "http://h/b"}, "https://HOST"},
      {{.place = "s3://b", .s3_region = "a/b"}, "--backup-s3-region"},
      {{.place = "s3://b"}, "needs credentials"},
      {{.place = "s3://b", .s3_secret_key = "hush"}, "needs credentials"},
      {{.place = "s3://b", .s3_access_key = "a\nb", .s3_secret_key = "hush"}, "line break"},
      {{.place = "s3://b", .s3_access_key = "a", .s3_credentials_file = "f"}, "not both"},
      {{.place = "s3://b", .s3_credentials_file = Save("aws", "hush")}, "[default]"},
      {{.place = "s3://b",
        .s3_access_key = "a",
        .s3_secret_key = "hush",
        .s3_ca_file = dir_ + "/x"},
       "--backup-s3-ca-file"}};
  for (const auto& [options, words] : cases) {
    const Status status = OpenPlace(options).status();
    EXPECT_THAT(status, Fails(Code::kInvalidArgument, words));
    EXPECT_THAT(status.message(), Not(HasSubstr("hush")));
  }
}

TEST_F(PlaceOptionsTest, TakesCredentialsFromFlagsThenAFileThenVariables) {
  const auto found = [](const PlaceOptions& options) {
    return CredentialsOf(S3CredentialSource::Open(options).value().get());
  };
  setenv("AWS_ACCESS_KEY_ID", "ea", 1);
  setenv("AWS_SECRET_ACCESS_KEY", "es\n", 1);
  setenv("AWS_SESSION_TOKEN", "et", 1);
  EXPECT_EQ(found({}), "ea es et");
  const std::string file =
      Save("aws",
           "\xef\xbb\xbf[default]\r\naws_access_key_id = da\r\naws_secret_access_key = ds\r\n"
           "# aws_session_token = no\r\n[p]\r\naws_access_key_id=pa\r\naws_secret_access_key=ps\r\n"
           "aws_session_token=pt==");
  EXPECT_EQ(found({.s3_credentials_file = file}), "da ds ");
  setenv("AWS_SHARED_CREDENTIALS_FILE", file.c_str(), 1);
  setenv("AWS_PROFILE", "p", 1);
  EXPECT_EQ(found({}), "pa ps pt==");
  EXPECT_EQ(found({.s3_access_key = "fa", .s3_secret_key = "fs"}), "fa fs ");
}

TEST_F(PlaceOptionsTest, KeepsTheLastCredentialsWhileTheirFileIsHalfWritten) {
  const std::string start = "[default]\naws_access_key_id=a\n";
  const std::string file = Save("aws", start + "aws_secret_access_key=1");
  const auto source = S3CredentialSource::Open({.s3_credentials_file = file}).value();
  Save("aws", start);
  EXPECT_EQ(CredentialsOf(source.get()), "a 1 ");
  Save("aws", start + "aws_secret_access_key=2");
  EXPECT_EQ(CredentialsOf(source.get()), "a 2 ");
}

TEST(S3Parts, StayWithinTheLimitsOfS3AndSmallBesideTheFile) {
  uint64_t total = 0;
  for (size_t number = 1; number <= kS3PartsMax; ++number) {
    const uint64_t bytes = S3PartBytes(number);
    ASSERT_GE(bytes, 5 << 20);
    ASSERT_LE(bytes, uint64_t{5} << 30);
    ASSERT_LE(bytes, std::max<uint64_t>(8 << 20, total / 500));
    total += bytes;
  }
  EXPECT_GT(total, uint64_t{5} << 40);
}

}  // namespace
}  // namespace raftkv::backup::place_test
