// Describes what clients did and saw, which is the input of the checker.
//
// Every operation is a transaction in etcd's sense: compares, and one of two lists of steps. A put,
// get or delete is one step without compares, and a compare-and-swap is one compare and one put.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

namespace raftkv::check {

// Holds a key's value, or nothing if there is no such key.
using Value = std::optional<std::string>;

// The return time of an operation that never returned.
inline constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

enum class Outcome {
  kOk,       // answered
  kFail,     // refused: it must never take effect
  kUnknown,  // no answer: it takes effect at some time after its invocation, or never
};

enum class StepKind { kPut, kGet, kDelete };

struct Step {
  StepKind kind = StepKind::kGet;
  std::string key;
  Value value;                  // put: what is written; get: what was read, if `known`
  bool known = false;           // get: the answer has this step's result
  std::optional<bool> deleted;  // delete: whether there was such a key, if the answer says
  int64_t mod_revision = 0;     // get: the revision of what was read; 0: not recorded
};

// Describes a condition that is true while the key has this value.
struct Compare {
  std::string key;
  Value value;
};

struct Operation {
  std::string kind;  // as in the file: "put", "cas", ...; for people
  std::string client;
  int64_t invoke_ns = 0;
  int64_t return_ns = kNever;  // kNever unless the outcome is kOk
  Outcome outcome = Outcome::kUnknown;
  std::vector<Compare> compares;
  std::vector<Step> then_steps;   // when all compares hold (or there are none)
  std::vector<Step> else_steps;   // when a compare fails
  std::optional<bool> succeeded;  // whether then_steps ran, if the answer says
  int64_t revision = 0;           // the store's, from the answer; 0: not recorded
  // The end of a "range" that is not expanded into gets. Its steps are then the start of the range,
  // followed by what was found.
  std::optional<std::string> range_end;
  size_t line = 0;  // in its file; 0: none

  // Returns the steps that ran, or null if that is not known.
  const std::vector<Step>* taken() const {
    if (compares.empty()) return &then_steps;
    if (!succeeded) return nullptr;
    return *succeeded ? &then_steps : &else_steps;
  }
};

using History = std::vector<Operation>;

// Returns whether a range from `first` asks for `key`. As in etcd, an empty `end` asks for that one
// key, and a zero byte asks for all keys from `first` on.
bool IsInRange(const std::string& key, const std::string& first, const std::string& end);

// Returns why no store can have given this answer, whatever it held: a key was not asked for, or is
// there twice. Returns "" if the answer is possible.
std::string WhyImpossible(const Operation& op);

// Describes an operation in one line: its times relative to `zero_ns`, its client, what it asked,
// and the answer.
std::string Describe(const Operation& op, int64_t zero_ns);

// Returns the value quoted and escaped, or "(absent)" if there is none. Cuts long values.
std::string Quote(const Value& value);

}  // namespace raftkv::check
