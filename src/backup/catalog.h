// Finds out what a place holds, from the names of its files and the newest marks.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/format.h"
#include "backup/place/place.h"
#include "common/status.h"

namespace raftkv::backup {

// Returns whether an error is about one file, rather than about reaching the place.
bool IsFaultOfFile(const Status& status);

// These return the files of a series in the order of the log, and pass over other files.
StatusOr<std::vector<FullCopy>> ListCopies(Place* place, const std::string& series);
StatusOr<std::vector<ChangesFile>> ListChanges(Place* place, const std::string& series,
                                               Index last_from = {});
// Returns the newest first.
StatusOr<std::vector<MarkName>> ListMarks(Place* place, const std::string& series);

// Both take files in the order of a listing. The first returns those that lie within no other. The
// second returns files that lead on from the state at `index`, as far as there is no gap.
std::vector<ChangesFile> Outermost(const std::vector<ChangesFile>& files);
std::vector<ChangesFile> ChainAfter(const std::vector<ChangesFile>& files, Index index);

// Reads and checks one file. Errors name it.
StatusOr<Changes> ReadChanges(Place* place, const std::string& series, const ChangesFile& file);
// Returns `status` with a message that names the file, if the file is at fault.
Status AboutFile(const Place& place, const std::string& path, const Status& status);

// Describes a state that can be restored.
struct Moment {
  int64_t time_ms = 0;   // 0: not known
  int64_t revision = 0;  // 0: not known
};
std::string Describe(const Moment& moment);

struct Series {
  std::string name;
  ClusterId cluster;
  std::vector<FullCopy> copies;
  std::vector<ChangesFile> changes;
  MarkName mark_name;  // of the newest, even if that can't be read
  std::optional<Latest> latest;
  Status latest_fault;       // why there is no `latest`
  store::Calendar calendar;  // the newest that was found; empty if no file could be read
  // Without a mark, the label has only the cluster id, and the peer URLs of the newest full copy.
  Label label;
  bool has_label = false;

  HistoryId id() const { return label.history.id; }
  bool HasOrHadCopy() const { return !copies.empty() || (latest && !latest->newest_copy.empty()); }
  // Returns whether it can't be read although nothing is lost: it has another key, or was archived.
  bool is_locked() const;
  int64_t BeganMs() const;  // as its name says
  // Returns the latest time of day at which it is known to have been written.
  int64_t LastTimeMs() const;
  // Returns whether this series is the later of the two, without trusting any clock. It is if both are of one
  // log and this one goes further, or if its cluster has seen `other` and nobody has written to that since.
  bool Supersedes(const Series& other) const;
  // Returns the last entry that the series should have.
  Index end() const;
  // Returns the last entry that the newest mark covers.
  Index committed() const {
    return std::max(mark_name.index, latest ? latest->last_file.last : Index());
  }
  // Returns the last entry that its cluster is known to have committed. That is beyond end() if, for example,
  // the series begins with a full copy and has no changes yet.
  Index last() const { return std::max(end(), committed()); }
  // Returns the last entry that its files of changes lead to from the state at `index`.
  Index Reach(Index index) const;
  // Returns the file that is missing after `index`, which must be before end(). In truth it may have
  // been several.
  ChangesFile MissingAfter(Index index) const;
  Moment MomentOf(const FullCopy& copy) const;
  uint64_t bytes() const;
};

Status ErrMissingAfter(const Place& place, const Series& series, Index index);

// Reads only what the newest mark says.
StatusOr<Series> ReadMarks(Place* place, const std::string& name);
// Does that for all series of one cluster id.
StatusOr<std::vector<Series>> ReadAllMarks(Place* place, ClusterId cluster);
// Also lists their changes after the newest mark, and adds the marks of the other series that this
// cluster is permitted to read.
StatusOr<std::vector<Series>> ReadAllEnds(Place* place, ClusterId cluster);
// Also lists the files of the series. A writer may be at work meanwhile.
StatusOr<Series> ReadSeries(Place* place, const std::string& name);
// Works like ReadSeries, but lists the many files of changes only if `latest` can't be used.
StatusOr<Series> ReadOutline(Place* place, const std::string& name);
// Returns the outlines of all series but `own`. Those in `known` that had a copy are not read again.
StatusOr<std::vector<Series>> ReadOtherOutlines(Place* place, const std::string& own,
                                                const std::vector<Series>& known = {});
// Returns the series whose names begin with `prefix` and that have or had a full copy, oldest first.
// Returns kNotFound if there is none.
StatusOr<std::vector<Series>> ReadCatalog(Place* place, const std::string& prefix = "");

// Returns what is wrong with the newest mark, or with the copy that it names.
std::vector<std::string> FaultsOfOutline(const Place& place, const Series& series);

}  // namespace raftkv::backup
