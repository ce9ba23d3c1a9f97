// Chooses and prints the events of a timeline, for raftkv-dump and raftkvctl.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/cli/cli11.h"
#include "common/events/events.h"
#include "common/formats/moment.h"
#include "common/formats/terminal.h"

namespace raftkv::tools {

// Reads a time, or a duration that means so long ago.
inline StatusOr<int64_t> ParseTimeFlag(const std::string& flag,
                                       const std::optional<std::string>& text, int64_t if_absent) {
  if (!text) return if_absent;
  if (const std::optional<int64_t> span_ms = ParseSpanMs(*text)) return NowMs() - *span_ms;
  StatusOr<int64_t> time_ms = ParseMoment(*text, NowMs());
  if (!time_ms.ok()) return InvalidArgument(flag + ": " + time_ms.status().message());
  return time_ms;
}

class EventFilter {
 public:
  void AddTimeFlags(CLI::App* app) {
    app->add_option("--since", since_, "Only from this time on, such as 02:50 or 1h");
    app->add_option("--until", until_, "Only up to this time");
  }

  void AddFlags(CLI::App* app) {
    std::vector<std::string> known;
    for (int kind = 0; kind <= static_cast<int>(EventKind::kStorage); ++kind)
      known.emplace_back(EventKindName(static_cast<EventKind>(kind)));
    AddTimeFlags(app);
    app->add_option("--kind", kinds_, "Only these kinds (a,b,...)")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->transform(CLI::IsMember(known, CLI::ignore_case));
  }

  Status Resolve() {
    RAFTKV_ASSIGN_OR_RETURN(since_ms_, ParseTimeFlag("--since", since_, 0));
    RAFTKV_ASSIGN_OR_RETURN(until_ms_, ParseTimeFlag("--until", until_, INT64_MAX));
    if (since_ms_ <= until_ms_) return Status::Ok();
    return InvalidArgument("--until is " + FormatMoment(until_ms_) + ", which is before --since");
  }

  int64_t since_ms() const { return since_ms_; }
  bool Wants(int64_t time_ms, const std::string& kind) const {
    return time_ms >= since_ms_ && time_ms <= until_ms_ &&
           (kinds_.empty() || std::ranges::count(kinds_, kind) > 0);
  }

 private:
  std::optional<std::string> since_;
  std::optional<std::string> until_;
  std::vector<std::string> kinds_;
  int64_t since_ms_ = 0;
  int64_t until_ms_ = 0;
};

inline std::string EventText(const std::string& member, const TimelineEvent& event) {
  return EscapeControls(fmt::format("{}  {}  {:<8} {} {}", FormatMoment(event.time_ms), member,
                                    event.kind, event.level == "info" ? ' ' : '!', event.text));
}

}  // namespace raftkv::tools
