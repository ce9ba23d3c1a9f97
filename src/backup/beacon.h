// Lets a member find a series in a bucket without a listing, since listings may lag.
//
// The names of a series' other files can't be guessed. The beacon has a fixed name, and is written
// after the first full copy. Series of 0.5.0 and older have none.
#pragma once

#include <string>

#include "backup/place/place.h"
#include "common/status.h"

namespace raftkv::backup {

// Does nothing in a directory, where a series is found by its name.
Status WriteBeacon(Place* place, const std::string& series);
StatusOr<bool> HasBeacon(Place* place, const std::string& series);
// Returns whether the series is in the place, but so young that listings may lack its first copy.
StatusOr<bool> IsNotListedYet(Place* place, const std::string& series);

}  // namespace raftkv::backup
