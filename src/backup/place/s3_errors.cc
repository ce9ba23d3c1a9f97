#include "backup/place/s3_errors.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <initializer_list>
#include <pugixml.hpp>
#include <string_view>
#include <utility>

#include "common/errors/reason.h"
#include "common/stop.h"

namespace raftkv::backup {
namespace {

// Makes a server's words fit for a message.
std::string Quotable(std::string text, const S3Credentials& credentials) {
  absl::StrReplaceAll({{credentials.secret_key, "..."},
                       {credentials.session_token, "..."},
                       {credentials.access_key, "..."}},
                      &text);
  text.resize(std::min<size_t>(text.size(), 300));
  std::ranges::replace_if(text, [](char c) { return !absl::ascii_isprint(c); }, ' ');
  return text;
}

std::string AdviceOnRights(const S3Asked& asked) {
  const std::string advice =
      "the credentials from " + asked.origin +
      " may not do this; check the bucket's name, and allow them s3:ListBucket, s3:GetObject, "
      "s3:PutObject, s3:DeleteObject, s3:ListBucketMultipartUploads and s3:AbortMultipartUpload; "
      "with a KMS key, also kms:GenerateDataKey and kms:Decrypt";
  const bool is_upload = asked.method == "PUT" || asked.root == "InitiateMultipartUploadResult";
  return advice + (is_upload ? ". If the bucket demands encryption, give --backup-s3-sse" : "");
}

// Stores do not agree on how they refuse to change a protected object.
bool IsProtected(const std::string& method, long status, const std::string& code) {
  if (method == "GET" || method == "HEAD") return false;
  return status == 409 || status == 412 || (status == 405 && method != "POST") ||
         code == "AccessDenied" || code == "PreconditionFailed" ||
         code.starts_with("ObjectLocked") || (code == "InvalidRequest" && method == "DELETE");
}

// Takes an answer with the status 404. Some stores give that for a listing with nothing in it, and some
// have their own code for a missing key, or none.
bool IsVagueAbsence(const HttpAnswer& answer, const std::string& code, const S3Asked& asked) {
  if (asked.root.starts_with("List")) return true;
  if (asked.method != "GET" && asked.method != "DELETE") return false;
  if (code.empty()) return answer.body.empty();
  return code != "NoSuchKey" && code != "NoSuchUpload" && !absl::StartsWithIgnoreCase(code, "kms");
}

S3Verdict JudgeRefusal(const HttpAnswer& answer, const pugi::xml_node& error,
                       const S3Asked& asked) {
  const S3Address& address = asked.address;
  const std::string code = error.child_value("Code");
  const auto is = [&](std::initializer_list<const char*> codes) {
    return std::ranges::find(codes, code) != codes.end();
  };
  const auto verdict = [&](Code kind, const std::string& advice, bool may_pass = false) {
    return S3Verdict{{kind, advice + QuoteRefusal(answer.status, error, asked.credentials)},
                     may_pass};
  };
  if (answer.status == 404 && !is({"NoSuchBucket"}) && IsVagueAbsence(answer, code, asked)) {
    return {.status = {Code::kNotFound, "it does not exist"}, .doubts_bucket = true};
  }
  if (is({"NoSuchKey"}) || (asked.method == "HEAD" && answer.status == 404)) {
    return {{Code::kNotFound, "it does not exist"}};
  }
  if (is({"InvalidObjectState"}) && asked.method == "GET") {
    return {{Code::kFailedPrecondition,
             "it is archived; get it back with `aws s3api restore-object`, which can take hours, "
             "and keep the bucket's lifecycle rules from archiving the backup",
             Reason::kArchivedFile}};
  }
  if (is({"SecondLevelDomainForbidden", "PathStyleDomainForbidden", "VirtualHostDomainRequired"})) {
    return verdict(
        Code::kInvalidArgument,
        "the store wants the bucket in the host's name; give --backup-s3-address-style virtual");
  }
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
    region = Quotable(region, asked.credentials);
    return verdict(Code::kInvalidArgument, "the bucket is in the region " + region + ", not in " +
                                               address.region + "; give --backup-s3-region " +
                                               region);
  }
  if (is({"AuthorizationHeaderMalformed", "IllegalLocationConstraintException", "InvalidRegion"}) ||
      answer.status / 100 == 3) {
    return verdict(
        Code::kInvalidArgument,
        "the bucket is not served at " + address.server + " in the region " + address.region +
            "; check --backup-s3-region, --backup-s3-endpoint and --backup-s3-address-style");
  }
  if (is({"RequestTimeTooSkewed", "RequestExpired"})) {
    return verdict(Code::kUnauthenticated,
                   "this machine's clock is too far from the store's; set it right, as with NTP");
  }
  if (is({"InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken",
          "InvalidTokenId", "TokenRefreshRequired"}) ||
      answer.status == 401) {
    return verdict(Code::kUnauthenticated, "the store refuses the credentials from " +
                                               asked.origin + "; correct or renew them");
  }
  if (answer.status == 403) return verdict(Code::kPermissionDenied, AdviceOnRights(asked));
  if (is({"MaxVersionsExceeded"})) {
    return verdict(Code::kPermissionDenied,
                   "it has too many versions; let a lifecycle rule expire noncurrent ones");
  }
  if (answer.status == 412 && asked.method == "GET") {
    return verdict(Code::kUnavailable, "it was replaced while it was read; try again");
  }
  if (answer.status == 507 || is({"QuotaExceeded"})) {
    return verdict(Code::kResourceExhausted, "the store is full; make room there");
  }
  if ((answer.status >= 500 && answer.status != 501) || answer.status == 408 ||
      answer.status == 429 ||
      is({"InternalError", "SlowDown", "ServiceUnavailable", "RequestTimeout", "OperationAborted",
          "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch", "ConditionalRequestConflict",
          "ThrottlingException", "KMS.ThrottlingException"})) {
    return verdict(Code::kUnavailable,
                   "the store at " + address.server + " fails or is busy; check its health", true);
  }
  if (IsProtected(asked.method, answer.status, code)) {
    return verdict(Code::kPermissionDenied, "a lock or a policy of the bucket protects it");
  }
  if (asked.method == "GET" &&
      is({"KMS.DisabledException", "KMS.KMSInvalidStateException", "KMS.NotFoundException"})) {
    return {{Code::kFailedPrecondition, "its KMS key is disabled or gone; enable that key",
             Reason::kOtherKey}};
  }
  if (absl::StartsWithIgnoreCase(code, "kms")) {
    return verdict(Code::kIoError,
                   "the store can't use its KMS key; check --backup-s3-kms-key-id, and that the "
                   "key is enabled");
  }
  if (!code.empty()) return verdict(Code::kIoError, "the store refuses the request");
  // With a good status, the body may have been cut on its way.
  return verdict(Code::kUnavailable,
                 address.server + " does not answer as S3 does; check --backup-s3-endpoint",
                 answer.has_good_status());
}

}  // namespace

std::string QuoteRefusal(long status, const pugi::xml_node& error,
                         const S3Credentials& credentials) {
  const std::string code = error.child_value("Code");
  const std::string message = error.child_value("Message");
  const std::string words = (code.empty() ? "" : " " + code) + (message.empty() ? "" : ": ");
  return " (HTTP " + std::to_string(status) + Quotable(words + message, credentials) + ")";
}

S3Verdict JudgeConnection(const HttpAnswer& answer, const std::string& server,
                          const std::string& flag) {
  if (answer.failure == HttpAnswer::Failure::kStopped) return {ErrStopRequested()};
  const std::string failure = Quotable(answer.failure_text, {});
  if (answer.failure == HttpAnswer::Failure::kCertificate) {
    return {{Code::kUnavailable, "the certificate of " + server + " is not trusted (" + failure +
                                     "); give its authority with --backup-s3-ca-file"}};
  }
  return {{Code::kUnavailable, "the connection to " + server + " failed (" + failure +
                                   "); check the network and " + flag},
          true};
}

pugi::xml_node FindResult(const pugi::xml_document& xml, const std::string& root) {
  static constexpr std::pair<std::string_view, const char*> kTypicalChildren[] = {
      {"InitiateMultipartUploadResult", "UploadId"},
      {"CompleteMultipartUploadResult", "ETag"},
      {"CompleteMultipartUploadResult", "Key"},
      {"ListBucketResult", "IsTruncated"},
      {"ListBucketResult", "KeyCount"},
      {"ListBucketResult", "Contents"},
      {"ListBucketResult", "CommonPrefixes"},
      {"ListMultipartUploadsResult", "IsTruncated"},
      {"ListMultipartUploadsResult", "MaxUploads"},
      {"ListMultipartUploadsResult", "Upload"},
      {"DeleteResult", "Deleted"}};
  const pugi::xml_node found = xml.document_element();
  const bool fits =
      found.name() == root || std::ranges::any_of(kTypicalChildren, [&](const auto& typical) {
        return typical.first == root && !found.child(typical.second).empty();
      });
  return fits ? found : pugi::xml_node();
}

S3Verdict JudgeS3Answer(const HttpAnswer& answer, const S3Asked& asked) {
  pugi::xml_document xml;
  if (!xml.load_buffer(answer.body.data(), answer.body.size())) xml.reset();
  const pugi::xml_node error = xml.child("Error");
  // A server that refuses an upload may also close the connection; its reason says more.
  const bool has_reason = answer.failure == HttpAnswer::Failure::kNetwork && !error.empty();
  if (answer.failure != HttpAnswer::Failure::kNone && !has_reason) {
    return JudgeConnection(answer, asked.address.server, "--backup-s3-endpoint");
  }
  // S3 sends the status 200 before it completes an upload, so an error may follow that.
  if (answer.has_good_status() && !error && (asked.root.empty() || FindResult(xml, asked.root))) {
    return {};
  }
  return JudgeRefusal(answer, error, asked);
}

}  // namespace raftkv::backup
