#include "sim/bad_days/day.h"

#include <cstdio>
#include <utility>

namespace raftkv::sim::bad_days {

Day::Day(uint64_t seed, bool trace)
    : rng(seed),
      place({[] { return Status::Ok(); },
             [this](const std::string& path, const std::string& bytes) {
               place.Put(path, bytes);
               return Status::Ok();
             }}),
      trace_(trace) {}

void Day::At(uint64_t delay_us, std::function<void()> run) {
  events_.emplace(now() + delay_us, std::move(run));
}

void Day::RunFor(uint64_t span_us) {
  const uint64_t end = now() + span_us;
  while (!events_.empty() && events_.begin()->first <= end) {
    const auto event = events_.extract(events_.begin());
    summary.micros = event.key();
    summary.hash = Mix(summary.hash, event.key());
    ++summary.steps;
    event.mapped()();
  }
  summary.micros = end;
}

bool Day::RunUntil(const std::function<bool()>& is_done, uint64_t patience_us) {
  for (const uint64_t end = now() + patience_us; !is_done(); RunFor(100 * kMillisecond)) {
    if (now() >= end) return false;
  }
  return true;
}

void Day::Trace(const std::string& event) const {
  if (trace_) std::printf("%12.6f %s\n", static_cast<double>(now()) / 1e6, event.c_str());
}

}  // namespace raftkv::sim::bad_days
