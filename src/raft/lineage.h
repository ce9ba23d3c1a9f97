// Tells whether two logs have the same entries, even after those were deleted.
//
// Raft compares entries by index and term. But members that come back from old copies of their disks use
// the same terms again, for other entries. So each leader draws a random id for its term, and members
// remember the ids along their log.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>
#include "common/types.h"
#include "raft/term_run.h"

namespace raftkv::raft {

// Immutable, and cheap to copy. The last term has no end, so ask only about entries that the log has.
class Lineage {
 public:
  struct Period {
    Index first;
    Term term;
    uint64_t id = 0;  // 0 if it is unknown, as for the terms that an older version has led
    bool operator==(const Period&) const = default;
  };

  // A lineage travels in messages and backups, so it forgets older terms.
  static constexpr size_t kPeriodsMax = 128;

  Lineage() = default;
  explicit Lineage(std::vector<Period> periods);

  std::span<const Period> periods() const;
  bool empty() const { return periods().empty(); }
  Period last() const { return empty() ? Period() : periods().back(); }
  std::optional<Period> At(Index index) const;
  uint64_t IdOf(Term term) const;

  Lineage With(const Period& next) const;
  // Returns the lineage of the log that has `terms` after `before_first`. It takes ids and older terms
  // from this one.
  Lineage FittedTo(LogPosition before_first, std::span<const TermRun> terms) const;

  std::string Encode() const;
  static std::optional<Lineage> Decode(std::string_view bytes);

  bool operator==(const Lineage& other) const;

 private:
  std::shared_ptr<const std::vector<Period>> periods_;
};

// Returns true if the logs are certain to have different entries at `index`.
bool DifferAt(const Lineage& a, const Lineage& b, Index index);

// Returns true if a term has had one leader in `a` and another in `b`.
bool ReuseTerm(const Lineage& a, const Lineage& b);

// Describes the committed part of a log.
struct LogOutline {
  Lineage lineage;
  Index commit;

  std::string Encode() const;
  // Returns an empty outline, which contradicts none, if `bytes` hold no outline.
  static LogOutline Decode(std::string_view bytes);
};

// Returns true if the logs have committed different entries. Raft alone never leads to that.
bool HaveForked(const LogOutline& a, const LogOutline& b);

}  // namespace raftkv::raft
