// Says every few seconds how many operations there were.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <thread>
#include <utility>

#include "torture/clients/recorder.h"
#include "torture/reports/wording.h"

namespace raftkv::torture {

inline constexpr auto kSayEvery = std::chrono::seconds(5);

class Progress {
 public:
  // `say` is called on another thread.
  Progress(const Recorder* recorder, std::function<void(const std::string&)> say)
      : recorder_(recorder), say_(std::move(say)), thread_([this] { Loop(); }) {}
  ~Progress() {
    stop_ = true;
    thread_.join();
  }

 private:
  void Loop() {
    auto next = std::chrono::steady_clock::now() + kSayEvery;
    while (!stop_) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      if (std::chrono::steady_clock::now() < next) continue;
      next += kSayEvery;
      say_(Counted(recorder_->operations(), "operation") + ", " + std::to_string(recorder_->ok()) +
           " succeeded");
    }
  }

  const Recorder* const recorder_;
  const std::function<void(const std::string&)> say_;
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

}  // namespace raftkv::torture
