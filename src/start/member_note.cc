#include "start/member_note.h"

#include <algorithm>

#include "common/coding.h"
#include "common/sealed_record.h"
#include "datadir/force_new_cluster.h"
#include "store/records/command.h"

namespace raftkv::start {
namespace {

constexpr char kMemberNoteKey[] = "history";
constexpr uint8_t kMemberNoteVersion = 1;
// If so many entries at the log's end have no write, the next older one is assumed to be one.
constexpr int kEntriesSearchedMax = 1000;

// Members propose the other commands by themselves, also in a cluster that no client uses.
bool IsClientWrite(store::CommandType type) {
  using enum store::CommandType;
  return type != kMemberAttributes && type != kAlarm && type != kSessionLimits &&
         type != kLeaseExpire && type != kLeaseCheckpoint && type != kCompact &&
         type != kRaiseRevision;
}

// Returns the time by the calendar. At a start, its newest notes may still be only in the log.
int64_t TimeOfEntry(const datadir::Recovered& recovered, Index index, uint64_t stamp_ms) {
  const store::Calendar calendar = recovered.kv_store->calendar();
  std::optional<int64_t> noted_ms;
  for (const etcdserverpb::Member& member : recovered.published) {
    const std::optional<store::ClockNote> note = store::DecodeClockNote(member.clock_note());
    // The first note also dates the entries before it, whose stamps may come from a wrong clock.
    if (note && (note->after_index < index || (calendar.empty() && !noted_ms)))
      noted_ms = static_cast<int64_t>(stamp_ms) + note->offset_ms;
  }
  // The cluster's clock began as a wall clock, and can only have fallen behind since.
  if (calendar.empty()) return noted_ms.value_or(static_cast<int64_t>(stamp_ms));
  return std::max(calendar.TimeOfEntry(index, stamp_ms), noted_ms.value_or(0));
}

}  // namespace

std::optional<MemberNote> DecodeMemberNote(const std::string& bytes) {
  std::string_view body = OpenSealed(kMemberNoteKey, bytes).value_or("");
  std::string_view encoded;
  uint8_t version = 0, may_be_given_up = 0;
  uint64_t member = 0, worked_ms = 0, began_ms = 0, index = 0, term = 0, unused = 0;
  if (!ConsumeByte(&body, &version) || version != kMemberNoteVersion ||
      !ConsumeLengthPrefixed(&body, &encoded) || !ConsumeVarint(&body, &member) ||
      !ConsumeVarint(&body, &worked_ms) || !ConsumeVarint(&body, &began_ms) ||
      !ConsumeVarint(&body, &index) || !ConsumeVarint(&body, &term) ||
      !ConsumeByte(&body, &may_be_given_up) || !ConsumeVarint(&body, &unused)) {
    return std::nullopt;
  }
  StatusOr<ClusterHistory> history = DecodeClusterHistory(encoded);
  if (!history.ok()) return std::nullopt;
  std::optional<int64_t> clock_ahead_ms, ahead_of_stamps_ms;
  if (uint64_t ahead = 0; ConsumeVarint(&body, &ahead))
    clock_ahead_ms = static_cast<int64_t>(ahead);
  if (uint64_t ahead = 0; ConsumeVarint(&body, &ahead))
    ahead_of_stamps_ms = static_cast<int64_t>(ahead);
  return MemberNote{*std::move(history),
                    NodeId(member),
                    static_cast<int64_t>(worked_ms),
                    static_cast<int64_t>(began_ms),
                    {Index(index), Term(term)},
                    may_be_given_up != 0,
                    clock_ahead_ms,
                    ahead_of_stamps_ms};
}

std::string EncodeMemberNote(const MemberNote& note) {
  std::string bytes(1, static_cast<char>(kMemberNoteVersion));
  AppendLengthPrefixed(&bytes, EncodeClusterHistory(note.history));
  AppendVarint(&bytes, note.member.value());
  AppendVarint(&bytes, static_cast<uint64_t>(note.worked_ms));
  AppendVarint(&bytes, static_cast<uint64_t>(note.run_began_ms));
  AppendVarint(&bytes, note.run_began_at.index.value());
  AppendVarint(&bytes, note.run_began_at.term.value());
  bytes.push_back(static_cast<char>(note.may_be_given_up));
  AppendVarint(&bytes, 0);  // unused, but 0.5.0 and the reader above expect this field
  if (note.clock_ahead_ms) AppendVarint(&bytes, static_cast<uint64_t>(*note.clock_ahead_ms));
  if (note.clock_ahead_ms && note.ahead_of_stamps_ms)
    AppendVarint(&bytes, static_cast<uint64_t>(*note.ahead_of_stamps_ms));
  Seal(kMemberNoteKey, &bytes);
  return bytes;
}

int64_t MayHaveWorkedUntil(const MemberNote& note) {
  if (note.worked_ms <= note.run_began_ms) return note.run_began_ms;
  // The run may have gone on until the next note, which is late if other members don't respond.
  return note.worked_ms + 2 * kWorkNoteIntervalMs;
}

void FindLastWrite(const datadir::Recovered& recovered, Index first, LogPosition last,
                   const MemberNote& note, Standing* standing) {
  // Where the log does not tell, both stay upper bounds. That errs towards keeping the data.
  LogPosition position = last;
  uint64_t stamp_ms = recovered.kv_store->applied().time_ms;
  for (int i = 0; i < kEntriesSearchedMax && position.index >= std::max(first, Index(1)); ++i) {
    std::vector<Entry> entries;
    if (!recovered.log_store->Read(position.index, position.index, 0, &entries).ok()) break;
    position.term = entries.front().term;
    if (entries.front().kind == EntryKind::kCommand) {
      const StatusOr<store::Command> command = store::DecodeCommand(entries.front().bytes());
      if (command.ok()) stamp_ms = command->time_ms;
      if (!command.ok() || IsClientWrite(command->type)) break;
    }
    position.index = position.index - 1;
  }
  standing->worked_ms = std::max(standing->worked_ms, note.worked_ms);
  if (position.index.none()) return;
  if (datadir::IsAtLeastAsGood(position, standing->last_write)) standing->last_write = position;
  int64_t written_ms =
      TimeOfEntry(recovered, position.index, stamp_ms) + note.clock_ahead_ms.value_or(0);
  if (note.ahead_of_stamps_ms)
    written_ms = std::max(written_ms, static_cast<int64_t>(stamp_ms) + *note.ahead_of_stamps_ms);
  const bool is_of_last_run = !datadir::IsAtLeastAsGood(note.run_began_at, position);
  standing->worked_ms =
      std::max({standing->worked_ms, written_ms, is_of_last_run ? note.run_began_ms : 0});
}

StatusOr<raftkvpb::LostWrites> CountWritesAfter(const datadir::Recovered& recovered,
                                                Index shared_to) {
  constexpr uint64_t kReadBytes = 1 << 20;
  const wal::RecoveredLog& log = recovered.log;
  raftkvpb::LostWrites lost;
  lost.set_is_log_cut(shared_to + 1 < log.first);
  lost.set_from_index(log.first.value());
  for (Index next = std::max(shared_to + 1, log.first); next <= log.last;) {
    std::vector<Entry> entries;
    RAFTKV_RETURN_IF_ERROR(recovered.log_store->Read(next, log.last, kReadBytes, &entries));
    next = next + entries.size();
    for (const Entry& entry : entries) {
      if (entry.kind != EntryKind::kCommand) continue;
      const StatusOr<store::Command> command = store::DecodeCommand(entry.bytes());
      if (command.ok() && !IsClientWrite(command->type)) continue;
      if (lost.count() == 0) lost.set_from_index(entry.index.value());
      lost.set_count(lost.count() + 1);
    }
  }
  return lost;
}

}  // namespace raftkv::start
