#include "tools/dump/read/time_of_day.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "rpc.pb.h"
#include "store/engine/iterator.h"
#include "store/records/calendar_notes.h"
#include "store/records/command.h"
#include "store/records/shared_calendar.h"
#include "store/records/times.h"
#include "store/tables/cluster_state.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_reader.h"

namespace raftkv::tools::dump {
namespace {

// Returns the calendar that applying the whole log would give, without needing a copy for that.
store::Calendar ReadNewestCalendar(store::Engine* engine, const LogBounds& log) {
  const StatusOr<store::AppliedRecord> applied = ReadAppliedOrInitial(engine);
  const StatusOr<store::ClusterState> cluster = store::ReadClusterState(engine->db(), engine->kv());
  const bool has_state = applied.ok() && cluster.ok();
  store::Calendar calendar = has_state ? cluster->calendar : store::Calendar();
  uint64_t clock_ms = has_state ? applied->time_ms : 0;
  const Index from = has_state ? applied->position.index + 1 : log.first;
  const auto take = [&](Index, const store::Command& command) {
    clock_ms = std::max(clock_ms, command.time_ms);
    if (command.type != store::CommandType::kMemberAttributes) return;
    etcdserverpb::Member member;
    if (!member.ParseFromArray(command.body.data(), static_cast<int>(command.body.size()))) return;
    const std::optional<store::ClockNote> note = store::DecodeClockNote(member.clock_note());
    if (!note) return;
    if (auto shared = store::SharedCalendarOf(member.clock_note())) calendar = *std::move(shared);
    calendar.Add(*note, clock_ms, note->after_revision);
  };
  std::ignore = ForEachReadableCommand(engine, from, log.last, take);
  if (!has_state && calendar.empty()) {
    fmt::print(stderr,
               "raftkv-dump: note: the calendar can't be read, so times are early by as long as "
               "the cluster had been down\n");
  }
  return calendar;
}

// Returns 0 if the log has no command shortly before `index`, or at it.
uint64_t StampUpTo(store::Engine* engine, const LogBounds& log, Index index) {
  constexpr uint64_t kEntriesMax = 16;  // elections leave entries without a stamp
  const Index from(index.value() - std::min(index.value(), kEntriesMax));
  uint64_t stamp_ms = 0;
  const auto take = [&](Index, const store::Command& command) {
    stamp_ms = std::max(stamp_ms, command.time_ms);
  };
  std::ignore =
      ForEachReadableCommand(engine, std::max(from, log.first), std::min(index, log.last), take);
  return stamp_ms;
}

// Clients may write before the leader's note is applied, so its own stamp need not be the first.
uint64_t FirstStampOf(store::Engine* engine, const store::AppliedNote& applied) {
  const auto it = store::OpenIterator(engine->db(), engine->kv().get());
  it->Seek(store::TimesKey(applied.note.after_revision + 1));
  if (!it->Valid()) return applied.clock_ms;
  const auto run = store::DecodeTimesRecord(it->key().ToStringView(), it->value().ToStringView());
  return run.ok() ? std::min(run->clock_ms, applied.clock_ms) : applied.clock_ms;
}

}  // namespace

TimeOfDay::TimeOfDay(store::Engine* engine) {
  const StatusOr<LogBounds> bounds = ReadLogBounds(engine, ReadLogMeta(engine));
  const LogBounds log = bounds.ok() ? *bounds : LogBounds{Index(1), Index()};
  calendar_ = ReadNewestCalendar(engine, log);
  std::vector<store::AppliedNote> notes = store::NotesOf(calendar_);
  std::ranges::reverse(notes);
  bool is_of_earlier_log = false;  // a restore begins a new one
  for (const store::AppliedNote& applied : notes) {
    const store::ClockNote& note = applied.note;
    if (!periods_.empty() && note.after_index > periods_.back().after_index)
      is_of_earlier_log = true;
    const uint64_t before_ms = is_of_earlier_log ? 0 : StampUpTo(engine, log, note.after_index);
    const bool is_in_log = before_ms != 0 && before_ms <= applied.clock_ms;
    periods_.push_back({.after_index = note.after_index,
                        .after_stamp_ms = is_in_log ? before_ms : FirstStampOf(engine, applied) - 1,
                        .offset_ms = is_of_earlier_log
                                         ? calendar_.TimeOfRevision(note.after_revision + 1, 0)
                                         : calendar_.TimeOfEntry(note.after_index + 1, 0),
                        .is_in_log = is_in_log});
  }
}

uint64_t TimeOfDay::OfEntry(Index index, uint64_t stamp_ms) const {
  if (periods_.empty() || stamp_ms == 0) return stamp_ms;
  // A leader that still replays its log gives stamps that are too low, which applying raises too.
  const auto period =
      std::ranges::find_if(periods_, [&](const Period& each) { return each.after_index < index; });
  if (period != periods_.end() && period->is_in_log)
    stamp_ms = std::max(stamp_ms, period->after_stamp_ms);
  return static_cast<uint64_t>(calendar_.TimeOfEntry(index, stamp_ms));
}

uint64_t TimeOfDay::OfStamp(uint64_t stamp_ms) const {
  if (periods_.empty() || stamp_ms == 0) return stamp_ms;
  const auto period = std::find_if(periods_.begin(), periods_.end() - 1, [&](const Period& each) {
    return each.after_stamp_ms < stamp_ms;
  });
  return stamp_ms + static_cast<uint64_t>(period->offset_ms);
}

}  // namespace raftkv::tools::dump
