#include "tools/salvage/applied_guess.h"

#include <algorithm>
#include <optional>
#include <string>

#include "revisions.pb.h"
#include "store/records/mvcc.h"
#include "store/records/times.h"
#include "store/records/value_record.h"
#include "tools/dump/read/log_write.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {
namespace {

struct NewestChange {
  store::Revision revision;
  std::string key;
  bool is_deletion = false;
  std::optional<std::string> value;
  uint64_t time_ms = 0;        // 0: not known
  int64_t timed_revision = 0;  // a raise of the revision has a time, but no change
};

StatusOr<NewestChange> FindNewestChange(StateRemains* state) {
  Progress progress("looking for the newest change", "records");
  NewestChange newest;
  RAFTKV_RETURN_IF_ERROR(
      state->Read(KeySpan::OfKind(store::kRevisionKind))->ForEach([&](const FoundRecord& record) {
        progress.Add();
        store::RevisionRecord change;
        if (!store::DecodeRevisionRecord(record.key, record.value, &change).ok())
          return Status::Ok();
        newest.key = change.user_key;
        newest.is_deletion = change.tombstone;
        return store::DecodeRevisionKey(record.key, &newest.revision);
      }));
  RAFTKV_RETURN_IF_ERROR(
      state->Read(KeySpan::OfKind(store::kDataKind))->ForEach([&](const FoundRecord& record) {
        progress.Add();
        store::DataRecord data;
        size_t apart_bytes = 0;
        if (store::DataKeyRevision(record.key) < newest.revision ||
            !store::DecodeVersionOrStub(record.key, record.value, &data, &apart_bytes).ok())
          return Status::Ok();
        newest.is_deletion = data.tombstone;
        newest.value = apart_bytes == 0 ? std::optional(std::string(data.value)) : std::nullopt;
        return store::DecodeDataKey(record.key, &newest.key, &newest.revision);
      }));
  const KeySpan later{store::TimesKey(newest.revision.main), KeySpan::OfKind(store::kTimeKind).to};
  RAFTKV_RETURN_IF_ERROR(state->Read(later)->ForEach([&](const FoundRecord& record) {
    const StatusOr<store::TimedRevisions> times =
        store::DecodeTimesRecord(record.key, record.value);
    if (times.ok() && times->first <= newest.revision.main) newest.time_ms = times->clock_ms;
    if (times.ok()) newest.timed_revision = times->last;
    return Status::Ok();
  }));
  return newest;
}

bool MayHaveMade(const store::Command& command, const NewestChange& change) {
  if (command.type == store::CommandType::kLeaseRevoke ||
      command.type == store::CommandType::kLeaseExpire)
    return change.is_deletion;
  const LogWrite write(command);
  if (change.is_deletion) {
    return std::ranges::any_of(write.deletes, [&](const auto* request) {
      return IsInRange(change.key, request->key(), request->range_end());
    });
  }
  return std::ranges::any_of(write.puts, [&](const auto* request) {
    return request->key() == change.key &&
           (request->ignore_value() || !change.value || request->value() == *change.value);
  });
}

}  // namespace

// Entries after the one that is found may have been applied too. They changed no key, and applying
// them again changes none either, unless a quota that refused one has since been raised.
Status GuessApplied(const LogRemains& log, StateRemains* state) {
  RAFTKV_ASSIGN_OR_RETURN(const NewestChange newest, FindNewestChange(state));
  store::AppliedRecord& applied = state->applied;
  if (state->has_applied ? newest.revision.main <= applied.revision
                         : newest.revision.none() && state->gaps.empty())
    return Status::Ok();
  const Index start = state->has_applied ? std::max(log.cut, applied.position.index) : log.cut;
  applied.position = {start, Term(1)};
  applied.revision = std::max({applied.revision, newest.revision.main, newest.timed_revision});
  applied.time_ms = std::max(applied.time_ms, newest.time_ms);
  applied.sessions = applied.leases = applied.leases_granted = applied.auth_revision =
      kUnknownCount;
  applied.awaits_raise = false;
  int matches = 0;
  bool is_as_restored = false;
  uint64_t time_ms = 0;
  RAFTKV_RETURN_IF_ERROR(log.ForEach(start + 1, kEndOfLog, [&](const Entry& entry) {
    if (entry.kind != EntryKind::kCommand) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(entry.bytes()));
    time_ms = std::max(time_ms, command.time_ms);
    raftkvpb::RaiseCommand raise;
    if (command.type == store::CommandType::kRaiseRevision &&
        raise.ParseFromString(std::string(command.body)) &&
        raise.restored_at() > applied.revision && matches == 0) {
      applied.revision = raise.restored_at();
      is_as_restored = true;
    }
    const bool is_match = !is_as_restored && (newest.time_ms == 0 || newest.time_ms == time_ms) &&
                          MayHaveMade(command, newest);
    if (is_match && ++matches == 1) applied.position = entry.position();
    return Status::Ok();
  }));
  applied.bumped_to = applied.revision;
  state->is_applied_guessed = true;
  const KeySpan later{KeyAfter(store::RevisionKey(newest.revision)),
                      KeySpan::OfKind(store::kRevisionKind).to};
  state->has_open_end = state->gaps.Overlaps(later) && state->HasGapIn(store::kDataKind);
  state->is_position_unsure = matches > 1 || (matches == 1 && newest.time_ms == 0) ||
                              (matches == 0 && !log.Leads(start, log.last().index));
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
