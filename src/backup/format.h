// Names, encodes and decodes the files of a continuous backup (docs/reference/backup-format.md).
//
// A place holds series. A series is one unbroken stretch of one cluster's log, with full copies of
// the state along it:
//
//   SERIES/full/INDEX-TERM-REVISION-CLOCK.snap   a backup file, as `raftkvctl snapshot save` makes
//   SERIES/changes/LAST-FIRST                    committed log entries
//   SERIES/latest                                how far the series goes, and as of when
//   SERIES/history                               whose series it is
//
// Only the last two change. Files of changes may overlap, and then agree, so it does no harm if a
// deposed leader still writes for a moment.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids/cluster_history.h"
#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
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
inline std::string LatestPath(const std::string& series) { return series + "/latest"; }
inline std::string LabelPath(const std::string& series) { return series + "/history"; }

// Names a full copy by the state in it.
struct FullCopy {
  LogPosition position;
  int64_t revision = 0;
  uint64_t clock_ms = 0;  // the stamp of its last command
  uint64_t bytes = 0;     // not part of the name

  std::string Name() const;
  std::string Path(const std::string& series) const { return CopiesFolder(series) + "/" + Name(); }
  static std::optional<FullCopy> Parse(std::string_view name);
};

// Names a file of changes. Names sort by the last entry, which is always a command.
struct ChangesFile {
  Index first;
  Index last;          // none: there is no such file
  uint64_t bytes = 0;  // not part of the name

  std::string Name() const;
  std::string Path(const std::string& series) const { return ChangesFolder(series) + "/" + Name(); }
  static std::optional<ChangesFile> Parse(std::string_view name);
};

struct Changes {
  store::Calendar calendar;  // as it was when the file was written
  std::vector<Entry> entries;
};

// What the file `latest` says. Without it, nobody could tell that the newest files are missing, or
// that a cluster without changes is still backed up.
struct Latest {
  ChangesFile last_file;
  std::string newest_copy;  // its name; empty: there is none yet
  int64_t revision = 0;
  // The series holds every write that was acknowledged before this time of the cluster's clock.
  uint64_t clock_ms = 0;
  store::Calendar calendar;  // not empty

  int64_t time_ms() const { return static_cast<int64_t>(clock_ms) + calendar.offset_ms(); }
};

// What the file `history` says. Older versions neither write nor read it.
struct Label {
  ClusterHistory history;
  std::set<std::string> peer_urls;  // of all members
  // Series that may have the same history id, but hold entries that this log never had. That
  // happens when a copy of a data directory is started.
  std::set<std::string> diverged_from;

  bool operator==(const Label&) const = default;
};
std::set<std::string> PeerUrlsOf(const Membership& membership);

// A file of changes ends after about this much. One entry may make it larger, up to the second size.
inline constexpr uint64_t kChangesFileBytes = 16 << 20;
inline constexpr uint64_t kChangesFileBytesMax = 256 << 20;
inline constexpr uint64_t kLatestBytesMax = 1 << 20;
inline constexpr uint64_t kLabelBytesMax = 1 << 20;

// The decoders return kCorruption for a file that is cut off or altered, and kFailedPrecondition for
// one that a newer version wrote. Their messages don't name the file.
std::string EncodeChanges(const Changes& changes);
StatusOr<Changes> DecodeChanges(const ChangesFile& file, std::string_view bytes);
std::string EncodeLatest(const Latest& latest);
StatusOr<Latest> DecodeLatest(std::string_view bytes);
std::string EncodeLabel(const Label& label);
StatusOr<Label> DecodeLabel(std::string_view bytes);

}  // namespace raftkv::backup
