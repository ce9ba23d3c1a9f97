#include "backup/place/s3_errors.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <initializer_list>
#include <pugixml.hpp>

#include "common/stop.h"

namespace raftkv::backup {
namespace {

// Makes a server's words fit for a message. Some servers repeat what they were sent.
std::string Quotable(std::string text, const S3Credentials& credentials) {
  absl::StrReplaceAll({{credentials.secret_key, "..."},
                       {credentials.session_token, "..."},
                       {credentials.access_key, "..."}},
                      &text);
  text.resize(std::min<size_t>(text.size(), 300));
  std::ranges::replace_if(text, [](char c) { return !absl::ascii_isprint(c); }, ' ');
  return text;
}

S3Verdict JudgeRefusal(const HttpAnswer& answer, const pugi::xml_node& error,
                       const S3Address& address, const S3Credentials& credentials,
                       const std::string& origin) {
  const std::string code = error.child_value("Code");
  const std::string message = error.child_value("Message");
  const auto is = [&](std::initializer_list<const char*> codes) {
    return std::ranges::find(codes, code) != codes.end();
  };
  const auto verdict = [&](Code kind, const std::string& advice, bool may_pass = false) {
    const std::string words = (code.empty() ? "" : " " + code) + (message.empty() ? "" : ": ");
    return S3Verdict{{kind, advice + " (HTTP " + std::to_string(answer.status) +
                                Quotable(words + message, credentials) + ")"},
                     may_pass};
  };
  if (is({"NoSuchKey"})) return {{Code::kNotFound, "it does not exist"}};
  if (is({"NoSuchUpload"})) {
    return verdict(Code::kOutOfRange, "the store no longer knows the upload; write the file again");
  }
  if (is({"NoSuchBucket"})) {
    return verdict(Code::kUnavailable, "the bucket " + address.bucket + " does not exist at " +
                                           address.server + "; create it, or correct its name");
  }
  std::string region = error.child_value("Region");
  if (region.empty()) region = answer.Header("x-amz-bucket-region");
  if (!region.empty() && region != address.region && answer.status < 500) {
    region = Quotable(region, credentials);
    return verdict(Code::kInvalidArgument, "the bucket is in the region " + region + ", not in " +
                                               address.region + "; give --backup-s3-region " +
                                               region);
  }
  if (is({"AuthorizationHeaderMalformed", "IllegalLocationConstraintException", "InvalidRegion"}) ||
      answer.status / 100 == 3) {
    return verdict(Code::kInvalidArgument,
                   "the bucket is not served at " + address.server + " in the region " +
                       address.region + "; check --backup-s3-region and --backup-s3-endpoint");
  }
  if (is({"RequestTimeTooSkewed", "RequestExpired"})) {
    return verdict(Code::kUnauthenticated,
                   "this machine's clock is too far from the store's; set it right, as with NTP");
  }
  if (is({"InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken",
          "TokenRefreshRequired"}) ||
      answer.status == 401) {
    return verdict(Code::kUnauthenticated,
                   "the store refuses the credentials from " + origin + "; correct or renew them");
  }
  if (answer.status == 403) {
    return verdict(
        Code::kPermissionDenied,
        "the credentials from " + origin +
            " may not do this; check the bucket's name, and allow them s3:ListBucket, "
            "s3:GetObject, s3:PutObject, "
            "s3:DeleteObject, s3:ListBucketMultipartUploads and s3:AbortMultipartUpload");
  }
  if (answer.status == 412) {
    return verdict(Code::kUnavailable, "it was replaced while it was read; try again");
  }
  if (answer.status == 507 || is({"QuotaExceeded"})) {
    return verdict(Code::kResourceExhausted, "the store is full; make room there");
  }
  if ((answer.status >= 500 && answer.status != 501) || answer.status == 408 ||
      answer.status == 429 ||
      is({"InternalError", "SlowDown", "ServiceUnavailable", "RequestTimeout", "OperationAborted",
          "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch"})) {
    return verdict(Code::kUnavailable,
                   "the store at " + address.server + " fails or is busy; check its health", true);
  }
  if (!code.empty()) return verdict(Code::kIoError, "the store refuses the request");
  // With a good status, the body may have been cut on its way.
  return verdict(Code::kUnavailable,
                 address.server + " does not answer as S3 does; check --backup-s3-endpoint",
                 answer.has_good_status());
}

}  // namespace

S3Verdict JudgeS3Answer(const HttpAnswer& answer, const std::string& root, const S3Address& address,
                        const S3Credentials& credentials, const std::string& origin) {
  if (answer.failure == HttpAnswer::Failure::kStopped) return {ErrStopRequested()};
  const std::string failure = Quotable(answer.failure_text, credentials);
  if (answer.failure == HttpAnswer::Failure::kCertificate) {
    return {{Code::kUnavailable, "the certificate of " + address.server + " is not trusted (" +
                                     failure + "); give its authority with --backup-s3-ca-file"}};
  }
  pugi::xml_document xml;
  const bool is_xml = xml.load_buffer(answer.body.data(), answer.body.size());
  const pugi::xml_node error = is_xml ? xml.child("Error") : pugi::xml_node();
  // A server that refuses an upload may also close the connection; its reason says more.
  if (answer.failure == HttpAnswer::Failure::kNetwork && !error) {
    return {{Code::kUnavailable, "the connection to " + address.server + " failed (" + failure +
                                     "); check the network and --backup-s3-endpoint"},
            true};
  }
  // S3 sends the status 200 before it completes an upload, so an error may follow that.
  if (answer.has_good_status() && !error && (root.empty() || (is_xml && xml.child(root.c_str())))) {
    return {};
  }
  return JudgeRefusal(answer, error, address, credentials, origin);
}

}  // namespace raftkv::backup
