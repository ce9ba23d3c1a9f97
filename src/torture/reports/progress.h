// Says every few seconds how many operations there were.
#pragma once

#include <chrono>
#include <functional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "common/stop.h"
#include "torture/clients/recorder.h"
#include "torture/reports/wording.h"

namespace raftkv::torture {

inline constexpr auto kSayEvery = std::chrono::seconds(5);

class Progress {
 public:
  // `say` is called on another thread.
  Progress(const Recorder* recorder, std::function<void(const std::string&)> say)
      : thread_(Loop, recorder, std::move(say)) {}

 private:
  static void Loop(const std::stop_token& stop, const Recorder* recorder,
                   const std::function<void(const std::string&)>& say) {
    while (!WaitForStop(stop, kSayEvery)) {
      say(Counted(recorder->operations(), "operation") + ", " + std::to_string(recorder->ok()) +
          " succeeded");
    }
  }

  std::jthread thread_;
};

}  // namespace raftkv::torture
