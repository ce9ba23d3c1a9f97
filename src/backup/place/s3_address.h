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
  std::string endpoint;     // never names the bucket; empty if the user has given none
  std::string server;       // scheme, host and port
  std::string bucket_path;  // empty if the host names the bucket

  // Returns the URL of `key`, or that of the bucket for "". It is already in the canonical form of
  // Signature Version 4.
  std::string UrlOf(const std::string& key, const S3Query& query) const;
};

// Also reads the environment's variables for the region and the endpoint.
StatusOr<S3Address> ParseS3Address(const PlaceOptions& options);

// Returns scheme, host and port. `source` names the flag and the variables, for the message.
StatusOr<std::string> ParseEndpoint(const std::string& endpoint, const std::string& source);

std::string AmazonHost(const std::string& service, const std::string& region);
bool IsAmazonServer(const std::string& server);

}  // namespace raftkv::backup
