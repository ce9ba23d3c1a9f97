// Records what a node has promised in a file outside RocksDB, called the fence. The fence keeps the
// node from breaking its promises after its database lost its end (a damaged or cut WAL, an older
// copy that was put back).
//
// The database itself holds the node's vote and the entries it acknowledged, for as long as the
// disk keeps what was synced. The fence is a second record of them. It costs next to nothing
// because it is seldom synced: for each new term and vote, and whenever the log outgrows the room
// that the last record reserved. The file also notes how far the log is certainly on disk, after
// every sync of the WAL. That note is not synced. It survives if the process is killed, but a power
// failure may lose its last seconds.
//
// docs/reference/on-disk-format.md has the format; docs/internals/durability.md says what the fence protects from, and
// what not.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <rocksdb/env.h>

#include "common/status.h"
#include "common/types.h"
#include "raft/acknowledged.h"

namespace raftkv::wal {

// Holds the content of the file.
struct FenceRecord {
  uint64_t run = 0;  // the start of the node that wrote it (raft::Options::run)
  Term term;
  NodeId vote;
  raft::AckBounds acknowledged;

  bool operator==(const FenceRecord&) const = default;
};

// The file's name in the data directory.
inline constexpr char kFenceFile[] = "fence";

// The log may grow by this many entries before the record is synced again.
inline constexpr uint64_t kFenceReserve = 1 << 16;

// Reads and writes the fence. Not thread-safe. The thread that starts the node owns it first, and
// then the log writer's thread.
class Fence {
 public:
  // Opens the file, or makes it if there is none (a new node, or one from before there were
  // fences). Then durably begins a new run, whose number is higher than that of any earlier one;
  // `now_us`, microseconds since the epoch, ensures that even if an older copy was put back.
  // `on_disk` is where the log ends, all of it on disk (store::Engine::Open has ensured that). The
  // new record holds that position, unless more was acknowledged. Returns kCorruption when no
  // record is intact, and kFailedPrecondition when the file belongs to another node or has a newer
  // format; both messages say what to do. `env` is as in store::EngineOptions.
  static StatusOr<std::unique_ptr<Fence>> Open(const std::string& path, ClusterId cluster,
                                               NodeId node, uint64_t now_us,
                                               LogPosition on_disk = {},
                                               rocksdb::Env* env = nullptr);
  // Returns what Open would find, without beginning a run or changing a byte; nothing when there is
  // no file. Errors as for Open.
  static StatusOr<std::optional<FenceRecord>> Read(const std::string& path, ClusterId cluster,
                                                   NodeId node, rocksdb::Env* env = nullptr);
  ~Fence();
  Fence(const Fence&) = delete;
  Fence& operator=(const Fence&) = delete;

  // Returns the record of the previous run. Its bounds are none when nothing is known.
  const FenceRecord& found() const { return found_; }
  uint64_t run() const { return record_.run; }

  // Makes the record cover the node's term and vote, and a log that ends in `last`. Call this
  // before the write that creates that state, and before any message that relies on it. `owed` is
  // as in raft::AppendTask. Syncs only if it has to. After an error the process must end, as after
  // an error of the log.
  Status Cover(Term term, NodeId vote, LogPosition last, const raft::AckBounds& owed);
  // Notes that the log up to `last` is on disk.
  Status Note(LogPosition last);

  uint64_t syncs() const { return syncs_; }

 private:
  Fence(std::string path, std::unique_ptr<rocksdb::RandomRWFile> file, ClusterId cluster,
        NodeId node);
  Status Load();
  Status Take(std::string bytes);
  Status WriteAt(uint64_t offset, const std::string& bytes);
  Status WriteRecord(const FenceRecord& record);
  std::string Encode(const FenceRecord& record) const;

  const std::string path_;
  const std::unique_ptr<rocksdb::RandomRWFile> file_;
  const ClusterId cluster_;
  const NodeId node_;
  FenceRecord found_;
  FenceRecord record_;     // the record that was synced last
  uint64_t sequence_ = 0;  // record_'s sequence number; its parity selects the slot
  LogPosition noted_;      // on disk for sure; none until noted after record_
  uint64_t syncs_ = 0;
};

}  // namespace raftkv::wal
