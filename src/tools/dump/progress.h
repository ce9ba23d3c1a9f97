// Shows the progress of long work on the terminal.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// Shows a progress line on standard error, if that is a terminal. The line appears after one second
// and stays while this object lives. Add is cheap enough to call for every record. Not thread-safe.
class Progress {
 public:
  // Sets up a line like "`what`: 1200000 of 5000000 `unit` (24%)". A `total` of 0 means unknown.
  // `report` must outlive this object.
  Progress(Report* report, std::string what, std::string unit, uint64_t total = 0);
  ~Progress() { report_->ShowOnTerminal(""); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  void Add(uint64_t n = 1) {
    done_ += n;
    if (!enabled_) return;
    if (n >= until_look_) {
      Look();
    } else {
      until_look_ -= static_cast<uint32_t>(n);
    }
  }

 private:
  using Clock = std::chrono::steady_clock;

  void Look();

  Report* const report_;
  const std::string what_;
  const std::string unit_;
  const uint64_t total_;
  const bool enabled_;
  uint64_t done_ = 0;
  uint32_t until_look_ = 1;
  Clock::time_point show_next_;
};

}  // namespace raftkv::tools::dump
