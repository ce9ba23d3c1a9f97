// Checks how options and variables are read. Nothing here opens a connection.
#include "backup/place/s3_location.h"
#include "backup/place/s3_upload.h"
#include "backup/place_testing.h"

namespace raftkv::backup::place_test {
namespace {

using PlaceOptionsTest = PlaceFixture;

std::string UrlOfFile(const PlaceOptions& options) {
  const S3Address address = ParseS3Address(options).value();
  return address.UrlOf(address.prefix + "f", {});
}

std::string CredentialsOf(S3CredentialSource* source) {
  const S3Credentials found = *source->Current({});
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
      {{.place = "s3://b", .s3_address_style = "host"}, "path, virtual or auto"},
      {{.place = "s3://b", .s3_endpoint = "http://127.0.0.1:9", .s3_address_style = "virtual"},
       "IP address"},
      {{.place = "s3://b", .s3_endpoint = "http://[::1]", .s3_address_style = "virtual"},
       "IP address"},
      {{.place = "s3://b", .s3_access_key = "a", .s3_secret_key = "hush", .s3_sse = "on"},
       "AES256"},
      {{.place = "s3://b",
        .s3_access_key = "a",
        .s3_secret_key = "hush",
        .s3_sse = "AES256",
        .s3_kms_key_id = "k"},
       "aws:kms"},
      {{.place = dir_, .old_key_files = "none," + dir_ + "/x"}, "No such file"},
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
    return CredentialsOf(S3CredentialSource::Open(options, {}).value().get());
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
  const auto source = S3CredentialSource::Open({.s3_credentials_file = file}, {}).value();
  Save("aws", start);
  EXPECT_EQ(CredentialsOf(source.get()), "a 1 ");
  Save("aws", start + "aws_secret_access_key=2");
  EXPECT_EQ(CredentialsOf(source.get()), "a 2 ");
}

TEST_F(PlaceOptionsTest, CleansPastedCredentials) {
  for (const std::string pasted :
       {"\"k/+#\"", "'k/+#' # old", "k/+#\t; old", "\u201ck/+#\u201d", "\u00a0k/\u200b+#\u200e",
        "\"k/+#\",", "k/+#\xa0", "\" k/+# \"#'x'"}) {
    const std::string file =
        Save("aws", "\u200b[default] # mine\naws_access_key_id\u00a0= " + pasted +
                        "\naws_secret_access_key=" + pasted);
    for (const PlaceOptions& options :
         {PlaceOptions{.s3_credentials_file = file},
          PlaceOptions{.s3_access_key = pasted, .s3_secret_key = pasted}}) {
      EXPECT_EQ(CredentialsOf(S3CredentialSource::Open(options, {}).value().get()), "k/+# k/+# ")
          << pasted;
    }
  }
}

TEST_F(PlaceOptionsTest, TakesEitherStyleOfAddress) {
  EXPECT_EQ(UrlOfFile({.place = "s3://b", .s3_address_style = "path"}),
            "https://s3.us-east-1.amazonaws.com/b/f");
  EXPECT_EQ(
      UrlOfFile({.place = "s3://b", .s3_endpoint = "http://1h:9", .s3_address_style = "Virtual"}),
      "http://b.1h:9/f");
}

TEST_F(PlaceOptionsTest, TakesFromTheClusterWhatTheUserHasLeftOpen) {
  const auto url = [](const std::optional<S3Location>& told, PlaceOptions options) {
    const Status status = AdoptS3Location(told, &options);
    return status.ok() ? UrlOfFile(options) : status.message();
  };
  const S3Location cluster{"b", "http://h", "r", "virtual"};
  setenv("AWS_SECRET_ACCESS_KEY", "s", 1);
  setenv("AWS_ACCESS_KEY_ID", "local", 1);
  EXPECT_EQ(url(cluster, {.place = "s3://other"}), "http://other.h/f");
  EXPECT_THAT(url({}, {.place = "s3://b"}), HasSubstr("give --backup-s3-endpoint"));
  setenv("AWS_ACCESS_KEY_ID", "AKIA1", 1);
  EXPECT_EQ(url(cluster, {.place = "s3://b"}), "http://b.h/f");
  EXPECT_EQ(url(cluster, {.place = "s3://other"}), UrlOfFile({.place = "s3://other"}));
  EXPECT_EQ(url({}, {.place = "s3://b"}), UrlOfFile({.place = "s3://b"}));
  setenv("AWS_ENDPOINT_URL", "http://tunnel", 1);
  EXPECT_EQ(url(cluster, {.place = "s3://b"}), "http://tunnel/b/f");
}

TEST(S3Parts, AreEqualFarBeyondTheExpectedSizeAndWithinTheLimitsOfS3) {
  constexpr uint64_t kGiB = 1 << 30;
  for (const uint64_t expected : {uint64_t{0}, 10 * kGiB, 18 * kGiB, 200 * kGiB, kGiB << 30}) {
    const uint64_t first = S3PartBytes(1, expected);
    EXPECT_GE(first, 5 << 20);
    EXPECT_LE(first, 128 << 20);
    uint64_t total = 0;
    for (size_t number = 1; number <= kS3PartsMax; ++number) {
      const uint64_t bytes = S3PartBytes(number, expected);
      ASSERT_TRUE(bytes == first || total > std::clamp(4 * expected, 70 * kGiB, 1024 * kGiB));
      ASSERT_LE(bytes, 5 * kGiB);
      total += bytes;
    }
    EXPECT_GT(total, 1024 * kGiB);
  }
}

}  // namespace
}  // namespace raftkv::backup::place_test
