#include "etcd/progress.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace raftkv::etcd {
namespace {

constexpr int64_t kSayEveryMs = 2000;

int64_t SteadyMs() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

}  // namespace

Progress::Progress(std::function<void(const std::string&)> say, std::function<Status()> check)
    : say_(std::move(say)), check_(std::move(check)), said_at_ms_(SteadyMs()) {}

void Progress::Begin(std::string_view step, uint64_t total) {
  step_ = step;
  total_ = std::max<uint64_t>(total, 1);
  done_ = 0;
}

Status Progress::Add(uint64_t done) {
  done_ += done;
  if (say_ && SteadyMs() - said_at_ms_ >= kSayEveryMs) {
    said_at_ms_ = SteadyMs();
    say_(std::string(step_) + ": " + std::to_string(std::min(done_, total_) * 100 / total_) + "%");
  }
  return check_ ? check_() : Status::Ok();
}

}  // namespace raftkv::etcd
