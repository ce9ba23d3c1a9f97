// Compiles a history's operations for the search. Replaces names by numbers, and applies everything
// that can be known without searching.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "check/history.h"

namespace raftkv::check {

// Identifies a value of one key by a number. The numbers of different keys are unrelated.
using ValueId = uint32_t;
inline constexpr ValueId kAbsent = 0;
// The number for all values that no answer and no compare mentions. The history can't tell such
// values apart.
inline constexpr ValueId kUnmentioned = 1;

struct KeyValue {
  uint32_t key = 0;
  ValueId value = kAbsent;

  auto operator<=>(const KeyValue&) const = default;
};

struct ProblemStep {
  enum class Do : uint8_t {
    kWrite,        // puts, and deletes: a write of kAbsent
    kRead,         // the key must hold the value
    kDeleteFound,  // a delete that found the key
  };
  Do what = Do::kWrite;
  KeyValue at;

  auto operator<=>(const ProblemStep&) const = default;
};

struct ProblemOp {
  // What the operation does. `succeeded` is as in Operation, and is true if there are no compares.
  std::vector<KeyValue> compares;
  std::vector<ProblemStep> then_steps;
  std::vector<ProblemStep> else_steps;
  std::optional<bool> succeeded;

  // The operation takes effect at a time from `invoke` to `deadline`, ends included. If it may also
  // never take effect, `must` is false and `deadline` is kNever.
  int64_t invoke = 0;
  int64_t deadline = kNever;
  bool must = false;

  // Whether the operation changes nothing, in any state that fits its answer.
  bool pure = false;
  // The values that the keys held just before the operation, as far as its answer shows them.
  std::vector<KeyValue> observes;
  // What the operation may write, on either branch.
  std::vector<KeyValue> writes;
  // An earlier operation that does exactly the same; only set if `must` is false. The two can be
  // swapped in any order that explains the history, so the search takes the earlier one first.
  std::optional<uint32_t> twin;
};

struct Problem {
  std::vector<uint32_t> values;  // the number of value ids of each key
  std::vector<ProblemOp> ops;    // by invocation
  // Says why no order can exist, if that shows without a search; else empty.
  std::string contradiction;
  // False if compiling ran out of time. Then only `contradiction` can be used.
  bool is_complete = true;
  uint64_t steps = 0;  // the number of steps that compiling took
};

// Says what to do with unacknowledged writes of which nothing was seen.
enum class Unseen {
  // Leaves them out. An order of the other operations explains the whole history, because these
  // writes need not have taken effect. But if there is no such order, there may still be one with
  // these writes.
  kLeaveOut,
  // Keeps them if some answer says that a key did *not* have some value, because they may be the
  // cause. Leaving out the others can't make an order wrong.
  kKeepWhereItMatters,
};

// Compiles operations that share keys. All keys are absent before the first operation. Applies
// these rules:
// - refused operations and reads without an answer are left out;
// - if a value was seen and only one write can have written it, that write must have taken effect
//   by the return of the first operation that saw the value, even if it was not acknowledged;
// - an unacknowledged write of which nothing was seen is left out, as `unseen` says.
Problem MakeProblem(const std::vector<const Operation*>& ops, Unseen unseen,
                    std::chrono::steady_clock::time_point deadline);

}  // namespace raftkv::check
