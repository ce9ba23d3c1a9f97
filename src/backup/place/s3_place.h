// Keeps the files of a backup below a prefix in a bucket of S3.
#pragma once

#include <cstdint>
#include <memory>

#include "backup/place/place.h"
#include "backup/place/place_options.h"
#include "backup/place/s3_client.h"

namespace raftkv::backup {

inline constexpr size_t kS3PartsMax = 10'000;

// Returns the size of an upload's part, counted from 1. An upload holds one part in memory, so parts
// begin with 8 MiB and double after each thousand. That lets 7.8 TiB fit.
constexpr uint64_t S3PartBytes(size_t number) { return uint64_t{8} << (20 + (number - 1) / 1000); }

// Works as OpenPlace does, but without encryption.
StatusOr<std::unique_ptr<Place>> OpenS3Place(const PlaceOptions& options,
                                             const S3Patience& patience = {});

}  // namespace raftkv::backup
