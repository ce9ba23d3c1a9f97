// Holds the flags that name a place for backups, and say how to reach it.
#pragma once

#include <cstdint>
#include <string>

namespace raftkv::backup {

struct PlaceOptions {
  std::string place;     // DIR or s3://BUCKET/PREFIX
  std::string key_file;  // if set, all files are encrypted with the key in it

  // These are for S3. Where one is empty, the usual AWS_ variable counts.
  std::string s3_endpoint;
  std::string s3_region;
  std::string s3_access_key;
  std::string s3_secret_key;
  std::string s3_credentials_file;  // in the format of AWS's shared credentials
  std::string s3_ca_file;

  // For a directory: writes fail rather than leave less than this free on its disk.
  uint64_t keep_free_bytes = 0;
};

}  // namespace raftkv::backup
