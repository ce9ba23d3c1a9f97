// Reports what belongs on a member's timeline: the things that somebody on call asks about later.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "common/log.h"

namespace raftkv {

enum class EventKind : uint8_t {
  kProcess,
  kElection,
  kHealth,
  kNetwork,
  kMembers,
  kAlarm,
  kRepair,
  kBackup,
  kStorage
};

// Kind and level are texts, so that those of a newer version survive in the file.
struct TimelineEvent {
  int64_t time_ms = 0;
  std::string kind;
  std::string level;
  std::string text;  // UTF-8 without control characters

  bool operator==(const TimelineEvent&) const = default;
};

class EventSink {
 public:
  virtual ~EventSink() = default;
  // Is called on any thread, and must neither block nor report an event.
  virtual void Add(TimelineEvent event) = 0;
};

// A process has at most one sink. Without one, as in the tools and the simulator, events are dropped.
void SetEventSink(EventSink* sink);
void RemoveEventSink(const EventSink* sink);

std::string_view EventKindName(EventKind kind);

// Adds an event to the timeline, whatever the log's level. Thread-safe.
void RecordEvent(EventKind kind, LogLevel level, std::string_view text);

// Adds an event, and logs it too.
template <typename... Args>
void LogEvent(EventKind kind, LogLevel level, fmt::format_string<Args...> format, Args&&... args) {
  const std::string text = fmt::format(format, std::forward<Args>(args)...);
  WriteLog(level, "{}", fmt::make_format_args(text));
  RecordEvent(kind, level, text);
}

}  // namespace raftkv
