#include "backup/place/s3_credentials.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include "backup/place/settings.h"
#include "common/formats/saved_text.h"

namespace raftkv::backup {
namespace {

// Trims the values, since a secret that was mounted from a file often ends with a newline.
StatusOr<S3Credentials> CheckedCredentials(S3Credentials found, const std::string& origin) {
  for (std::string* value : {&found.access_key, &found.secret_key, &found.session_token}) {
    absl::StripAsciiWhitespace(value);
    if (std::ranges::any_of(*value, absl::ascii_iscntrl)) {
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
    return std::string(absl::StripAsciiWhitespace(text));
  };
  S3Credentials found;
  std::string section;
  for (const std::string& whole_line : lines) {
    const std::string line = trimmed(whole_line);
    if (line.starts_with('[')) section = trimmed(line.substr(1, line.find(']') - 1));
    const size_t equals = line.find('=');
    if (section != profile || equals == std::string::npos) continue;
    const std::string name = absl::AsciiStrToLower(trimmed(line.substr(0, equals)));
    const std::string value = trimmed(line.substr(equals + 1));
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

}  // namespace

StatusOr<std::unique_ptr<S3CredentialSource>> S3CredentialSource::Open(
    const PlaceOptions& options) {
  auto source = std::make_unique<S3CredentialSource>();
  const bool has_flag = !options.s3_access_key.empty() || !options.s3_secret_key.empty();
  if (has_flag && !options.s3_credentials_file.empty()) {
    return InvalidArgument(
        "give either --backup-s3-credentials-file, or --backup-s3-access-key and "
        "--backup-s3-secret-key, but not both");
  }
  const std::string file =
      FlagOrVariable(options.s3_credentials_file, {"AWS_SHARED_CREDENTIALS_FILE"});
  if (!has_flag && !file.empty()) {
    source->profile_ = FlagOrVariable("", {"AWS_PROFILE"});
    if (source->profile_.empty()) source->profile_ = "default";
    source->origin_ = "[" + source->profile_ + "] in " + file;
    RAFTKV_ASSIGN_OR_RETURN(source->last_, ReadCredentialsFile(file, source->profile_));
    // A pipe can be read only once.
    struct stat facts;
    if (stat(file.c_str(), &facts) == 0 && S_ISREG(facts.st_mode)) source->file_ = file;
    return source;
  }
  source->origin_ = has_flag ? "--backup-s3-access-key and --backup-s3-secret-key"
                             : "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  S3Credentials found{FlagOrVariable(options.s3_access_key, {"AWS_ACCESS_KEY_ID"}),
                      FlagOrVariable(options.s3_secret_key, {"AWS_SECRET_ACCESS_KEY"})};
  // A token is good only for the key that it came with.
  if (found.access_key == FlagOrVariable("", {"AWS_ACCESS_KEY_ID"})) {
    found.session_token = FlagOrVariable("", {"AWS_SESSION_TOKEN"});
  }
  RAFTKV_ASSIGN_OR_RETURN(source->last_, CheckedCredentials(std::move(found), source->origin_));
  if (source->last_.access_key.empty() || source->last_.secret_key.empty()) {
    return InvalidArgument(
        "S3 needs credentials: give --backup-s3-credentials-file, or both --backup-s3-access-key "
        "and --backup-s3-secret-key, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  return source;
}

S3Credentials S3CredentialSource::Current() {
  const std::lock_guard lock(mutex_);
  if (!file_.empty()) {
    StatusOr<S3Credentials> read = ReadCredentialsFile(file_, profile_);
    if (read.ok()) last_ = *std::move(read);
  }
  return last_;
}

}  // namespace raftkv::backup
