#include "backup/place/s3_credentials.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <sys/stat.h>

#include <mutex>
#include <utility>

#include "backup/place/settings.h"
#include "backup/place/web_identity.h"
#include "common/formats/saved_text.h"

namespace raftkv::backup {
namespace {

// Trims the values, since a secret that was mounted from a file often ends with a newline.
StatusOr<S3Credentials> CheckedCredentials(S3Credentials found, const std::string& origin) {
  for (std::string* value : {&found.access_key, &found.secret_key, &found.session_token}) {
    absl::StripAsciiWhitespace(value);
    if (!FitsInHeader(CleanPasted(*value)) || value->find_first_of("\r\n") != std::string::npos) {
      return InvalidArgument("the credentials from " + origin +
                             " have a line break or another control character; copy them again");
    }
  }
  return found;
}

StatusOr<S3Credentials> ReadCredentialsFile(const std::string& path, const std::string& profile) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string saved, ReadSettingsFile(path, "the credentials file"));
  const std::vector<std::string> lines = absl::StrSplit(NormalizeText(saved), '\n');
  const auto trimmed = [](const std::string& text) {
    return std::string(absl::StripAsciiWhitespace(WithoutInvisibles(text)));
  };
  S3Credentials found;
  std::string section;
  for (const std::string& whole_line : lines) {
    const std::string line = trimmed(whole_line);
    if (line.starts_with('[')) section = trimmed(line.substr(1, line.find(']') - 1));
    const size_t equals = whole_line.find('=');
    if (section != trimmed(profile) || equals == std::string::npos) continue;
    const std::string name = absl::AsciiStrToLower(trimmed(whole_line.substr(0, equals)));
    const std::string value(absl::StripAsciiWhitespace(whole_line.substr(equals + 1)));
    if (name == "aws_access_key_id") found.access_key = value;
    if (name == "aws_secret_access_key") found.secret_key = value;
    if (name == "aws_session_token") found.session_token = value;
  }
  if (found.access_key.empty() || found.secret_key.empty()) {
    return InvalidArgument("the credentials file " + path + " needs a line [" + profile +
                           "], and below it aws_access_key_id = ... and aws_secret_access_key = "
                           "...; AWS_PROFILE chooses another profile");
  }
  return CheckedCredentials(std::move(found), path);
}

// Gives keys that a person has written down.
//
// Some stores allow any secret, so what looks like quotes or a comment may be a part of it. The keys
// are therefore cleaned first, and taken as written if the store refuses that.
class WrittenKeys final : public S3CredentialSource {
 public:
  WrittenKeys(S3Credentials written, std::string origin, std::string file = "",
              std::string profile = "")
      : origin_(std::move(origin)), file_(std::move(file)), profile_(std::move(profile)) {
    Set(std::move(written));
  }

  // While the file is missing or half written, as during a rotation, the last good keys count.
  StatusOr<S3Credentials> Current(const CredentialContext&) override {
    const std::lock_guard lock(mutex_);
    if (!file_.empty()) {
      StatusOr<S3Credentials> read = ReadCredentialsFile(file_, profile_);
      if (read.ok() && *read != written_) Set(*std::move(read));
    }
    return is_literal_ ? written_ : clean_;
  }

  bool OnRefused(const S3Credentials& refused) override {
    const std::lock_guard lock(mutex_);
    is_literal_ = refused == clean_;
    return written_ != clean_;
  }

  std::string origin() const override { return origin_; }

 private:
  void Set(S3Credentials written) {
    written_ = std::move(written);
    clean_ = {CleanPasted(written_.access_key), CleanPasted(written_.secret_key),
              CleanPasted(written_.session_token)};
    is_literal_ = false;
  }

  const std::string origin_;
  const std::string file_;  // to be read again; may be empty
  const std::string profile_;
  std::mutex mutex_;
  S3Credentials written_;
  S3Credentials clean_;
  bool is_literal_ = false;
};

// A pipe can be read only once.
bool CanBeReadAgain(const std::string& file) {
  struct stat facts;
  return stat(file.c_str(), &facts) == 0 && S_ISREG(facts.st_mode);
}

bool HasKeyFlag(const PlaceOptions& options) {
  return !options.s3_access_key.empty() || !options.s3_secret_key.empty();
}

bool HasWebIdentityFlag(const PlaceOptions& options) {
  return !options.s3_web_identity_token_file.empty() || !options.s3_role_arn.empty();
}

std::string CredentialsFileOf(const PlaceOptions& options) {
  if (HasKeyFlag(options)) return "";
  return FlagOrVariable(options.s3_credentials_file, {"AWS_SHARED_CREDENTIALS_FILE"});
}

// Returns null if there are none.
StatusOr<std::unique_ptr<WrittenKeys>> OpenWrittenKeys(const PlaceOptions& options) {
  if (HasWebIdentityFlag(options)) return std::unique_ptr<WrittenKeys>();
  if (const std::string file = CredentialsFileOf(options); !file.empty()) {
    std::string profile = FlagOrVariable("", {"AWS_PROFILE"});
    if (profile.empty()) profile = "default";
    RAFTKV_ASSIGN_OR_RETURN(S3Credentials read, ReadCredentialsFile(file, profile));
    return std::make_unique<WrittenKeys>(std::move(read), "[" + profile + "] in " + file,
                                         CanBeReadAgain(file) ? file : "", profile);
  }
  const std::string origin = HasKeyFlag(options)
                                 ? "--backup-s3-access-key and --backup-s3-secret-key"
                                 : "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  S3Credentials found{FlagOrVariable(options.s3_access_key, {"AWS_ACCESS_KEY_ID"}),
                      FlagOrVariable(options.s3_secret_key, {"AWS_SECRET_ACCESS_KEY"})};
  // A token is good only for the key that it came with.
  if (found.access_key == FlagOrVariable("", {"AWS_ACCESS_KEY_ID"})) {
    found.session_token = FlagOrVariable("", {"AWS_SESSION_TOKEN"});
  }
  RAFTKV_ASSIGN_OR_RETURN(S3Credentials keys, CheckedCredentials(std::move(found), origin));
  if (keys.access_key.empty() || keys.secret_key.empty()) return std::unique_ptr<WrittenKeys>();
  return std::make_unique<WrittenKeys>(std::move(keys), origin);
}

}  // namespace

StatusOr<std::unique_ptr<S3CredentialSource>> S3CredentialSource::Open(const PlaceOptions& options,
                                                                       const S3Address& address) {
  const bool has_file_flag = !options.s3_credentials_file.empty();
  if (HasKeyFlag(options) && has_file_flag) {
    return InvalidArgument(
        "give either --backup-s3-credentials-file, or --backup-s3-access-key and "
        "--backup-s3-secret-key, but not both");
  }
  if (HasWebIdentityFlag(options) && (HasKeyFlag(options) || has_file_flag)) {
    return InvalidArgument(
        "give either keys for S3, or --backup-s3-web-identity-token-file and "
        "--backup-s3-role-arn, but not both");
  }
  RAFTKV_ASSIGN_OR_RETURN(std::unique_ptr<S3CredentialSource> keys, OpenWrittenKeys(options));
  if (keys != nullptr) return keys;
  const std::string token_file =
      FlagOrVariable(options.s3_web_identity_token_file, {"AWS_WEB_IDENTITY_TOKEN_FILE"});
  if (!token_file.empty() && !HasKeyFlag(options))
    return OpenWebIdentity(token_file, options, address);
  if (HasWebIdentityFlag(options)) {
    return InvalidArgument(
        "--backup-s3-role-arn needs --backup-s3-web-identity-token-file (or "
        "AWS_WEB_IDENTITY_TOKEN_FILE)");
  }
  return InvalidArgument(
      "S3 needs credentials: give --backup-s3-credentials-file, or both --backup-s3-access-key "
      "and --backup-s3-secret-key, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. In a pod, "
      "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN also do; an instance's role is never used");
}

bool HasKeysOfAnotherStore(const PlaceOptions& options) {
  const std::string file = CredentialsFileOf(options);
  if (!file.empty() && !CanBeReadAgain(file)) return false;
  const StatusOr<std::unique_ptr<WrittenKeys>> keys = OpenWrittenKeys(options);
  if (!keys.ok() || *keys == nullptr) return false;
  const std::string access_key = (*keys)->Current({})->access_key;
  return !access_key.starts_with("AKIA") && !access_key.starts_with("ASIA");
}

}  // namespace raftkv::backup
