// Remembers when a member entered its latest terms. Their entries arrived after that, whatever their stamps
// say: the cluster's clock stands still while a member is down. It has no threads and no clock.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>

#include "common/types.h"

namespace raftkv::server {

// Copies are cheap, and don't change when the original does.
class TermTimes {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // The member may have entries of the term `at_start` from an earlier run, so that one gets no time.
  explicit TermTimes(Term at_start = {}) : latest_(at_start) {}

  void OnTerm(Term term, Time now) {
    if (term <= latest_) return;
    latest_ = term;
    auto times = entered_ == nullptr ? std::map<Term, Time>() : *entered_;
    times[term] = now;
    if (times.size() > kTermsMax) times.erase(times.begin());
    entered_ = std::make_shared<const std::map<Term, Time>>(std::move(times));
  }

  // Returns how long ago the member entered each term.
  std::map<Term, int64_t> AgesMs(Time now) const {
    std::map<Term, int64_t> ages;
    if (entered_ == nullptr) return ages;
    for (const auto& [term, time] : *entered_)
      ages[term] = std::chrono::ceil<std::chrono::milliseconds>(now - time).count();
    return ages;
  }

 private:
  // The calendar dates writes of older terms, because a leader corrects it within seconds.
  static constexpr size_t kTermsMax = 16;

  Term latest_;
  std::shared_ptr<const std::map<Term, Time>> entered_;
};

}  // namespace raftkv::server
