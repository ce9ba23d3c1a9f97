// Puts the output of the user's program and the events of the run on one timeline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/machine/mutex.h"

namespace raftkv::torture {

struct TranscriptLine {
  int64_t at_ns = 0;
  std::string source;  // who printed it, such as "program" or "check"; empty for an event
  std::string text;
};

// Returns the line with its time, without a line end.
std::string FormatLine(const TranscriptLine& line);

// Of a flood of output it keeps what matters most: the lines around each event. Thread-safe.
class Transcript {
 public:
  static constexpr size_t kLinesAfterEvent = 50;
  static constexpr size_t kLinesBeforeEvent = 100;
  static constexpr size_t kLineBytesMax = 400;

  // `show` gets each line as soon as it is certain to be kept.
  explicit Transcript(std::function<void(const TranscriptLine&)> show) : show_(std::move(show)) {}

  void AddEvent(int64_t at_ns, const std::string& text);
  // `text` may be any bytes.
  void AddOutput(int64_t at_ns, const std::string& source, std::string_view text);
  std::vector<TranscriptLine> TakeLines();

 private:
  void Keep(TranscriptLine line) RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void KeepWaiting() RAFTKV_LOCK_RULE(requires_capability(mutex_));

  const std::function<void(const TranscriptLine&)> show_;
  Mutex mutex_;
  std::vector<TranscriptLine> kept_ RAFTKV_GUARDED_BY(mutex_);
  std::deque<TranscriptLine> waiting_ RAFTKV_GUARDED_BY(mutex_);
  size_t lines_since_event_ RAFTKV_GUARDED_BY(mutex_) = 0;
};

}  // namespace raftkv::torture
