// Finds out what a place holds, and which moments can be restored from it. It goes by the names of
// files; only verify.h reads them all.
#pragma once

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

// These read and check one file. Errors name it.
StatusOr<Changes> ReadChanges(Place* place, const std::string& series, const ChangesFile& file);
StatusOr<Latest> ReadLatest(Place* place, const std::string& series);
StatusOr<Label> ReadLabel(Place* place, const std::string& series);
// Returns `status` with a message that names the file, if the file is at fault.
Status AboutFile(const Place& place, const std::string& path, const Status& status);

// Describes a state that can be restored.
struct Moment {
  int64_t time_ms = 0;
  int64_t revision = 0;  // 0: not known
};
std::string Describe(const Moment& moment);

struct Series {
  std::string name;
  ClusterId cluster;
  std::vector<FullCopy> copies;
  std::vector<ChangesFile> changes;
  std::optional<Latest> latest;
  Status latest_fault;       // why there is no `latest`
  store::Calendar calendar;  // the newest that was found; empty if no file could be read
  // Without its file, the label has only the cluster id, and the peer URLs of the newest full copy.
  Label label;
  bool has_label = false;
  Status label_fault;  // a missing file is no fault

  HistoryId id() const { return label.history.id; }
  bool HasOrHadCopy() const { return !copies.empty() || (latest && !latest->newest_copy.empty()); }
  // Returns the last entry that the series should have.
  Index end() const;
  // Returns the last entry that its files of changes lead to from the state at `index`.
  Index Reach(Index index) const;
  // Returns the file that is missing after `index`, which must be before end(). In truth it may have
  // been several.
  ChangesFile MissingAfter(Index index) const;
  Moment MomentOf(const FullCopy& copy) const;
  uint64_t bytes() const;
};

// Lists the files of a series, and reads `latest`. A writer may be at work meanwhile.
StatusOr<Series> ReadSeries(Place* place, const std::string& name);
// Works like ReadSeries, but lists the many files of changes only if `latest` can't be used.
StatusOr<Series> ReadOutline(Place* place, const std::string& name);
// Returns the series whose names begin with `prefix` and that have or had a full copy, oldest first.
// Returns kNotFound if there is none.
StatusOr<std::vector<Series>> ReadCatalog(Place* place, const std::string& prefix = "");

// Holds a stretch of a series in which every moment can be restored.
struct Span {
  Moment from;
  Moment to;
};

struct Survey {
  std::vector<Span> spans;
  std::vector<std::string> faults;  // each names a file
};

// Says what can be restored if the files that are there are intact.
StatusOr<Survey> SurveySeries(Place* place, const Series& series);
// Returns what is wrong with `latest`, with the copy that it names, or with the label.
std::vector<std::string> FaultsOfOutline(const Place& place, const Series& series);

}  // namespace raftkv::backup
