// Drives a web identity with a clock and answers of its own. Nothing here opens a connection.
#include "backup/place/s3_credentials.h"
#include "backup/place_testing.h"
#include "common/text.h"

namespace raftkv::backup::place_test {
namespace {

class WebIdentityTest : public PlaceFixture {
 protected:
  Status Open() {
    RAFTKV_ASSIGN_OR_RETURN(source_, S3CredentialSource::Open(options_, *ParseS3Address(options_)));
    return Status::Ok();
  }

  // Each session lasts an hour, and its access key is the minute in which it began.
  std::string KeyAt(int minute) {
    const std::chrono::system_clock::time_point now{std::chrono::minutes(30'000'000 + minute)};
    const auto send = [&](const HttpCall& call) -> HttpAnswer {
      sent_.push_back(call.url + " " + std::string(call.body));
      if (!error_.empty()) {
        return {.status = 400,
                .body = "<ErrorResponse><Error><Code>" + error_ +
                        "</Code><Message>bad hush</Message></Error></ErrorResponse>"};
      }
      return {.status = 200,
              .body = "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>" +
                      std::to_string(minute) +
                      "</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>" +
                      UtcText(now + std::chrono::hours(1)) +
                      "</Expiration></Credentials></AssumeRoleWithWebIdentityResult></R>"};
    };
    const StatusOr<S3Credentials> credentials = source_->Current({now, send});
    return credentials.ok() ? credentials->access_key : credentials.status().ToString();
  }

  PlaceOptions options_{.place = "s3://b",
                        .s3_endpoint = "http://127.0.0.1:1",
                        .s3_web_identity_token_file = Save("token", "hush\n"),
                        .s3_role_arn = "a:role/r",
                        .s3_sts_endpoint = "http://127.0.0.1:2"};
  std::unique_ptr<S3CredentialSource> source_;
  std::vector<std::string> sent_;
  std::string error_;
};

TEST_F(WebIdentityTest, RenewsAtHalfTimeWithTheNewToken) {
  ASSERT_EQ(Open(), Status::Ok());
  EXPECT_EQ(KeyAt(0), "0");
  Save("token", "next");
  EXPECT_EQ(KeyAt(29), "0");
  EXPECT_EQ(KeyAt(30), "30");
  const std::string start =
      "http://127.0.0.1:2/ Action=AssumeRoleWithWebIdentity&Version=2011-06-15"
      "&RoleSessionName=raftkv&RoleArn=a%3Arole%2Fr&WebIdentityToken=";
  EXPECT_THAT(sent_, ElementsAre(start + "hush", start + "next"));
}

TEST_F(WebIdentityTest, OutlastsAFailureOfStsForAsLongAsTheSession) {
  ASSERT_EQ(Open(), Status::Ok());
  EXPECT_EQ(KeyAt(0), "0");
  error_ = "IDPCommunicationError";
  for (int minute = 1; minute < 60; ++minute) EXPECT_EQ(KeyAt(minute), "0");
  EXPECT_EQ(sent_.size(), 6);
  EXPECT_THAT(KeyAt(60), HasSubstr("unavailable: STS at"));
  error_.clear();
  EXPECT_EQ(KeyAt(60), "60");
}

TEST_F(WebIdentityTest, SaysWhatToDoWithoutShowingTheToken) {
  ASSERT_EQ(Open(), Status::Ok());
  for (const auto& [code, advice] : {std::pair("ExpiredTokenException", "renew that file"),
                                     {"InvalidIdentityToken", "audience"},
                                     {"AccessDenied", "trust policy"},
                                     {"Other", "--backup-s3-sts-endpoint"}}) {
    error_ = code;
    EXPECT_THAT(KeyAt(0),
                ::testing::AllOf(HasSubstr(advice), HasSubstr(code), Not(HasSubstr("hush"))));
  }
}

TEST_F(WebIdentityTest, RefusesIncompleteOptions) {
  Save("token", "\n");
  EXPECT_THAT(Open(), Fails(Code::kInvalidArgument, "is empty"));
  options_.s3_sts_endpoint.clear();
  EXPECT_THAT(Open(), Fails(Code::kInvalidArgument, "needs --backup-s3-sts-endpoint"));
  options_.s3_web_identity_token_file.clear();
  EXPECT_THAT(Open(), Fails(Code::kInvalidArgument, "needs --backup-s3-web-identity-token-file"));
  options_.s3_access_key = "a";
  EXPECT_THAT(Open(), Fails(Code::kInvalidArgument, "not both"));
}

TEST_F(WebIdentityTest, OutranksKeysInTheEnvironmentOnlyAsAFlag) {
  setenv("AWS_ACCESS_KEY_ID", "fixed", 1);
  setenv("AWS_SECRET_ACCESS_KEY", "s", 1);
  setenv("AWS_WEB_IDENTITY_TOKEN_FILE", options_.s3_web_identity_token_file.c_str(), 1);
  ASSERT_EQ(Open(), Status::Ok());
  EXPECT_EQ(KeyAt(0), "0");
  options_.s3_web_identity_token_file = options_.s3_role_arn = "";
  ASSERT_EQ(Open(), Status::Ok());
  EXPECT_EQ(KeyAt(0), "fixed");
}

}  // namespace
}  // namespace raftkv::backup::place_test
