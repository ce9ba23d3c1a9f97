// Lays newer versions over a scan of older ones, so that a command sees changes that are not stored yet.
#pragma once

#include "common/status.h"
#include "store/live/live_walk.h"

namespace raftkv::store {

// Visits the live keys of both in key order, until `visit` returns false.
//
// `next_newer` returns one version or tombstone for each changed key, in order, and then null. Each must
// stay valid until the next call. `scan_older` takes a VersionVisitor, and returns a Status.
template <typename NextNewer, typename ScanOlder>
Status MergedScan(NextNewer next_newer, const ScanOlder& scan_older, const VersionVisitor& visit) {
  const KeyVersion* newer = next_newer();
  if (newer == nullptr) return scan_older(visit);
  bool goes_on = true;
  const auto visit_newer = [&] {
    goes_on = newer->tombstone || visit(*newer);
    newer = goes_on ? next_newer() : nullptr;
  };
  const VersionVisitor merge = [&](const KeyVersion& older) {
    while (newer != nullptr && newer->key < older.key) visit_newer();
    if (newer != nullptr && newer->key == older.key) {
      visit_newer();
    } else if (goes_on) {
      goes_on = visit(older);
    }
    return goes_on;
  };
  RAFTKV_RETURN_IF_ERROR(scan_older(merge));
  while (goes_on && newer != nullptr) visit_newer();
  return Status::Ok();
}

}  // namespace raftkv::store
