// Collects the latencies and failures of a run, or of one interval of it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "bench/histogram.h"
#include "bench/schedule.h"

namespace raftkv::bench {

class Result {
 public:
  // Starts anew. The first gap is measured from `last_answer`, which may be before `now`.
  void Begin(Clock::time_point now, Clock::time_point last_answer);
  Clock::time_point begin() const { return begin_; }
  Clock::time_point last_answer() const { return last_answer_; }

  // Counts a success. `start` is when the request was sent or, in an open loop, was due. For
  // `found`, see Client::found.
  void Answered(Clock::time_point start, Clock::time_point now, bool found);
  void Failed(const std::string& code, const std::string& message);
  // Counts a request that was due while no client was free to send it.
  void Unstarted() { ++unstarted_; }

  // Ends the measurement. The time since the last answer counts as a gap too, because nothing at
  // all may have been answered.
  void End(Clock::time_point now);

  double seconds() const { return std::chrono::duration<double>(end_ - begin_).count(); }
  double rate() const {
    return seconds() > 0 ? static_cast<double>(latencies_us_.count()) / seconds() : 0;
  }
  const Histogram& latencies_us() const { return latencies_us_; }
  // Returns the longest time in which no request was answered.
  uint32_t gap_us() const { return gap_us_; }
  uint64_t found() const { return found_; }
  uint64_t unstarted() const { return unstarted_; }
  uint64_t failures() const { return failures_; }
  const std::map<std::string, uint64_t>& failures_by_code() const { return failures_by_code_; }
  const std::string& first_failure() const { return first_failure_; }

 private:
  Clock::time_point begin_;
  Clock::time_point end_;
  Clock::time_point last_answer_;
  Histogram latencies_us_;
  uint32_t gap_us_ = 0;
  uint64_t found_ = 0;
  uint64_t unstarted_ = 0;
  uint64_t failures_ = 0;
  std::map<std::string, uint64_t> failures_by_code_;
  std::string first_failure_;
};

}  // namespace raftkv::bench
