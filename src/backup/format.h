// Names, encodes and decodes the files of a continuous backup (docs/reference/backup-format.md).
//
// A place holds series. A series is one unbroken stretch of one cluster's log, with full copies of
// the state along it:
//
//   SERIES/full/INDEX-TERM-REVISION-CLOCK.snap   a backup file, as `raftkvctl snapshot save` makes
//   SERIES/changes/LAST-FIRST                    committed log entries
//   SERIES/marks/INDEX-NUMBER-TIME               whose series it is, how far it goes, and as of when
//
// No file needs to be written twice, because buckets for backups often forbid that. Files of changes
// may overlap, and then agree, so it does no harm if several members write for a moment.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids/cluster_history.h"
#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "raft/lineage.h"
#include "store/records/calendar.h"

namespace raftkv::backup {

struct SeriesName {
  ClusterId cluster;
  int64_t began_ms = 0;  // since 1970, in whole seconds
};
std::string NameSeries(const SeriesName& name, uint32_t random);
std::optional<SeriesName> ParseSeriesName(std::string_view name);

inline std::string CopiesFolder(const std::string& series) { return series + "/full"; }
inline std::string ChangesFolder(const std::string& series) { return series + "/changes"; }
inline std::string MarksFolder(const std::string& series) { return series + "/marks"; }
inline std::string TrialsFolder(const std::string& series) { return series + "/trials"; }
// Format 1 has this one file in place of marks.
inline std::string LatestPath(const std::string& series) { return series + "/latest"; }

// Holds what a listing says of a file, beside its name.
struct Stored {
  uint64_t bytes = 0;
  int64_t modified_ms = 0;
  bool is_archived = false;

  bool operator==(const Stored&) const = default;
};

// Names a full copy by the state in it.
struct FullCopy {
  LogPosition position;
  int64_t revision = 0;
  uint64_t clock_ms = 0;  // the stamp of its last command
  Stored stored = {};

  std::string Name() const;
  std::string Path(const std::string& series) const { return CopiesFolder(series) + "/" + Name(); }
  static std::optional<FullCopy> Parse(std::string_view name);
};

// Names a file of changes. Names sort by the last entry, which is always a command.
struct ChangesFile {
  Index first;
  Index last;  // none: there is no such file
  Stored stored = {};

  bool Has(Index index) const { return first <= index && index <= last; }
  std::string Name() const;
  std::string Path(const std::string& series) const { return ChangesFolder(series) + "/" + Name(); }
  static std::optional<ChangesFile> Parse(std::string_view name);
};

struct Changes {
  store::Calendar calendar;  // as it was when the file was written
  std::vector<Entry> entries;

  uint64_t bytes() const;
};

// Says how far a series goes. Without it, nobody could tell that the newest files are missing, or
// that a cluster without changes is still backed up.
struct Latest {
  ChangesFile last_file;
  std::string newest_copy;  // its name; empty: there is none yet
  int64_t revision = 0;
  // The series holds every write that was acknowledged before this time of the cluster's clock.
  uint64_t clock_ms = 0;
  store::Calendar calendar;  // not empty
  // Format 1 lacks the rest. 0 means none, or not known.
  uint64_t copy_bytes = 0;   // of the newest copy, when it was first listed
  int64_t read_back_ms = 0;  // see ReadBackResult
  uint64_t quiet_ms = 0;     // if nothing changes, the next mark comes only after this time

  int64_t time_ms() const { return static_cast<int64_t>(clock_ms) + calendar.offset_ms(); }
};

// Says whose series it is. Format 1 has no label.
struct Label {
  ClusterHistory history;
  std::set<std::string> peer_urls;  // of all members, also of removed ones
  // Series that may have the same history id, but hold entries that this log never had. That
  // happens when a copy of a data directory is started.
  std::set<std::string> diverged_from;
  std::optional<std::string> key_id;  // see Place::key_id
  // When the cluster found its earlier backup gone from the place; 0 once an operator has accepted it.
  int64_t lost_ms = 0;

  // The marks of older versions lack the rest.
  std::set<std::string> owner = {};  // see Site::addresses
  std::set<std::string> inherited =
      {};  // other series of the same owner, also from its former addresses
  // Related series that are not of this log, each with the number of its newest mark when the owner
  // first saw it. Without any clock, that shows which of two came later.
  std::map<std::string, uint64_t> known = {};
  raft::Lineage lineage = {};
  uint64_t retention_ms = 0;
  bool is_accepted = false;  // an operator has accepted the rollback that began the history
  std::set<std::string> removed_urls = {};  // those of `peer_urls` that no member has any more

  std::set<std::string> MemberUrls() const;  // of the present members
  bool operator==(const Label&) const = default;
};
std::set<std::string> PeerUrlsOf(const Membership& membership);

// Names sort with the newest first, so that one request finds it however many there are. They also
// tell the age of a series to those who lack its key.
struct MarkName {
  Index index;          // the writer's applied entry
  uint64_t number = 0;  // counts the marks of the series; 0: there is no mark
  int64_t time_ms = 0;

  std::string Name() const;
  std::string Path(const std::string& series) const { return MarksFolder(series) + "/" + Name(); }
  static std::optional<MarkName> Parse(std::string_view name);
};

// Each round ends by writing a mark.
struct Mark {
  MarkName name;
  Latest latest;
  Label label;
};
// Older marks are deleted. The spare ones have the label if the newest is damaged.
inline constexpr size_t kMarksKept = 3;

// A file of changes ends after about this much. One entry may make it larger, up to the second size.
inline constexpr uint64_t kChangesFileBytes = 16 << 20;
inline constexpr uint64_t kChangesFileBytesMax = 256 << 20;
inline constexpr uint64_t kMarkBytesMax = 2 << 20;

// The decoders return kCorruption for a file that is cut off or altered, and kFailedPrecondition for
// one that a newer version wrote. Their messages don't name the file.
std::string EncodeChanges(const Changes& changes);
StatusOr<Changes> DecodeChanges(const ChangesFile& file, std::string_view bytes);
StatusOr<Latest> DecodeLatest(std::string_view bytes);
std::string EncodeMark(const Mark& mark);
StatusOr<Mark> DecodeMark(std::string_view bytes);  // without its name

}  // namespace raftkv::backup
