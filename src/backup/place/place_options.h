// Holds the flags that name a place for backups, and say how to reach it.
#pragma once

#include <cstdint>
#include <string>

namespace raftkv::backup {

struct PlaceOptions {
  std::string place;          // DIR or s3://BUCKET/PREFIX
  std::string key_file;       // if set, all files are encrypted with the key in it
  std::string old_key_files;  // for reading, with commas between; "none" admits clear files

  // These are for S3. Where one is empty, the usual AWS_ variable counts.
  std::string s3_endpoint;
  std::string s3_region;
  std::string s3_access_key;
  std::string s3_secret_key;
  std::string s3_credentials_file;  // in the format of AWS's shared credentials
  std::string s3_ca_file;
  std::string s3_address_style;  // auto, path or virtual
  std::string s3_sse;            // AES256, aws:kms or aws:kms:dsse
  std::string s3_kms_key_id;
  std::string s3_web_identity_token_file;
  std::string s3_role_arn;
  std::string s3_sts_endpoint;

  // For a directory: writes fail rather than leave less than this free on its disk.
  uint64_t keep_free_bytes = 0;
};

}  // namespace raftkv::backup
