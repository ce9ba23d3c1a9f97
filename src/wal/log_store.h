// Keeps the Raft log and hard state in RocksDB. LogStore reads and verifies them, and builds the
// batches that change them; the log writer writes and syncs the batches (src/wal/log_writer.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <rocksdb/write_batch.h>

#include "common/status.h"
#include "common/types.h"
#include "raft/core.h"
#include "raft/log_reader.h"
#include "raft/persistent_state.h"
#include "store/engine/engine.h"

namespace raftkv::wal {

// Describes the log as the node found it at its start, after all of it was verified.
struct RecoveredLog {
  HardState hard_state;
  Membership membership;                   // the configuration as of `before_first`
  std::vector<raft::ConfigEntry> configs;  // configuration entries in the log, in order
  Index first;                             // first > last when the log is empty
  Index last;
  LogPosition before_first;  // 0 if the log was never cut
  std::vector<raft::TermRun> terms;
  uint64_t bytes = 0;  // the size of all payloads
  raft::Lineage lineage = {};
};

// Returns where the log ends: the position of its last entry, or if it is empty, the position at
// which it was cut.
LogPosition EndOf(const RecoveredLog& log);

// Returns the state that a core starts from when the state machine is at `applied`.
raft::PersistentState StartingState(const RecoveredLog& log, const LogPosition& applied);

// The functions that read are thread-safe. Only the log writer's thread may call AddToBatch.
class LogStore : public raft::LogReader {
 public:
  // Uses the log in `engine`, which must outlive this object.
  explicit LogStore(store::Engine* engine) : engine_(engine) {}

  // Returns the raft_meta records of a node that has never run, for Engine::Bootstrap. If its
  // applied state comes from a backup, the log begins at `start`, where `membership` is in force,
  // with a matching hard state.
  static std::vector<std::pair<std::string, std::string>> BootstrapRecords(
      const Membership& membership, const LogPosition& start = {},
      const HardState& hard_state = {});

  // Reads every entry once and verifies the log. Call this once, before anything is added to a
  // batch. Ignores entries below the first, which are left over from a cut. Checks that:
  //
  //   - entries are contiguous from the durable first index, and terms never decrease,
  //   - each entry's version, index and CRC are right, and configuration entries can be read,
  //   - the hard state is not older than the last entry's term.
  //
  // Returns kCorruption for any violation, with a message that names the index and says what to do.
  // Returns kCancelled if `stop` is requested. `on_command` is called for each entry with a
  // command, in order.
  using OnCommand = std::function<void(LogPosition, std::string_view command)>;
  StatusOr<RecoveredLog> Recover(const std::stop_token& stop = {},
                                 const OnCommand& on_command = nullptr);

  // Reads the configuration at the log's start, but not the log.
  StatusOr<Membership> BaseMembership() const;

  // Checks that applied state at the position `applied` belongs to the log that Recover found.
  // Returns kCorruption, with a message that says what to do, when the log ends before that
  // position, begins after it, or has another term there.
  Status CheckApplied(const LogPosition& applied, const RecoveredLog& log) const;

  Status Read(Index from, Index to, uint64_t bytes_max, std::vector<Entry>* out) const override;

  // Adds to `batch` what makes `task` durable: the snapshot that replaces the log, the log's new
  // start, the removal of entries from truncate_from on, new entries, and the hard state. Entries
  // are removed by point deletes, never SingleDelete (it resurrected entries). The batch must be
  // written, because the next call relies on it. Aborts on a task that Recover would refuse.
  Status AddToBatch(const raft::AppendTask& task, rocksdb::WriteBatch* batch);

  // Writes and syncs `hard_state` outside of any batch, for a start at which the fence
  // (src/wal/fence.h) has a later term or vote than the database. `hard_state` must not be older
  // than what Recover found. Call this after Recover, before anything is added to a batch.
  Status RestoreHardState(const HardState& hard_state);
  // Returns the hard state as of the last task added to a batch.
  const HardState& hard_state() const { return hard_state_; }

  // Returns the index below which all entries are deleted.
  Index deleted_to() const { return deleted_to_; }
  // Returns whether there are entries below the log's start that are not deleted.
  bool HasCutEntries() const { return deleted_to_ < first_; }
  // Returns whether HasCutEntries() is true, or there are tables that hold only deleted entries.
  bool HasLeftovers() const { return HasCutEntries() || has_whole_tables_; }
  // Deletes a bounded part of what HasLeftovers reports. Call this only once the batch that moved
  // the start is on disk. Deletions that a crash undoes are repeated after the next start.
  Status DeleteLeftovers();

 private:
  Status RecoverEntries(const std::stop_token& stop, const OnCommand& on_command,
                        RecoveredLog* log) const;
  StatusOr<Index> FindLeftovers(Index first) const;
  Status Install(const raft::AppendTask& task, rocksdb::WriteBatch* batch);
  Status MoveStart(const LogPosition& before_first, const Membership& membership,
                   rocksdb::WriteBatch* batch);
  Status Truncate(Index from, rocksdb::WriteBatch* batch);
  Status DeleteOneWholeTable();

  store::Engine* const engine_;
  bool recovered_ = false;
  // The log's first and last index as of the last task added to a batch. That batch may not be
  // written yet.
  Index first_;
  Index last_;
  Index deleted_to_;               // the entries below this index are deleted
  bool has_whole_tables_ = false;  // tables that hold only deleted entries may still exist
  HardState hard_state_;
};

}  // namespace raftkv::wal
