// Logs the changes that a node has not synced to disk, and undoes them to simulate a power cut.
//
// The shim (shim.cc) is loaded into the node, and notes the old state before each change. When the
// node syncs a file or a directory, the notes about it no longer count. After a kill, everything is
// still in the page cache. Undoing the unsynced changes, or some of them, leaves the disk as a
// power cut would.
//
// The log is a file that outlives the node's process. It holds records of varying length, each with
// its length in front. A record that is cut off belongs to a change that did not begin.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/rng.h"
#include "common/status.h"

namespace raftkv::torture {

// The exit code of a node whose shim could not note a change.
constexpr int kShimGaveUp = 117;

enum class UndoKind : uint8_t {
  kBytes = 1,  // `bytes` were at `offset` of file `inode`, which was `size` long
  kCreate,     // there was no `path`
  kRename,     // `path` was called `other`; what was called `path`, if anything, is at `saved`
  kUnlink,     // `path` is kept at `saved`
  kMkdir,      // there was no directory `path`
  kRmdir,      // there was an empty directory `path`
  kSync,       // file or directory `inode`: changes before `sequence` are on disk
};

struct UndoRecord {
  UndoKind kind = UndoKind::kBytes;
  uint64_t sequence = 0;
  uint64_t inode = 0;  // the file's inode, or the directory's for a change of names
  uint64_t offset = 0;
  uint64_t size = 0;
  std::string path;
  std::string other;
  std::string saved;
  std::string bytes;
};

std::string EncodeUndo(const UndoRecord& record);

// Returns the records of the changes that are not synced yet, in order.
StatusOr<std::vector<UndoRecord>> ReadUndoLog(const std::string& path);

struct PowerCut {
  uint64_t files = 0;    // files that lost something
  uint64_t changes = 0;  // changes that were undone
  uint64_t kept = 0;     // unsynced changes that were kept
};

// Undoes the changes that `log` lists for the files below `directory`, and empties the log. The
// node must not be running. As `rng` decides, each file may keep its first unsynced changes, the
// last of them torn. The first changes of names in directories may be kept too.
StatusOr<PowerCut> CutPower(const std::string& log, const std::string& directory, Rng* rng);

}  // namespace raftkv::torture
