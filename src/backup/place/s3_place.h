// Keeps the files of a backup below a prefix in a bucket of S3.
#pragma once

#include <cstdint>
#include <memory>

#include "backup/place/place.h"
#include "backup/place/place_options.h"
#include "backup/place/s3_client.h"

namespace raftkv::backup {

// Works as OpenPlace does, but without encryption. If `send` is set, it takes the network's place.
// A test can lower `part_bytes_max` to get a multipart upload from a small file.
StatusOr<std::unique_ptr<Place>> OpenS3Place(const PlaceOptions& options,
                                             const S3Patience& patience = {},
                                             HttpSend send = nullptr,
                                             uint64_t part_bytes_max = UINT64_MAX);

}  // namespace raftkv::backup
