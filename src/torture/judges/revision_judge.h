// Checks that no member's revision goes back, also across a restart.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

namespace raftkv::torture {

class RevisionJudge {
 public:
  // A member that finds no leader after a power cut may lack its last moment (docs/internals/durability.md).
  // So with power cuts, an answer only has to reach the lowest of the ten before it.
  explicit RevisionJudge(bool has_power_cuts) : answers_kept_(has_power_cuts ? 10 : 1) {}

  // Takes a member's answers, in the order in which it gave them.
  void Add(uint64_t member, const std::string& name, int64_t revision) {
    std::deque<int64_t>& before = revisions_[member];
    if (before.size() == answers_kept_) {
      if (revision < std::ranges::min(before) && problem_.empty()) {
        problem_ = "the revision of " + name + " went back from " + std::to_string(before.back()) +
                   " to " + std::to_string(revision);
      }
      before.pop_front();
    }
    before.push_back(revision);
  }

  // Describes the first revision that went back; empty if none did.
  const std::string& problem() const { return problem_; }

 private:
  const size_t answers_kept_;
  std::map<uint64_t, std::deque<int64_t>> revisions_;
  std::string problem_;
};

}  // namespace raftkv::torture
