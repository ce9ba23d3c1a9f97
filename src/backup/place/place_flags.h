// Defines the flags for reaching a place, which are the same in raftkvd and raftkvctl.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "backup/place/place_options.h"

namespace raftkv::backup {

// Adds all but the flag that names the place. With `has_short_names`, "backup-" may be left out.
inline void AddPlaceFlags(CLI::App* app, PlaceOptions* options, bool has_short_names) {
  const auto add = [&](const std::string& name, std::string* value, const char* description) {
    app->add_option("--backup-" + name + (has_short_names ? ",--" + name : ""), *value,
                    description);
  };
  add("key-file", &options->key_file,
      "The backup is encrypted with the key in this file; make one with 'openssl rand -hex 32'");
  add("s3-endpoint", &options->s3_endpoint,
      "URL of the S3 server (default: $AWS_ENDPOINT_URL, or else Amazon's)");
  add("s3-region", &options->s3_region, "Region of the bucket (default: $AWS_REGION)");
  add("s3-access-key", &options->s3_access_key, "Access key (default: $AWS_ACCESS_KEY_ID)");
  add("s3-secret-key", &options->s3_secret_key,
      "Secret key; other users of the machine can see flags (default: $AWS_SECRET_ACCESS_KEY)");
  add("s3-credentials-file", &options->s3_credentials_file,
      "File with both keys, in AWS's format (default: $AWS_SHARED_CREDENTIALS_FILE)");
  add("s3-ca-file", &options->s3_ca_file, "CAs of the S3 server (default: the system's)");
}

}  // namespace raftkv::backup
