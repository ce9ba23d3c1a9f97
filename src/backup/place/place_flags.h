// Defines the flags for reaching a place, which are the same in raftkvd and raftkvctl.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "backup/place/place_options.h"

namespace raftkv::backup {

// Adds all but the flag that names the place. With `has_short_names`, "backup-" may be left out.
inline void AddPlaceFlags(CLI::App* app, PlaceOptions* options, bool has_short_names) {
  const auto add = [&](const std::string& name, std::string* value, const char* description) {
    return app->add_option("--backup-" + name + (has_short_names ? ",--" + name : ""), *value,
                           description);
  };
  add("key-file", &options->key_file,
      "The backup is encrypted with the key in this file; make one with 'openssl rand -hex 32'");
  add("old-key-file", &options->old_key_files,
      "Files with earlier keys, separated by commas, which are used only to decrypt; 'none' also "
      "accepts backup files that are not encrypted")
      ->join(',');
  add("s3-endpoint", &options->s3_endpoint,
      "URL of the S3 server (default: $AWS_ENDPOINT_URL, or else Amazon's)");
  add("s3-region", &options->s3_region, "Region of the bucket (default: $AWS_REGION)");
  add("s3-access-key", &options->s3_access_key, "Access key (default: $AWS_ACCESS_KEY_ID)");
  add("s3-secret-key", &options->s3_secret_key,
      "Secret key; other users of the machine can see flags (default: $AWS_SECRET_ACCESS_KEY)");
  add("s3-credentials-file", &options->s3_credentials_file,
      "File with the access key and the secret key, in AWS's format (default: "
      "$AWS_SHARED_CREDENTIALS_FILE)");
  add("s3-ca-file", &options->s3_ca_file, "CAs of the S3 server (default: the system's)");
  add("s3-address-style", &options->s3_address_style,
      "'path' for HOST/BUCKET, or 'virtual' for BUCKET.HOST (default: virtual at Amazon, path with "
      "an endpoint)");
  add("s3-sse", &options->s3_sse,
      "Server-side encryption for new files: AES256, aws:kms or aws:kms:dsse (default: the "
      "bucket's setting)");
  add("s3-kms-key-id", &options->s3_kms_key_id, "KMS key for server-side encryption");
  add("s3-web-identity-token-file", &options->s3_web_identity_token_file,
      "Get credentials from STS for the token in this file (default: "
      "$AWS_WEB_IDENTITY_TOKEN_FILE)");
  add("s3-role-arn", &options->s3_role_arn, "Role of the web identity (default: $AWS_ROLE_ARN)");
  add("s3-sts-endpoint", &options->s3_sts_endpoint,
      "URL of STS (default: $AWS_ENDPOINT_URL_STS, or Amazon's if the bucket is at Amazon)");
}

}  // namespace raftkv::backup
