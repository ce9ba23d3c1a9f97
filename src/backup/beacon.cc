#include "backup/beacon.h"

#include <algorithm>

#include "backup/catalog.h"
#include "backup/format.h"

namespace raftkv::backup {
namespace {

constexpr char kBeaconName[] = "beacon";

// Every version empties this folder when it deletes a series.
std::string BeaconPath(const std::string& series) {
  return TrialsFolder(series) + "/" + kBeaconName;
}

}  // namespace

Status WriteBeacon(Place* place, const std::string& series) {
  if (!place->is_bucket()) return Status::Ok();
  const Status written =
      WriteWhole(place, BeaconPath(series), "Members find this series by this file.\n");
  return written.code() == Code::kAlreadyExists ? Status::Ok() : written;
}

StatusOr<bool> HasBeacon(Place* place, const std::string& series) {
  if (!place->is_bucket()) return false;
  const Status read =
      place->Read(BeaconPath(series), [](std::string_view) { return Status::Ok(); });
  if (!read.ok() && !IsFaultOfFile(read)) return read;
  return read.code() != Code::kNotFound;
}

StatusOr<bool> IsNotListedYet(Place* place, const std::string& series) {
  RAFTKV_ASSIGN_OR_RETURN(const bool has_beacon, HasBeacon(place, series));
  if (!has_beacon) return false;
  RAFTKV_ASSIGN_OR_RETURN(const auto listed, place->List(TrialsFolder(series), ""));
  return std::ranges::count(listed, kBeaconName, &StoredFile::name) == 0;
}

}  // namespace raftkv::backup
