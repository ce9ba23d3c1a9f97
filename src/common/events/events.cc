#include "common/events/events.h"

#include <mutex>

#include "common/formats/moment.h"
#include "common/formats/terminal.h"

namespace raftkv {
namespace {

std::mutex event_sink_mutex;
EventSink* event_sink = nullptr;

}  // namespace

void SetEventSink(EventSink* sink) {
  const std::lock_guard lock(event_sink_mutex);
  event_sink = sink;
}

void RemoveEventSink(const EventSink* sink) {
  const std::lock_guard lock(event_sink_mutex);
  if (event_sink == sink) event_sink = nullptr;
}

std::string_view EventKindName(EventKind kind) {
  constexpr std::string_view kNames[] = {"process", "election", "health", "network", "members",
                                         "alarm",   "repair",   "backup", "storage"};
  return kNames[static_cast<size_t>(kind)];
}

void RecordEvent(EventKind kind, LogLevel level, std::string_view text) {
  constexpr const char* kLevels[] = {"debug", "info", "warning", "error", "critical"};
  const std::lock_guard lock(event_sink_mutex);
  if (event_sink == nullptr) return;
  event_sink->Add({NowMs(), std::string(EventKindName(kind)), kLevels[static_cast<size_t>(level)],
                   EscapeControls(text)});
}

}  // namespace raftkv
