#include "backup/place/web_identity.h"

#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <mutex>
#include <pugixml.hpp>
#include <utility>

#include "backup/place/s3_errors.h"
#include "backup/place/settings.h"
#include "common/formats/saved_text.h"
#include "common/percent.h"
#include "common/stop.h"

namespace raftkv::backup {
namespace {

struct WebRole {
  std::string token_file;
  std::string arn;  // may be empty, since MinIO can take the rights from the token
  std::string session_name;
  std::string server;
};

struct RoleSession {
  S3Credentials credentials;
  std::chrono::system_clock::time_point end;
};

StatusOr<std::string> ReadWebToken(const std::string& path) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string saved,
                          ReadSettingsFile(path, "the web identity's token file"));
  std::string token = CleanPasted(NormalizeText(saved));
  if (!token.empty()) return token;
  return InvalidArgument("the web identity's token file " + path +
                         " is empty; check the volume or the program that provides it");
}

Status StsRefusal(const WebRole& role, const HttpAnswer& answer, const pugi::xml_node& error,
                  const std::string& token) {
  const std::string code = error.child_value("Code");
  const auto refusal = [&](Code kind, const std::string& advice) {
    return Status(kind, "STS at " + role.server + " " + advice +
                            QuoteRefusal(answer.status, error, {.session_token = token}));
  };
  if (answer.status >= 500 || answer.status == 429 || code == "IDPCommunicationError" ||
      code.starts_with("Throttling")) {
    return refusal(Code::kUnavailable,
                   "or the token's issuer fails or is busy; check their health");
  }
  if (code.starts_with("ExpiredToken")) {
    return refusal(Code::kUnauthenticated, "says that the token in " + role.token_file +
                                               " has expired; check what should renew that file");
  }
  if (code == "InvalidIdentityToken" || code == "IDPRejectedClaim") {
    return refusal(Code::kUnauthenticated,
                   "refuses the token in " + role.token_file +
                       "; register its issuer and its audience as an identity provider");
  }
  if (code == "AccessDenied") {
    return refusal(Code::kUnauthenticated,
                   "does not give the role " + role.arn + " to the token in " + role.token_file +
                       "; allow it sts:AssumeRoleWithWebIdentity in the role's trust policy");
  }
  return refusal(Code::kUnauthenticated,
                 "gives no credentials; check --backup-s3-sts-endpoint, --backup-s3-role-arn and "
                 "the token in " +
                     role.token_file);
}

StatusOr<RoleSession> AssumeRole(const WebRole& role, const CredentialContext& context) {
  const StatusOr<std::string> token = ReadWebToken(role.token_file);
  // The file was good at the start, so it may just be being replaced.
  if (!token.ok()) return Status(Code::kUnavailable, token.status().message());
  // In a URL, the token would end up in logs.
  const std::string form = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=" +
                           PercentEncode(role.session_name) +
                           (role.arn.empty() ? "" : "&RoleArn=" + PercentEncode(role.arn)) +
                           "&WebIdentityToken=" + PercentEncode(*token);
  const HttpAnswer answer =
      context.send({.method = "POST",
                    .url = role.server + "/",
                    .headers = {{"content-type", "application/x-www-form-urlencoded"}},
                    .body = form});
  if (answer.failure != HttpAnswer::Failure::kNone) {
    return JudgeConnection(answer, role.server, "--backup-s3-sts-endpoint").status;
  }
  pugi::xml_document xml;
  if (!xml.load_buffer(answer.body.data(), answer.body.size())) xml.reset();
  const pugi::xml_node given =
      xml.document_element().child("AssumeRoleWithWebIdentityResult").child("Credentials");
  const S3Credentials credentials{CleanPasted(given.child_value("AccessKeyId")),
                                  CleanPasted(given.child_value("SecretAccessKey")),
                                  CleanPasted(given.child_value("SessionToken"))};
  absl::Time end;
  if (answer.has_good_status() && !credentials.access_key.empty() &&
      !credentials.secret_key.empty() &&
      FitsInHeader(credentials.access_key + credentials.session_token) &&
      absl::ParseTime(absl::RFC3339_full, given.child_value("Expiration"), &end, nullptr)) {
    // The time that is left would overflow for a date such as the year 1, which is Go's unset time.
    return RoleSession{credentials, absl::ToChronoTime(std::max(end, absl::UnixEpoch()))};
  }
  const pugi::xml_node wrapped = xml.child("ErrorResponse").child("Error");
  return StsRefusal(role, answer, wrapped.empty() ? xml.child("Error") : wrapped, *token);
}

class WebIdentity final : public S3CredentialSource {
 public:
  explicit WebIdentity(WebRole role) : role_(std::move(role)) {}

  StatusOr<S3Credentials> Current(const CredentialContext& context) override {
    std::unique_lock lock(mutex_);
    if (!is_renewing_ && context.now >= renew_at_) Renew(context, &lock);
    // Only one thread asks. The others wait for it only if they have nothing to go on with.
    while (is_renewing_ && context.now >= session_.end) {
      if (context.should_stop()) return ErrStopRequested();
      renewed_.wait_for(lock, std::chrono::milliseconds(25));
    }
    // If new credentials seem expired, our clock is wrong, and the store will say so.
    if (context.now < session_.end || renewal_.ok()) return session_.credentials;
    return renewal_;
  }

  bool OnRefused(const S3Credentials& refused) override {
    const std::lock_guard lock(mutex_);
    if (refused == session_.credentials) renew_at_ = session_.end = {};
    return true;
  }

  std::string origin() const override {
    return role_.arn.empty() ? "the token in " + role_.token_file : "the role " + role_.arn;
  }

 private:
  void Renew(const CredentialContext& context, std::unique_lock<std::mutex>* lock) {
    is_renewing_ = true;
    lock->unlock();
    const StatusOr<RoleSession> session = AssumeRole(role_, context);
    lock->lock();
    is_renewing_ = false;
    renewal_ = session.status();
    if (session.ok()) session_ = *session;
    // This also spreads the tries after a failure over the time that is left.
    renew_at_ = std::min(session_.end, context.now + (session_.end - context.now) / 2);
    renewed_.notify_all();
  }

  const WebRole role_;
  std::mutex mutex_;
  std::condition_variable renewed_;
  bool is_renewing_ = false;
  RoleSession session_;
  std::chrono::system_clock::time_point renew_at_;
  Status renewal_;  // how the last one went
};

StatusOr<std::string> StsServer(const PlaceOptions& options, const S3Address& address) {
  const std::string endpoint =
      FlagOrVariable(options.s3_sts_endpoint, {"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"});
  if (!endpoint.empty()) {
    return ParseEndpoint(endpoint,
                         "--backup-s3-sts-endpoint (or AWS_ENDPOINT_URL_STS or AWS_ENDPOINT_URL)");
  }
  // Other stores may run under Amazon's names too, such as behind one of its load balancers.
  const bool is_s3 =
      std::ranges::any_of(std::array{"/s3.", ".s3.", "/s3-fips.", ".s3-fips."},
                          [&](const char* label) { return address.server.contains(label); });
  if (IsAmazonServer(address.server) && is_s3) {
    return "https://" + AmazonHost("sts", address.region);
  }
  // Whoever gets the token can use it, so its receiver is not guessed.
  return InvalidArgument("a web identity for the store at " + address.endpoint +
                         " needs --backup-s3-sts-endpoint (or AWS_ENDPOINT_URL_STS); for MinIO "
                         "and Ceph, that is the store's own URL");
}

}  // namespace

StatusOr<std::unique_ptr<S3CredentialSource>> OpenWebIdentity(const std::string& token_file,
                                                              const PlaceOptions& options,
                                                              const S3Address& address) {
  WebRole role{token_file, CleanPasted(FlagOrVariable(options.s3_role_arn, {"AWS_ROLE_ARN"})),
               FlagOrVariable("", {"AWS_ROLE_SESSION_NAME"})};
  if (role.session_name.empty()) role.session_name = "raftkv";
  RAFTKV_ASSIGN_OR_RETURN(role.server, StsServer(options, address));
  if (role.arn.empty() && IsAmazonServer(role.server)) {
    return InvalidArgument("a web identity needs --backup-s3-role-arn (or AWS_ROLE_ARN)");
  }
  RAFTKV_RETURN_IF_ERROR(ReadWebToken(token_file).status());
  return std::unique_ptr<S3CredentialSource>(std::make_unique<WebIdentity>(std::move(role)));
}

}  // namespace raftkv::backup
