// Walks the live keys of a range: in the index where it has them, and elsewhere on disk, from which
// the index then learns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "common/status.h"
#include "store/live/live_index.h"
#include "store/live/live_piece.h"

namespace raftkv::store {

// Receives a version that is valid during the call, and returns whether to go on.
using VersionVisitor = std::function<bool(const KeyVersion&)>;

// A subclass reads one kind of record from disk, as of revision `at`. An object serves one walk.
class LiveWalk {
 public:
  // `index` may be null. `visit` must outlive this object. Versions may come without their values,
  // but if `wants_values`, the walk takes the way on which getting them is cheapest.
  LiveWalk(LiveIndex* index, int64_t at, bool wants_values, const VersionVisitor& visit)
      : index_(index), at_(at), wants_values_(wants_values), visit_(visit) {}
  virtual ~LiveWalk() = default;
  LiveWalk(const LiveWalk&) = delete;
  LiveWalk& operator=(const LiveWalk&) = delete;

  Status Run(std::string_view begin, std::string_view end);

 protected:
  // Calls Found for each live key of the range, in order, until it returns false.
  virtual Status ScanDisk(std::string_view begin, std::string_view end) = 0;
  virtual Status FindOnDisk(std::string_view key, std::optional<KeyVersion>* found) = 0;
  // Is called before a version that did not come from ScanDisk is visited. An error ends the walk.
  virtual Status Prepare(KeyVersion* version, const LivePiece& piece) = 0;

  // The next three are for ScanDisk.
  bool Found(const KeyVersion& version);
  void CountDead(uint64_t records) { piece_.dead_records += records; }
  // Says that all live keys below `key` were found, so that a scan that is cancelled among dead
  // records has not been in vain.
  void Reached(std::string_view key);

  // Has the index keep all that this walk finds on disk.
  void Insist() { pieces_to_insist_on_ = SIZE_MAX; }
  void LearnNothing() { learns_ = false; }
  int64_t at() const { return at_; }

 private:
  Status VisitPiece();
  void LearnUpTo(std::string_view end);

  LiveIndex* const index_;
  const int64_t at_;
  const bool wants_values_;
  const VersionVisitor& visit_;
  LivePiece piece_;
  std::optional<size_t> pieces_to_insist_on_;
  bool goes_on_ = true;
  bool learns_ = true;
};

}  // namespace raftkv::store
