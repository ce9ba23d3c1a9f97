// Reports the findings of `verify` and `diff`: where each is, what it is, what it means, and what
// to do about it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/types.h"
#include "store/records/mvcc.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// Says where a finding is. Fields that are not known stay empty.
struct Place {
  std::string file = {};  // relative to the data directory
  std::optional<uint64_t> offset = {};
  std::string family = {};  // column family
  std::string key = {};     // any bytes: a user's key, or a record's
  std::optional<Index> index = {};
  std::optional<store::Revision> revision = {};
};

// Returns the user's key and the revision if `key` is that of a version, or else just `key`.
Place PlaceOfRecord(const std::string& key);

struct Finding {
  std::string check = {};  // which part of the work: "wal", "log", "versions"...
  Place place = {};
  std::string what = {};   // what is there, and what should be
  std::string means = {};  // what follows from it
  std::string advice = {};
};

// Makes a JSON record of each finding and counts the problems. Passes on only the first `shown_max`
// problems of each check (0 means all), so that one cause with a million effects does not hide the
// other problems. Not thread-safe.
class Findings {
 public:
  using Sink = std::function<void(const Json&)>;

  Findings(uint64_t shown_max, Sink sink) : shown_max_(shown_max), sink_(std::move(sink)) {}
  Findings(const Findings&) = delete;
  Findings& operator=(const Findings&) = delete;

  // Reports that something is wrong.
  void Problem(const Finding& finding);
  // Reports a problem with kReplaceAdvice as its advice.
  void Damage(std::string check, Place place, std::string what, std::string means);
  // Reports what is worth knowing but not wrong, such as a torn tail or a check that was left out.
  void Note(std::string check, Place place, std::string what, std::string means = {});
  // Reports that a check has ended: what it looked at, how many problems it found, and how many of
  // them are not shown.
  void Done(const std::string& check, const std::string& looked_at);

  uint64_t problems() const { return problems_; }

 private:
  const uint64_t shown_max_;
  const Sink sink_;
  uint64_t problems_ = 0;
  std::map<std::string, uint64_t> by_check_;
};

// Shows a record that a Findings made.
void ShowFinding(const Json& record, Report* report);

// Formats a revision as "12", or as "12.3" for the fourth change of a transaction.
std::string RevisionText(store::Revision revision);

// The advice for a directory that can't be trusted.
inline constexpr char kReplaceAdvice[] =
    "keep the directory. If other members have the data, run raftkvctl member heal; otherwise "
    "restore it from a backup, or get what is readable with raftkv-dump salvage";

}  // namespace raftkv::tools::dump
