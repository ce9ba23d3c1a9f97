// Keeps the files of a backup below a prefix in a bucket of S3.
#pragma once

#include <memory>

#include "backup/place/place.h"
#include "backup/place/place_options.h"
#include "backup/place/s3_client.h"

namespace raftkv::backup {

// Works as OpenPlace does, but without encryption. If `send` is set, it takes the network's place.
StatusOr<std::unique_ptr<Place>> OpenS3Place(const PlaceOptions& options,
                                             const S3Patience& patience = {},
                                             HttpSend send = nullptr);

}  // namespace raftkv::backup
