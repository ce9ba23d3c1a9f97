// Tracks the log for the core: which entries it has, how far they are durable, committed and
// applied, and which of them are in memory.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "common/membership.h"
#include "common/types.h"
#include "raft/config_history.h"
#include "raft/log_reader.h"
#include "raft/persistent_state.h"
#include "raft/term_run.h"

namespace raftkv::raft {

// Keeps these positions, which move up along the log:
//
//   applied <= applying <= min(commit, durable)     commit <= last, durable <= submitted <= last
//
// `commit` and `durable` are independent, because a leader may learn that two followers stored an
// entry before its own disk did (thesis 10.2.1), and an entry on the local disk may not be
// committed yet.
//
// A snapshot that replaces the log moves the log's start beyond these positions. The snapshot
// counts as durable once it is on disk, and as applied once the state machine has reported it.
// Until then nothing else is handed out to be applied.
//
// An entry stays in memory until it is both durable and committed, and after that while the cache
// has room. Older entries are read back from the LogReader, also in order to apply them when
// applying lags behind. Terms always come from memory (TermRun), so that no decision waits for the
// disk.
//
// Owned by the core, on its thread.
class RaftLog {
 public:
  // Starts from `state`. `reader` must outlive the log. Aborts if `state` contradicts itself,
  // because such a node must not start.
  RaftLog(const PersistentState& state, const LogReader* reader, uint64_t cache_bytes_max);

  Index first() const { return before_first_.index + 1; }
  Index last() const { return last_; }
  Index commit() const { return commit_; }
  Index durable() const { return durable_; }
  Index applied() const { return applied_; }
  // Returns the last entry handed out to be applied, whether reported as applied or not.
  Index applying() const { return applying_; }
  LogPosition before_first() const { return before_first_; }
  std::span<const TermRun> terms() const { return terms_; }
  // Returns the configurations in the log, and the one at its start.
  const ConfigHistory& configs() const { return configs_; }
  LogPosition last_position() const;

  // Returns the term of the entry at `index`. Also knows the term of the entry that was cut off
  // just before first().
  std::optional<Term> TermAt(Index index) const;
  // Returns whether the log has the entry with this index and term (or it is the one cut off just
  // before first()).
  bool Contains(LogPosition position) const;

  // Returns the highest position at or below `index` whose term is at most `term`. Nothing above it
  // can agree with a log that has `term` at `index`, so a leader can skip whole terms (paper, end
  // of 5.3). If the answer lies where the log was cut off, its term is none, and the logs can only
  // agree below the cut.
  LogPosition LastAtOrBelow(Index index, Term term) const;

  // Appends an entry that this node made as leader.
  void Append(Entry entry);

  // Makes the log hold `entries`, which are contiguous and follow an entry that is in the log.
  // Entries that the log already has stay, with everything after them, because an append may arrive
  // twice and late. The first conflict removes the log's entry at that index and everything after
  // it. Returns those of the removed entries that were in memory. Aborts if one of them is
  // committed.
  std::vector<Entry> Merge(std::span<Entry> entries);

  // Forgets the entries up to `index`, or to applied() if that is less, so that the log starts
  // after them. Returns whether that changed anything.
  bool CutTo(Index index);

  // Replaces the whole log by a snapshot, which is committed up to `last`. `last` must be beyond
  // commit(), and an earlier snapshot, if any, must have been applied. Returns the entries in
  // memory that were not committed.
  std::vector<Entry> Install(LogPosition last, const Membership& membership);
  // Returns whether a snapshot was installed and is not applied yet.
  bool Installing() const { return applied_ < before_first_.index; }
  // Returns whether the installed snapshot is on disk and has yet to be handed to the state
  // machine.
  bool HasInstall() const {
    return applying_ < before_first_.index && durable_ >= before_first_.index;
  }
  // Marks the installed snapshot as handed to the state machine.
  void TakeInstall();

  // Raises the commit index; never lowers it. Aborts if `index` is beyond last().
  void CommitTo(Index index);

  // Appends the entries from `from` to at most `to` to `out`. Stops before `bytes_max` or
  // `entries_max` would be exceeded, but always adds at least one entry. Entries that are not in
  // memory are read from disk.
  void Read(Index from, Index to, uint64_t bytes_max, uint64_t entries_max,
            std::vector<Entry>* out) const;
  bool InMemory(Index index) const { return index >= tail_first() && index <= last_; }
  // Returns the entry at `index`, which must be in memory.
  const Entry& At(Index index) const { return tail_[index - tail_first()]; }

  // Returns whether entries, a truncation, a new start or a snapshot wait to be written.
  bool HasWrite() const {
    return !truncate_from_.none() || submitted_ < last_ || cut_unwritten_ || install_unwritten_;
  }
  // Returns whether the next write must begin by replacing the log with the installed snapshot.
  bool WritesInstall() const { return install_unwritten_; }
  // Returns whether the next write must store before_first() as the log's new start.
  bool WritesCut() const { return cut_unwritten_; }
  // Hands out what waits to be written as part of the disk write `seq`; numbers of writes increase.
  // `truncate_from` is left alone when there is nothing to remove.
  void TakeWrite(uint64_t seq, Index* truncate_from, std::vector<Entry>* entries);
  // Reports that the write `seq`, and those before it, are on disk.
  void OnWritten(uint64_t seq);

  void ResizeCache(uint64_t bytes_max) {
    cache_bytes_max_ = bytes_max;
    TrimCache();
  }

  // Returns whether TakeApply would return something, while less than `bytes_max` is in flight.
  bool HasApply(uint64_t bytes_max) const;
  // Returns the next entries to apply, which are committed and durable. The bytes handed out and
  // not yet reported exceed `bytes_max` by less than one entry.
  std::vector<Entry> TakeApply(uint64_t bytes_max);
  // Reports that the state machine has applied up to `index`; does nothing if that was known
  // already. Aborts if `index` is beyond applying().
  void OnApplied(Index index);

  uint64_t applying_bytes() const { return applying_bytes_; }
  // Return the bytes of the entries in memory that could be dropped, and of those that could not.
  uint64_t cached_bytes() const { return cached_bytes_; }
  uint64_t held_bytes() const { return held_bytes_; }

  // Aborts unless the fields agree with each other (see Core::CheckInvariants).
  void CheckInvariants() const;

 private:
  // Records a write that was handed out and not yet reported. `last` is how far the log is on disk
  // once the write is done. A later truncation lowers `last`, so that this write's completion does
  // not mark entries as durable that have replaced the ones it wrote.
  struct Write {
    uint64_t seq = 0;
    Index last;
  };
  struct Applying {
    Index last;
    uint64_t bytes = 0;
  };

  Index tail_first() const { return last_ + 1 - tail_.size(); }
  void Push(Entry entry);
  void Truncate(Index from, std::vector<Entry>* removed);
  // Counts the entries that became both durable and committed as cache, and drops those for which
  // the cache has no room.
  void TrimCache();

  const LogReader* const reader_;
  uint64_t cache_bytes_max_;

  LogPosition before_first_;
  std::vector<TermRun> terms_;
  ConfigHistory configs_;
  Index last_;
  Index commit_;
  Index durable_;
  Index applied_;
  Index applying_;

  std::deque<Entry> tail_;     // the entries up to last_ that are in memory
  Index cached_to_;            // entries in memory up to here are durable and committed
  uint64_t cached_bytes_ = 0;  // the size of the entries in memory up to cached_to_
  uint64_t held_bytes_ = 0;    // the size of the entries in memory after cached_to_

  Index submitted_;      // the last entry handed out to be written
  Index truncate_from_;  // the next write removes the entries from here on; none: nothing
  bool cut_unwritten_ = false;
  bool install_unwritten_ = false;
  std::deque<Write> writes_;

  std::deque<Applying> applying_tasks_;
  uint64_t applying_bytes_ = 0;
};

}  // namespace raftkv::raft
