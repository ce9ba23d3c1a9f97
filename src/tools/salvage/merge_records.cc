#include "tools/salvage/merge_records.h"

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/core.h>

#include "store/records/record_kinds.h"
#include "store/records/session.h"
#include "store/records/times.h"

namespace raftkv::tools::dump {
namespace {

using FoundRecords = std::span<const Zipper::Found>;

class RecordMerge {
 public:
  RecordMerge(const Sources& sources, Draft* draft, store::AppliedRecord* applied)
      : sources_(sources), base_(*sources.front()), draft_(draft), applied_(applied) {}

  Status MergeLeases(SortedRemains* attachments) {
    SortedRemains in_use(draft_->path() + "/leases");
    int64_t last = 0;
    const auto attach = [&](const FoundRecord& record) {
      int64_t id = 0;
      std::string_view user_key;
      RAFTKV_RETURN_IF_ERROR(store::DecodeLeaseAttachmentKey(record.key, &id, &user_key));
      const std::string key = store::LeaseKey(id);
      if (std::exchange(last, id) != id)
        RAFTKV_RETURN_IF_ERROR(in_use.Add({key, store::EncodeLeaseRecord(key, LostLease(id))}));
      return draft_->Add(record.key, record.value);
    };
    RAFTKV_RETURN_IF_ERROR(attachments->Read({})->ForEach(attach));
    Zipper zipper = ZipKind(sources_, store::kLeaseKind);
    zipper.Add(in_use.Read({}), sources_.size());
    applied_->leases = 0;
    RAFTKV_RETURN_IF_ERROR(zipper.ForEach([&](FoundRecords found) {
      const bool has_keys = found.back().source == sources_.size();
      for (const Zipper::Found& each : found) {
        const StatusOr<store::Lease> lease =
            store::DecodeLeaseRecord(each.record->key, each.record->value);
        if (!lease.ok() || (each.source != 0 && lease->granted > base_.applied.position.index))
          continue;
        // etcd does not say when a lease was granted.
        if (!has_keys && !IsBases(each, /*predates_base=*/!base_.is_etcd)) continue;
        ++applied_->leases;
        return draft_->Add(each.record->key, each.record->value);
      }
      return Status::Ok();
    }));
    if (applied_->leases_granted == kUnknownCount) applied_->leases_granted = 0;
    applied_->leases_granted = std::max(applied_->leases_granted, applied_->leases);
    draft_->doubts.lacks_leases = Lacks(store::kLeaseKind, applied_->leases, base_.applied.leases);
    if (draft_->doubts.lacks_leases)
      draft_->losses.Add("leases", "leases that had no keys may be lost");
    return Status::Ok();
  }

  Status MergeSessions() {
    SortedRemains times(draft_->path() + "/sessions");
    applied_->sessions = 0;
    const auto add_session = [&](FoundRecords found) {
      for (const Zipper::Found& each : found) {
        const std::string_view key = each.record->key;
        const StatusOr<store::SessionRecord> session =
            store::DecodeSessionRecord(key, each.record->value);
        if (!session.ok() || !IsBases(each, session->last_used_ms < base_.applied.time_ms))
          continue;
        ++applied_->sessions;
        RAFTKV_RETURN_IF_ERROR(
            times.Add({store::SessionTimeKey(session->last_used_ms, key.substr(1))}));
        return draft_->Add(key, each.record->value);
      }
      return Status::Ok();
    };
    RAFTKV_RETURN_IF_ERROR(ZipKind(sources_, store::kSessionKind).ForEach(add_session));
    if (Lacks(store::kSessionKind, applied_->sessions, base_.applied.sessions)) {
      KeySpans& lost = draft_->doubts.sessions = CommonGaps(sources_, store::kSessionKind);
      if (lost.empty()) lost.Add(KeySpan::OfKind(store::kSessionKind));
      draft_->losses.Add(
          "sessions",
          "client sessions may be lost, so a write that such a client repeats is not recognized");
    }
    return times.Read({})->ForEach([this](const FoundRecord& record) {
      return draft_->Add(record.key, store::EncodeEmptyRecord(record.key));
    });
  }

  // Members agree on the time of each revision, but group the revisions differently.
  Status MergeTimes() {
    int64_t next = std::max<int64_t>(applied_->compact_revision, 2);
    int64_t lost = 0;
    const auto skip_to = [&](int64_t first) {
      if (first > next && base_.gaps.Overlaps({store::TimesKey(next), store::TimesKey(first)}))
        lost += first - next;
    };
    bool lacks_calendar = base_.gaps.Contains(store::CalendarKey());
    RAFTKV_RETURN_IF_ERROR(ZipKind(sources_, store::kTimeKind).ForEach([&](FoundRecords found) {
      for (const auto& [record, source] : found) {
        if (record->key == store::CalendarKey() &&
            store::DecodeCalendarRecord(record->value).ok() && (source == 0 || lacks_calendar)) {
          lacks_calendar = false;
          return draft_->Add(record->key, record->value);
        }
        StatusOr<store::TimedRevisions> times =
            store::DecodeTimesRecord(record->key, record->value);
        if (!times.ok()) continue;
        times->first = std::max(times->first, next);
        times->last = std::min(times->last, applied_->revision);
        if (times->first > times->last ||
            (source != 0 &&
             !base_.gaps.Overlaps({store::TimesKey(times->first), KeyAfter(record->key)})))
          continue;
        skip_to(times->first);
        next = times->last + 1;
        return draft_->Add(store::TimesKey(times->last), store::EncodeTimesRecord(*times));
      }
      return Status::Ok();
    }));
    skip_to(applied_->revision + 1);
    if (applied_->time_ms == 0) return Status::Ok();  // there never were times
    if (lost > 0)
      draft_->losses.Add("times", fmt::format("the times of {} revisions are lost", lost));
    if (lacks_calendar)
      draft_->losses.Add("times", "the calendar is lost, so the times of revisions may be off");
    return Status::Ok();
  }

  // Nothing counts the rules, so a gap may hide all of them, or none.
  Status NoteHiddenRules() {
    // The rules may be newer than a guessed position.
    draft_->doubts.lacks_rules =
        !base_.is_etcd && (base_.is_applied_guessed || base_.HasGapIn(store::kRuleKind));
    if (base_.is_etcd || !base_.HasGapIn(store::kRuleKind)) return Status::Ok();
    const Cursor cursor = sources_.front()->Read(KeySpan::OfKind(store::kRuleKind));
    RAFTKV_ASSIGN_OR_RETURN(const FoundRecord* const first, cursor->Next());
    if (first != nullptr) return Status::Ok();  // CopyKind reports the loss
    const std::string what =
        "if the cluster had quotas or limits on clients, they may be lost; check them with "
        "'raftkvctl quota list' and 'raftkvctl limit list'";
    draft_->losses.Note(what, {{"type", "note"}, {"what", what}});
    return Status::Ok();
  }

  Status MergeOtherKinds() {
    constexpr char kHaveOwnCode[] = {
        store::kAppliedKind, store::kDataKind,     store::kLeaseKeyKind,
        store::kLeaseKind,   store::kRevisionKind, store::kSessionKind,
        store::kTimeKind,    store::kValueKind,    store::kSessionTimeKind};
    for (KeySpan rest;;) {
      const Cursor cursor = sources_.front()->Read(rest);
      RAFTKV_ASSIGN_OR_RETURN(const FoundRecord* const first, cursor->Next());
      if (first == nullptr) return Status::Ok();
      const char letter = first->key.front();
      rest.from = KeySpan::OfKind(letter).to;
      if (!store::IsRightsKind(letter) && std::ranges::count(kHaveOwnCode, letter) == 0)
        RAFTKV_RETURN_IF_ERROR(CopyKind(letter));
    }
  }

 private:
  // Returns whether the base had just this record. `predates_base` says that the record was last
  // changed before the base's state, so that any later state can supply it.
  bool IsBases(const Zipper::Found& found, bool predates_base) const {
    const StateRemains& source = *sources_[found.source];
    if (found.record->trust != Trust::kCurrent) return false;
    return HasSameRecords(base_, source, found.record->key.front()) ||
           (predates_base && base_.gaps.Contains(found.record->key) &&
            source.applied.position.index > base_.applied.position.index);
  }

  bool Lacks(char kind, uint64_t found, uint64_t counted) const {
    return counted == kUnknownCount ? !CommonGaps(sources_, kind).empty() : found != counted;
  }

  Status CopyKind(char letter) {
    const store::RecordKind unknown{
        .name = "records of an unknown kind", .check = store::CheckRecord, .salvaged_alone = false};
    const store::RecordKind* const known = store::FindRecordKind({&letter, 1});
    const store::RecordKind& kind = known != nullptr ? *known : unknown;
    const auto read = [&] { return sources_.front()->Read(KeySpan::OfKind(letter)); };
    uint64_t damaged = 0;
    RAFTKV_RETURN_IF_ERROR(read()->ForEach([&](const FoundRecord& record) {
      if (!kind.check(record.key, record.value).ok()) ++damaged;
      return Status::Ok();
    }));
    // What a restore drops anyway is no loss.
    if ((damaged > 0 || base_.HasGapIn(letter)) && kind.on_restore != store::OnRestore::kDrop) {
      draft_->losses.Add("records", fmt::format("{} {} are damaged, and {}are left out",
                                                damaged > 0 ? std::to_string(damaged) : "some",
                                                kind.name, kind.salvaged_alone ? "" : "all "));
      if (!kind.salvaged_alone) return Status::Ok();
    }
    return read()->ForEach([&](const FoundRecord& record) {
      return kind.check(record.key, record.value).ok() ? draft_->Add(record.key, record.value)
                                                       : Status::Ok();
    });
  }

  const Sources& sources_;
  const StateRemains& base_;
  Draft* const draft_;
  store::AppliedRecord* const applied_;
};

}  // namespace

bool HasSameRecords(const StateRemains& base, const StateRemains& other, char kind) {
  if (&base == &other) return true;
  if (base.is_applied_guessed || other.is_applied_guessed || !other.caveat.empty()) return false;
  const store::AppliedRecord& ours = base.applied;
  const store::AppliedRecord& theirs = other.applied;
  if (ours.position.index == theirs.position.index) return true;
  if (kind == store::kAuthKind) return false;  // turning it on leaves the auth revision as it is
  if (store::IsRightsKind(kind))
    return ours.auth_revision != kUnknownCount && ours.auth_revision == theirs.auth_revision;
  return kind == store::kLeaseKind && ours.leases_granted != kUnknownCount &&
         ours.leases_granted == theirs.leases_granted && ours.leases == theirs.leases;
}

KeySpans CommonGaps(const Sources& sources, char kind) {
  KeySpans gaps;
  gaps.Add(KeySpan::OfKind(kind));
  for (const StateRemains* const source : sources) {
    if (HasSameRecords(*sources.front(), *source, kind)) gaps = source->gaps.Within(gaps);
  }
  return gaps;
}

Status MergeRecords(const Sources& sources, Draft* draft, SortedRemains* attachments,
                    store::AppliedRecord* applied) {
  RecordMerge merge(sources, draft, applied);
  RAFTKV_RETURN_IF_ERROR(merge.MergeLeases(attachments));
  RAFTKV_RETURN_IF_ERROR(merge.MergeSessions());
  RAFTKV_RETURN_IF_ERROR(merge.MergeTimes());
  RAFTKV_RETURN_IF_ERROR(merge.NoteHiddenRules());
  return merge.MergeOtherKinds();
}

}  // namespace raftkv::tools::dump
