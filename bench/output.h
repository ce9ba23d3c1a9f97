// Formats results as text, CSV or JSON.
#pragma once

#include <string>

#include "bench/cpu_meter.h"
#include "bench/options.h"
#include "bench/result.h"

namespace raftkv::bench {

// Holds the figures that exist for the whole run, but not for an interval.
struct Totals {
  const CpuMeter* cpu;
  double drain_seconds;  // from the last request sent to the last answer
};

// Formats results as the options say. Each method returns whole lines. `totals` is null for an
// interval.
class Output {
 public:
  explicit Output(const BenchOptions& options) : options_(options) {}

  std::string Header() const;  // Returns the header of CSV; empty for other formats.
  std::string Line(const Result& result, const Totals* totals) const;

 private:
  std::string Text(const Result& result, const Totals* totals) const;
  std::string Csv(const Result& result, const Totals* totals) const;
  std::string Json(const Result& result, const Totals* totals) const;

  const BenchOptions& options_;
};

}  // namespace raftkv::bench
