// Works out the URLs of a place in S3.
#pragma once

#include <map>
#include <string>

#include "backup/place/place_options.h"
#include "common/status.h"

namespace raftkv::backup {

using S3Query = std::map<std::string, std::string>;

struct S3Address {
  std::string bucket;
  std::string prefix;  // empty, or ends with a slash
  std::string region;
  std::string server;       // scheme, host and port
  std::string bucket_path;  // empty if the host names the bucket

  // Returns the URL of `key`, or that of the bucket for "". It is already in the canonical form of
  // Signature Version 4, because curl 7.88 signs it as it stands, and later versions normalize it.
  std::string UrlOf(const std::string& key, const S3Query& query) const;
};

// Also reads the environment's variables for the region and the endpoint.
StatusOr<S3Address> ParseS3Address(const PlaceOptions& options);

}  // namespace raftkv::backup
