// Makes the Place that a user has named.
#pragma once

#include <memory>

#include "backup/place/place.h"
#include "backup/place/place_options.h"
#include "common/status.h"

namespace raftkv::backup {

// Checks the options, and reads the key and the credentials, but does not touch the place itself.
// Returns kInvalidArgument with a message that says what to do.
StatusOr<std::unique_ptr<Place>> OpenPlace(const PlaceOptions& options);

}  // namespace raftkv::backup
