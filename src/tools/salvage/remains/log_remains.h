// Holds the readable entries of a Raft log, which may have holes. They are kept in a temporary file.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/status.h"
#include "common/types.h"

namespace raftkv::tools::dump {

inline constexpr Index kEndOfLog{INT64_MAX};

class LogRemains {
 public:
  explicit LogRemains(std::string scratch);

  // Adds an entry, in place of one with the same index and another term.
  Status Add(LogPosition position, EntryKind kind, std::string_view payload);
  // Removes the entries from `first` to `last`.
  void Drop(Index first, Index last);
  // Removes the entries after `position` that are of an older term, and so were replaced.
  void DropStaleAfter(LogPosition position);
  // Call this when writes of the log are lost, and the next write is of `term`. If a
  // new term began meanwhile, the lost writes may have replaced the entries after `committed`.
  void ResumeIn(Term term, Index committed);

  // Fills holes with those entries of `other` that certainly belong to this log, which must be at
  // least as up to date. Returns false if the two contradict each other.
  StatusOr<bool> FillFrom(const LogRemains& other);

  // These return none if there is no such entry.
  Term TermAt(Index index) const;
  Index first() const { return runs_.empty() ? Index() : runs_.begin()->second.first; }
  LogPosition last() const;
  // Returns whether all entries after `after`, up to `last`, are there.
  bool Leads(Index after, Index last) const;
  uint64_t CountAfter(Index index) const;

  Status ForEach(Index first, Index last, const std::function<Status(const Entry&)>& visit) const;

  Index commit;  // the last entry that is known to be committed
  Index cut;     // the member had removed the entries up to here, after it had stored their state

  // The last entries were dropped, because it is unknown whether they belong to the stored state.
  bool has_dropped_end = false;

 private:
  struct Spool;
  // Consecutive entries of one term, which lie together in a file.
  struct Run {
    Index first;
    Index last;
    Term term;
    std::shared_ptr<Spool> spool;
    Index stored_first;  // below `first`, if some were dropped
    uint64_t offset = 0;
    uint64_t bytes = 0;
  };

  // Adds the part of `run` from `first` to `last`, if there is any.
  void Insert(Run run, Index first, Index last);
  std::map<Index, Run>::const_iterator FirstRunFrom(Index index) const;
  StatusOr<std::string> PayloadAt(Index index) const;

  std::shared_ptr<Spool> spool_;
  std::map<Index, Run> runs_;  // by their first index
  Index open_run_;             // the run at the end of the file, if it may still grow
};

}  // namespace raftkv::tools::dump
