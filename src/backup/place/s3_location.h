// Lets a tool reach a cluster's bucket where the cluster does.
#pragma once

#include <optional>
#include <string>

#include "backup/place/place_options.h"
#include "common/status.h"

namespace raftkv::backup {

// Has no secrets.
struct S3Location {
  std::string bucket;
  std::string endpoint;  // empty for Amazon's
  std::string region;
  std::string address_style;
};

// Includes what the environment says. Returns nothing unless the options are those of a bucket.
std::optional<S3Location> S3LocationOf(const PlaceOptions& options);

// Returns whether the options name a bucket and keys that are not Amazon's, but no endpoint.
bool LacksS3Endpoint(const PlaceOptions& options);

// Fills in what the user has left open from `cluster`, which is nothing if the member has not told.
// Refuses options that would take the keys of another store to Amazon.
Status AdoptS3Location(const std::optional<S3Location>& cluster, PlaceOptions* options);

}  // namespace raftkv::backup
