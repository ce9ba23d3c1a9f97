#include "backup/place/s3_location.h"

#include "backup/place/s3_address.h"
#include "backup/place/s3_credentials.h"

namespace raftkv::backup {

std::optional<S3Location> S3LocationOf(const PlaceOptions& options) {
  const StatusOr<S3Address> address = ParseS3Address(options);
  if (!address.ok()) return std::nullopt;
  return S3Location{address->bucket, address->endpoint, address->region,
                    address->bucket_path.empty() ? "virtual" : "path"};
}

bool LacksS3Endpoint(const PlaceOptions& options) {
  const std::optional<S3Location> location = S3LocationOf(options);
  return location && location->endpoint.empty() && HasKeysOfAnotherStore(options);
}

Status AdoptS3Location(const std::optional<S3Location>& cluster, PlaceOptions* options) {
  const std::optional<S3Location> own = S3LocationOf(*options);
  if (!own) return Status::Ok();
  const bool lacks_endpoint = LacksS3Endpoint(*options);
  const bool is_same_bucket = cluster && own->bucket == cluster->bucket &&
                              (own->endpoint.empty() || own->endpoint == cluster->endpoint);
  if (cluster && (is_same_bucket || (lacks_endpoint && !cluster->endpoint.empty()))) {
    options->s3_endpoint = cluster->endpoint;
    // AWS_REGION is often set for other buckets, so only the flag outranks the cluster.
    if (options->s3_region.empty()) options->s3_region = cluster->region;
    if (options->s3_address_style.empty()) options->s3_address_style = cluster->address_style;
    return Status::Ok();
  }
  if (!lacks_endpoint) return Status::Ok();
  return {Code::kFailedPrecondition,
          "the member does not say which server has " + options->place +
              ", and the access key is not one of Amazon's; give --backup-s3-endpoint"};
}

}  // namespace raftkv::backup
