// Writes a member's committed log to a place, and says when a full copy is due.
//
// It has no threads and no clock, so the simulator runs it too. Whoever leads uses one. Members
// share nothing but the place: a new leader looks where the series ends, and goes on from there.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backup/format.h"
#include "backup/ownership.h"
#include "backup/place/place.h"
#include "common/status.h"
#include "raft/log_reader.h"
#include "store/records/applied_record.h"

namespace raftkv::backup {

// Counts the voters that would write with this member's key, and those that would not.
struct KeyVotes {
  size_t same = 1;
  size_t other = 0;
};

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
  // Returns the applied index after a new read barrier, or none if time stands still during a call.
  virtual StatusOr<Index> CatchUp() { return Index(); }
  // Returns whether this member no longer leads in the term in which it began the round.
  virtual bool is_deposed() const { return false; }
  // Returns the series of this history that this member has ever seen in the place.
  virtual std::set<std::string> seen_series() const { return {}; }
  virtual Site site() const { return {membership(), NodeId(), {}}; }
  virtual raft::Lineage lineage() const { return {}; }
  virtual bool is_accepted() const { return false; }  // as in Label
  virtual KeyVotes key_votes() const { return {}; }
};

struct ShipperOptions {
  ClusterId cluster;
  uint64_t full_every_ms = 0;
  uint64_t file_bytes = kChangesFileBytes;
  // A copy is also due once the changes since the last one are this large before compression, and
  // take four times the space of that copy. This bounds how long a restore takes.
  uint64_t changes_bytes_min = 256 << 20;
  // While nothing changes, rounds use the place only this often. 0: every round uses it.
  uint64_t quiet_ms = 0;
};

// All functions that return a Status may wait for the place. Not thread-safe.
class Shipper {
 public:
  // The pointers must outlive this object.
  Shipper(const ShipperOptions& options, Place* place, ShipperSource* source)
      : options_(options), place_(place), source_(source) {}

  // Makes the next call look at the place again. Call it whenever this member begins to lead.
  void Forget() { at_ = {}; }
  // Makes the next call leave the present series for good.
  void Abandon();

  // Writes the log up to the state `applied`. If the place holds no series of this history that this
  // log continues, begins a new one. `applied` must have been read after a read barrier. Returns
  // kCancelled if the series has gone past it since.
  Status Ship(const store::AppliedRecord& applied);
  enum class Marking { kIfDue, kNow, kLast };
  // Ships, and then records that the series is complete as of `clock_ms`, by the cluster's clock.
  // Read that clock before a read barrier, and `applied` after it. Returns the newest mark.
  StatusOr<Latest> ShipAndMark(const store::AppliedRecord& applied, uint64_t clock_ms,
                               Marking marking = Marking::kIfDue);
  // For a member that stops, in any role: adds what it has applied to `series`, which is known to
  // reach `shipped`. `applied` need not follow a read barrier, so this never begins a series.
  Status ShipRest(const std::string& series, Index shipped, const store::AppliedRecord& applied);

  // The rest holds after ShipAndMark has succeeded.
  const std::string& series() const { return at_.series; }
  // Returns the last entry in the series. The log must keep it, and all after it.
  Index end() const { return last_file().last.none() ? at_.next - 1 : last_file().last; }
  const std::vector<FullCopy>& copies() const { return at_.copies; }
  // A copy must not be written before Ship has succeeded with its state.
  bool IsCopyDue(uint64_t clock_ms) const;
  void OnCopyWritten();
  // Returns whether a listing since the last call has lacked a file, or shown it with another size.
  bool TakeSuspicion() { return std::exchange(is_suspicious_, false); }
  uint64_t TakeBytesWritten() { return std::exchange(bytes_written_, 0); }
  // Returns the series that this log would have continued, but for their key.
  const std::set<std::string>& predecessors() const { return predecessors_; }

  // The next mark records these two, so that the next leader knows them.
  void SetReadBack(int64_t time_ms) { at_.mark.latest.read_back_ms = time_ms; }
  void AcceptLoss() { at_.mark.label.lost_ms = 0; }
  int64_t lost_ms() const { return at_.mark.label.lost_ms; }

  // The next mark also records these.
  void SetRetention(uint64_t ms) { at_.mark.label.retention_ms = ms; }
  uint64_t retention_ms() const { return at_.mark.label.retention_ms; }
  // Takes all other series in the place. A later start does not take those for newer than this log.
  void NoteOthers(std::vector<Series> others);
  void TakeOver(const std::string& series);

  // Returns whether the last search for a series has failed because the backup must keep its key.
  bool has_wrong_key() const { return has_wrong_key_; }
  // Returns the series' revision if the last call has found it continued in this member's own term, or
  // else 0. Then this process has come back from a snapshot of its memory.
  int64_t TakeRollback() { return std::exchange(rolled_back_from_, 0); }

 private:
  // Says how stored entries compare with this member's log.
  enum class Match { kSame, kDifferent, kUnknown };

  // Stands for the time of a loss until a round tells the time.
  static constexpr int64_t kLostJustNow = -1;

  // Holds all that is known of the series that is being written.
  struct Position {
    std::string series;  // empty: not known
    Mark mark;           // for the next round; its name is that of the last one
    Index next;
    Index stored_end;  // the last entry that was seen in the series, whoever wrote it
    Index missed;      // the end of the last file that was found missing
    std::vector<FullCopy> copies;
    uint64_t stored_since_copy = 0;
    uint64_t saved_since_copy = 0;  // by compression, as far as this member knows
    Index marked;                   // the applied index of the last round, if that has succeeded
    uint64_t next_mark_ms = 0;
    uint64_t next_listing_ms = 0;
  };

  const ChangesFile& last_file() const { return at_.mark.latest.last_file; }

  // These are in shipper_series.cc.
  Status FindSeries(const store::AppliedRecord& applied);
  Status CheckKey(const std::vector<Series>& own);
  void UpdateKnown();
  // Returns an empty mark if the series has none that can be read.
  StatusOr<Mark> MarkOf(const std::string& series);
  // Returns whether more is left of the series than the one file that was on its way when the rest
  // disappeared.
  StatusOr<bool> IsStillThere(const std::string& series);
  bool HasOwnKey(const Label& label) const;
  // Sets the mark's last file to the last one in the place. Returns false if there is none.
  StatusOr<bool> FindEnd(const std::string& series, Mark* mark);
  // Calls FindEnd, and compares that end with the log.
  StatusOr<Match> MatchSeries(const std::string& series, Index applied, Mark* mark);
  StatusOr<Match> MatchEnd(const std::string& series, const ChangesFile& last, Index applied);
  StatusOr<Match> MatchFile(const std::string& series, const ChangesFile& file, Index applied);
  void ContinueSeries(const std::string& series, Mark mark);
  Status BeginSeries(const store::AppliedRecord& applied, Label label);
  Status LeaveSeries(const store::AppliedRecord& applied);

  // Reads entries that are applied. Returns kOutOfRange if the log no longer has them.
  StatusOr<std::vector<Entry>> ReadLog(Index from, Index to, uint64_t bytes_max) const;
  // Returns the entries for one file. Those after the last command change no data, and are left out.
  StatusOr<std::vector<Entry>> ReadBatch(Index from, Index applied) const;
  // Looks whether the series still ends where this member left it.
  Status CheckEnd(const store::AppliedRecord& applied);
  Status ShipFiles(Index applied);
  Status TakeCopies(std::vector<FullCopy> copies);
  Status WriteMark(const store::AppliedRecord& applied, uint64_t clock_ms, uint64_t quiet_ms);

  const ShipperOptions options_;
  Place* const place_;
  ShipperSource* const source_;

  Position at_;
  std::set<std::string> abandoned_;
  std::set<std::string> predecessors_;
  std::optional<std::vector<Series>> others_;
  bool has_wrong_key_ = false;
  int64_t rolled_back_from_ = 0;
  bool is_suspicious_ = false;
  uint64_t bytes_written_ = 0;
};

}  // namespace raftkv::backup
