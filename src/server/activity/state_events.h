// Tells the timeline what changes in the applied state: the members' names, and alarms.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "common/events/events.h"
#include "server/activity/event_journal.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Not thread-safe.
class StateEvents {
 public:
  explicit StateEvents(EventJournal* journal) : journal_(journal) {}

  // `is_news` is false for what a start finds or replays, since that did not happen now.
  void Look(const store::KvStore& state, bool is_news) {
    for (const auto& member : state.Members()) journal_->NameMember(member.id(), member.name());
    Raised now;
    for (const auto& alarm : state.Alarms()) now.emplace(alarm.memberid(), alarm.alarm());
    if (is_news) {
      TellMissing(now, raised_, LogLevel::kError, "raised");
      TellMissing(raised_, now, LogLevel::kInfo, "cleared");
    }
    raised_ = std::move(now);
  }

 private:
  using Raised = std::set<std::pair<uint64_t, etcdserverpb::AlarmType>>;

  static void TellMissing(const Raised& these, const Raised& from, LogLevel level,
                          const char* verb) {
    for (const auto& alarm : these) {
      if (from.contains(alarm)) continue;
      RecordEvent(EventKind::kAlarm, level,
                  fmt::format("the alarm {} of {:x} is {}",
                              etcdserverpb::AlarmType_Name(alarm.second), alarm.first, verb));
    }
  }

  EventJournal* const journal_;
  Raised raised_;
};

}  // namespace raftkv::server
