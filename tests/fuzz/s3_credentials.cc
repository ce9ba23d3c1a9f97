// What credentials for S3 come from: STS's responses, and a credentials file
// (src/backup/place/s3_credentials.h). The input is tried as both.
#include "backup/place/s3_credentials.h"

#include <chrono>
#include <string>

#include "backup/place/web_identity.h"
#include "fuzz/fuzz.h"
#include "fuzz/http_script.h"

namespace raftkv::fuzz {
namespace {

void CheckStsResponses(std::string_view script) {
  static const MemoryFile token(kScriptSecret);
  const auto source =
      backup::OpenWebIdentity(token.path(),
                              {.s3_role_arn = "role", .s3_sts_endpoint = "http://sts.invalid"}, {})
          .value();
  bool has_good_response = false;
  backup::CredentialContext context{
      .now = std::chrono::system_clock::from_time_t(1'800'000'000),
      .send =
          [&](const backup::HttpCall&) {
            backup::HttpAnswer response = TakeHttpResponse(&script);
            has_good_response |= response.has_good_status() &&
                                 response.failure == backup::HttpAnswer::Failure::kNone;
            return response;
          },
      .should_stop = [] { return false; }};
  for (int round = 0; round < 6; ++round, context.now += std::chrono::minutes(40)) {
    const StatusOr<backup::S3Credentials> keys = source->Current(context);
    RequireFitForLog(keys.status());
    if (!keys.ok()) continue;
    Require(has_good_response, "credentials come from a failure, or are kept after a refusal");
    Require(!keys->access_key.empty() && !keys->secret_key.empty(), "a key is empty");
    Require(backup::FitsInHeader(keys->access_key + keys->session_token),
            "STS can add a header to our requests");
    if (round % 2 == 1) {
      source->OnRefused(*keys);
      has_good_response = false;
    }
  }
}

void CheckCredentialsFile(std::string_view text) {
  const MemoryFile file(text);
  const auto source = backup::S3CredentialSource::Open({.s3_credentials_file = file.path()}, {});
  RequireFitForLog(source.status());
  if (!source.ok()) return;
  // The keys come cleaned at first, and as they were written after a refusal.
  for (int round = 0; round < 2; ++round) {
    const backup::S3Credentials keys = (*source)->Current({}).value();
    Require((keys.access_key + keys.session_token).find_first_of("\r\n") == std::string::npos,
            "a credentials file can add a header to our requests");
    (*source)->OnRefused(keys);
  }
}

}  // namespace

FUZZ_TARGET(s3_credentials) {
  CheckStsResponses(input);
  CheckCredentialsFile(input);
}

}  // namespace raftkv::fuzz
