// Remembers when a member entered each of its latest terms. A term's entries arrived after that time, even if
// their stamps are older because the cluster's clock stood still in an outage. It has no threads and no clock.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "common/types.h"

namespace raftkv::server {

// Copies are cheap, and don't change when the original does.
class TermTimes {
 public:
  // The member may have entries of the term `at_start` from an earlier run, so that one gets no time.
  explicit TermTimes(Term at_start = {}) : latest_(at_start) {}

  // It takes the wall clock, because a steady one stands still while a machine is suspended.
  void OnTerm(Term term, int64_t wall_ms) {
    if (term <= latest_) return;
    latest_ = term;
    std::map<Term, int64_t> times = entered_ms();
    times[term] = wall_ms;
    if (times.size() > kTermsMax) times.erase(times.begin());
    entered_ms_ = std::make_shared<const std::map<Term, int64_t>>(std::move(times));
  }

  std::map<Term, int64_t> entered_ms() const {
    return entered_ms_ == nullptr ? std::map<Term, int64_t>() : *entered_ms_;
  }

 private:
  // The calendar dates writes of older terms, because a leader corrects it within seconds.
  static constexpr size_t kTermsMax = 16;

  Term latest_;
  std::shared_ptr<const std::map<Term, int64_t>> entered_ms_;
};

}  // namespace raftkv::server
