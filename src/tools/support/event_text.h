// Chooses and prints the events of a timeline, for raftkv-dump and raftkvctl.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "common/cli/cli11.h"
#include "common/cli/point_flag.h"
#include "common/events/events.h"
#include "common/formats/moment.h"
#include "common/formats/terminal.h"

namespace raftkv::tools {

class EventFilter {
 public:
  void AddTimeFlags(CLI::App* app) {
    cli::AddTimeOption(app, "--since", &since_ms_, "Only from this time on");
    cli::AddTimeOption(app, "--until", &until_ms_, "Only up to this time");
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

  Status Check() const {
    if (since_ms_ <= until_ms_) return Status::Ok();
    return InvalidArgument("--until is " + FormatMoment(until_ms_) + ", which is before --since");
  }

  int64_t since_ms() const { return since_ms_; }
  bool Wants(int64_t time_ms, const std::string& kind) const {
    return time_ms >= since_ms_ && time_ms <= until_ms_ &&
           (kinds_.empty() || std::ranges::count(kinds_, kind) > 0);
  }

 private:
  std::vector<std::string> kinds_;
  int64_t since_ms_ = 0;
  int64_t until_ms_ = INT64_MAX;
};

inline std::string EventText(const std::string& member, const TimelineEvent& event) {
  return EscapeControls(fmt::format("{}  {}  {:<8} {} {}", FormatMoment(event.time_ms), member,
                                    event.kind, event.level == "info" ? ' ' : '!', event.text));
}

}  // namespace raftkv::tools
