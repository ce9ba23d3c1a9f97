// Simulates a disk that can lose power. Synced data is safe. Chance decides which unsynced data is
// kept.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/rng.h"

namespace raftkv::sim {

// Says how a disk operation ended.
enum class DiskResult {
  kOk,
  kNotFound,
  kExists,
  kNotEmpty,
  kIoError,
  kNoSpace,
  kShort  // only from the fault hook, for a read: return only a part of the data
};

enum class DiskOp : uint8_t {
  kCreate,
  kWrite,
  kSync,
  kTruncate,
  kRead,
  kRename,
  kLink,
  kDelete,
  kMakeDir,
  kDeleteDir,
  kSyncDir
};

// Lists the kinds of crashes. They differ in what is kept of pages that were written, but not
// synced.
enum class CrashKind {
  kProcess,  // only the process ends: nothing is lost
  kPower,    // only the first unsynced pages of each file are kept; the last one may be torn
  kHarsh,    // any of the pages are kept, some only in part, with zeros in the holes
};

// Holds a file or directory, independent of its names.
struct Inode {
  bool is_directory = false;
  std::string data;                // what a reader sees
  std::string synced;              // what is durable
  std::set<uint64_t> dirty_pages;  // pages that may differ between the two
};
using InodePtr = std::shared_ptr<Inode>;

// Summarizes a disk's operations, so that runs can be compared.
struct DiskTrace {
  uint64_t hash = 0;
  uint64_t operations = 0;
};

// This class is not thread-safe. Names are absolute paths; "/" always exists.
//
// For each file, the disk keeps two versions, as written and as synced, and the set of pages in
// which they may differ. Names are handled separately: the entries of a directory become durable
// when the directory is synced. Until then, a crash keeps only a part of the changes. POSIX
// promises no more.
class SimDisk {
 public:
  // Creates an empty disk. `page_bytes` is the unit in which data is lost or kept. A torn page is
  // cut at a multiple of 512 bytes, or anywhere if the page is no larger than that.
  SimDisk(uint64_t seed, uint32_t page_bytes);

  // --- File system operations. ---
  DiskResult Create(const std::string& path, InodePtr* out);  // empties an existing file
  DiskResult Open(const std::string& path, InodePtr* out);
  DiskResult Write(const std::string& path, Inode* file, uint64_t offset, std::string_view bytes);
  DiskResult Sync(const std::string& path, Inode* file);
  DiskResult Truncate(const std::string& path, Inode* file, uint64_t size);
  DiskResult Read(const std::string& path, const Inode& file, uint64_t offset, size_t n,
                  std::string_view* out);
  DiskResult Rename(const std::string& from, const std::string& to);
  DiskResult Link(const std::string& from, const std::string& to);
  DiskResult Delete(const std::string& path);
  DiskResult MakeDir(const std::string& path);
  DiskResult DeleteDir(const std::string& path);
  DiskResult SyncDir(const std::string& path);
  DiskResult List(const std::string& path, std::vector<std::string>* names) const;
  InodePtr Find(const std::string& path) const;  // null when there is none
  bool dead() const { return dead_; }

  // --- Faults. ---
  // Makes every operation fail until Restart.
  void Kill() { dead_ = true; }
  // Lets `changes` more operations other than reads happen, and kills the disk at the next one.
  void KillAfter(uint64_t changes) { changes_left_ = changes; }
  // Kills the disk at the next sync that could tear a file with `part` in its path, also after a Restart.
  void KillAtSyncOf(std::string part) { fatal_syncs_.insert(std::move(part)); }
  void SpareSyncs() { fatal_syncs_.clear(); }
  // Decides whether an operation fails; kOk lets it happen. A failed sync marks its pages as clean
  // although they are not durable (Rebello et al., 2020). A failed write writes a part of its data.
  // Null means that nothing fails.
  using FaultHook = std::function<DiskResult(DiskOp op, const std::string& path)>;
  void SetFaultHook(FaultHook hook) { fault_hook_ = std::move(hook); }
  // Makes every read of one file fail; "" for none.
  void SetUnreadable(std::string path) { unreadable_ = std::move(path); }
  // Sets the size of the disk in bytes.
  static constexpr uint64_t kUsualSize = uint64_t{1} << 40;
  void SetSize(uint64_t bytes) { size_ = bytes; }
  // Sets a further limit, which free_bytes does not show; 0 means none.
  void SetCapacity(uint64_t bytes) { capacity_ = bytes; }
  uint64_t free_bytes() const {
    return size_ == kUsualSize ? size_ : size_ - std::min(size_, bytes());
  }
  // Returns the most that a disk with a limit has held after a write, since the last call.
  uint64_t TakePeakBytes() { return std::exchange(peak_bytes_, 0); }
  // Returns whether a write failed for lack of space since the last Restart.
  bool was_full() const { return was_full_; }
  // Flips one bit of a file, in both versions. Does nothing if the file is empty.
  void FlipBit(const std::string& path, uint64_t bit);
  // Makes everything that was written durable, as happens on a machine that runs long enough.
  void SyncEverything();
  // Cuts a file to its first `size` bytes, durably.
  void LoseTail(const std::string& path, uint64_t size);
  // CopyOf copies the files in a directory, as they are read now. PutBack replaces the files in a
  // directory by such a copy, durably.
  using Copy = std::map<std::string, std::string>;
  Copy CopyOf(const std::string& directory) const;
  void PutBack(const std::string& directory, const Copy& copy);
  void Lose(const std::string& path);

  // Makes the disk work again, with what a crash of this kind leaves.
  void Restart(CrashKind kind);

  // Returns the summary of all operations since the start, except those on a dead disk.
  const DiskTrace& trace() const { return trace_; }
  uint64_t bytes() const;
  std::vector<std::string> Files() const;
  // Returns whether the file is safe from a power loss: its data and its name are durable.
  bool IsDurable(const std::string& path) const;

 private:
  // Describes a change of names that is not durable yet.
  struct NameChange {
    enum class Kind { kAdd, kRemove, kRename } kind;
    std::string path;
    std::string to;  // for kRename
    InodePtr inode;  // for kAdd
  };
  using Names = std::map<std::string, InodePtr>;

  // Runs before every operation. If the result is not kOk, it is the result of the operation.
  DiskResult Begin(DiskOp op, const std::string& path, uint64_t offset, uint64_t bytes);
  void Change(NameChange change);
  static void Apply(const NameChange& change, Names* names);
  bool HasChildren(const std::string& path) const;
  void LosePages(CrashKind kind, Inode* file);
  void LoseNames(CrashKind kind);
  uint64_t TornAt(uint64_t bytes);

  const uint32_t page_bytes_;
  Rng rng_;
  Names names_;
  Names durable_names_;
  std::vector<NameChange> name_changes_;  // oldest first
  bool dead_ = false;
  bool was_full_ = false;
  uint64_t size_ = kUsualSize;
  uint64_t peak_bytes_ = 0;
  uint64_t changes_left_ = UINT64_MAX;
  uint64_t capacity_ = 0;
  FaultHook fault_hook_;
  std::string unreadable_;
  std::set<std::string> fatal_syncs_;
  DiskTrace trace_;
};

}  // namespace raftkv::sim
