// Writes a member's committed log to a place, and says when a full copy is due.
//
// It has no threads and no clock, so the simulator runs it too. Whoever leads uses one. Members
// share nothing but the place: a new leader looks where the series ends, and goes on from there.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/format.h"
#include "backup/place/place.h"
#include "common/status.h"
#include "raft/log_reader.h"
#include "store/records/applied_record.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::backup {

// Shows the member to the shipper.
class ShipperSource {
 public:
  virtual ~ShipperSource() = default;

  virtual const raft::LogReader& log() const = 0;
  virtual Index log_first() const = 0;
  // Returns the calendar of the applied state, which must not be empty.
  virtual store::Calendar calendar() const = 0;
  // The history may get its id at any time.
  virtual ClusterHistory history() const = 0;
  virtual Membership membership() const = 0;
  virtual uint64_t Random() = 0;
};

struct ShipperOptions {
  ClusterId cluster;
  uint64_t full_every_ms = 0;
  uint64_t file_bytes = kChangesFileBytes;
  // A copy is also due once the changes since the last one are this large, and four times as large
  // as that copy. This bounds how long a restore takes.
  uint64_t changes_bytes_min = 256 << 20;
};

// All functions may wait for the place. Not thread-safe.
class Shipper {
 public:
  // The pointers must outlive this object.
  Shipper(const ShipperOptions& options, Place* place, ShipperSource* source)
      : options_(options), place_(place), source_(source) {}

  // Makes the next call look at the place again. Call it whenever this member begins to lead.
  void Forget();

  // Writes the log up to the state `applied`. If the place holds no series of this history that this
  // log continues, begins a new one. To find the right series, `applied` must include all that any
  // member has shipped, which a read barrier ensures.
  Status Ship(const store::AppliedRecord& applied);
  // Ships, and then records that the series is complete as of `clock_ms`, by the cluster's clock.
  // Read that clock before a read barrier, and `applied` after it.
  StatusOr<Latest> ShipAndMark(const store::AppliedRecord& applied, uint64_t clock_ms);

  // The rest holds after ShipAndMark has succeeded.
  const std::string& series() const { return series_; }
  // Returns the last entry in the series. The log must keep it, and all after it.
  Index end() const { return last_file_.last.none() ? next_ - 1 : last_file_.last; }
  const std::vector<FullCopy>& copies() const { return copies_; }
  // A copy must not be written before Ship has succeeded with its state.
  bool IsCopyDue(uint64_t clock_ms) const;
  uint64_t bytes_written() const { return bytes_written_; }

 private:
  // Says how stored entries compare with this member's log.
  enum class Match { kSame, kDifferent, kUnknown };

  Status FindSeries(const store::AppliedRecord& applied);
  // Compares the end of a series with the log, and sets `last` to its last file.
  StatusOr<Match> MatchSeries(const std::string& series, Index applied, ChangesFile* last);
  StatusOr<Match> MatchFile(const std::string& series, const ChangesFile& file, Index applied);
  // Returns whether a copy of this node has added other entries to the series.
  StatusOr<bool> HasOtherWriter(Index applied);
  Status LeaveSeries(const store::AppliedRecord& applied);
  Status UpdateLabel();
  StatusOr<bool> ContinuesCopies(const std::string& series, Index end, Index applied);
  Status BeginSeries(const store::AppliedRecord& applied);
  // Reads entries that are applied. Returns kOutOfRange if the log no longer has them.
  StatusOr<std::vector<Entry>> ReadLog(Index from, Index to, uint64_t bytes_max) const;
  // Writes one file. Returns false if no command is left up to `applied`.
  StatusOr<bool> ShipFile(Index applied);
  // Counts what the place holds after `copy`, whichever member has shipped it.
  Status CountBytesSince(const FullCopy& copy);

  const ShipperOptions options_;
  Place* const place_;
  ShipperSource* const source_;

  std::string series_;  // empty: not known
  std::set<std::string> diverged_from_;
  std::optional<Label> labelled_;  // what UpdateLabel last wanted to store; none: it must look
  Index stored_end_;               // the last entry that was seen in the series, whoever wrote it
  Index next_;
  ChangesFile last_file_;
  std::vector<FullCopy> copies_;
  uint64_t bytes_since_copy_ = 0;
  uint64_t bytes_written_ = 0;
};

// Writes a full copy of the state `header`, whose bytes `produce` gives. Thread-safe.
Status WriteFullCopy(Place* place, const std::string& series, const store::SnapshotHeader& header,
                     const std::function<Status(const store::WritePiece&)>& produce);

}  // namespace raftkv::backup
