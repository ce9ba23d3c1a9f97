#include "tools/salvage/merge_versions.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/coding.h"
#include "etcd/record_sorter.h"
#include "store/records/value_record.h"
#include "tools/salvage/garbled_keys.h"
#include "tools/salvage/revision_gaps.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

// In the order of data keys, this stands before all versions of a key.
constexpr store::Revision kBeforeVersions{INT64_MAX, UINT32_MAX};

// Brings what the revision index, and the lists of leases' keys, say about versions into their order.
// The value for a change is a byte that says whether it is a deletion, and the revision that it replaced.
// The value at kBeforeVersions is the key's lease.
Status SortEvidence(StateRemains* state, int64_t last_revision, bool wants_leases,
                    SortedRemains* sorted) {
  Progress progress("reading the revision index", "changes");
  const auto add = [sorted](std::string_view user_key, store::Revision revision,
                            std::string_view value, Trust trust) {
    std::string key = store::DataKey(user_key, revision);
    key.front() = store::kRevisionKind;
    return sorted->Add({key, value, trust});
  };
  std::string value;
  RAFTKV_RETURN_IF_ERROR(
      state->Read({{store::kRevisionKind}, store::RevisionKey({last_revision + 1, 0})})
          ->ForEach([&](const FoundRecord& record) {
            progress.Add();
            store::Revision revision;
            store::RevisionRecord change;
            if (!store::DecodeRevisionKey(record.key, &revision).ok() ||
                !store::DecodeRevisionRecord(record.key, record.value, &change).ok()) {
              state->AddGap(KeySpan::OfKey(record.key));
              return Status::Ok();
            }
            value.assign(1, change.tombstone ? 1 : 0);
            AppendVarint(&value, static_cast<uint64_t>(change.previous.main));
            return add(change.user_key, revision, value, record.trust);
          }));
  if (!wants_leases) return Status::Ok();
  return state->Read(KeySpan::OfKind(store::kLeaseKeyKind))
      ->ForEach([&](const FoundRecord& record) {
        int64_t lease = 0;
        std::string_view user_key;
        if (record.trust != Trust::kCurrent ||
            !store::DecodeLeaseAttachmentKey(record.key, &lease, &user_key).ok())
          return Status::Ok();
        value.clear();
        AppendVarint(&value, static_cast<uint64_t>(lease));
        return add(user_key, kBeforeVersions, value, record.trust);
      });
}

// What all sources together know about one version.
struct Evidence {
  store::Revision revision;
  store::DataRecord data;
  std::string_view whole;   // the intact record; empty if there is none
  bool has_fields = false;  // all of `data` but the value is known
  bool is_suspect = false;  // `whole` may be damaged
  bool is_indexed = false;
  int64_t previous = 0;  // by the index

  bool is_lost() const { return whole.empty() && !data.tombstone; }
};

class VersionMerge {
 public:
  VersionMerge(const Sources& sources, Draft* draft, SortedRemains* attachments,
               GarbledKeys garbled)
      : garbled_(std::move(garbled)),
        sources_(sources),
        base_(*sources.front()),
        draft_(draft),
        attachments_(attachments),
        gaps_(sources),
        index_(draft->path() + "/changes",
               etcd::SortRoom{.has_disk_for = [](uint64_t) { return true; }}) {}

  // The versions of a key come newest first.
  Status Take(std::span<const Zipper::Found> found) {
    progress_.Add();
    data_key_.assign(found.front().record->key).front() = store::kDataKind;
    Evidence version;
    if (!store::DecodeDataKey(data_key_, &decoded_key_, &version.revision).ok())
      return Status::Ok();
    if (decoded_key_ != user_key_) {
      RAFTKV_RETURN_IF_ERROR(EndKey());
      user_key_ = decoded_key_;
    }
    if (version.revision == kBeforeVersions) {
      std::string_view value = found.front().record->value;
      ConsumeVarint(&value, &key_.listed_lease);
    }
    const int64_t main = version.revision.main;
    if (main > base_.applied.revision) return Status::Ok();
    if (garbled_.in_doubt.contains(data_key_))
      key_.doubt.unsure_to = std::max(key_.doubt.unsure_to, main);
    if (garbled_.wrong.contains(data_key_)) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(Weigh(found, &version));
    // What was found by a search, and is missing from an intact index, was part of a user's value.
    const bool is_stray =
        found.size() == 1 && found.front().record->trust == Trust::kMaybeStale &&
        !version.is_indexed &&
        !sources_[found.front().source]->gaps.Contains(store::RevisionKey(version.revision));
    if (key_.is_done || is_stray) return Status::Ok();
    const bool is_newest = std::exchange(key_.is_new, false);
    const int64_t compacted = base_.applied.compact_revision;
    key_.is_done = main <= compacted;
    if (WasCompactedAway(found, version, is_newest) ||
        (version.data.tombstone && main < compacted)) {
      key_.is_done = true;
      return Status::Ok();
    }
    if (is_newest && (version.is_suspect || MayHaveBeenDeleted(found, version)))
      key_.doubt.unsure_to = std::max(key_.doubt.unsure_to, main);
    if (!is_newest && version.is_suspect) LoseOlder(main, main);
    if (is_newest) return version.is_lost() ? BeginStandIn(version) : Store(version);
    RAFTKV_RETURN_IF_ERROR(CountTowardsStandIn(version));
    if (!version.is_lost()) return Store(version);
    LoseOlder(main, main);
    return AddToIndex(version, "");
  }

  Status Finish(store::AppliedRecord* applied) {
    RAFTKV_RETURN_IF_ERROR(EndKey());
    if (differing_ > agreeing_) return ErrOtherHistory("most of their values differ");
    Progress progress("writing the revision index", "changes");
    store::Revision last;
    int64_t newest = 0;
    const auto write_entry = [&](std::string_view key, std::string_view bytes) {
      progress.Add();
      key.remove_suffix(sizeof(entries_));
      store::Revision revision;
      RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionKey(key, &revision));
      if (std::exchange(last, revision) == revision) {
        return ErrOtherHistory(
            fmt::format("they have different keys at revision {}", revision.main));
      }
      gaps_.Add(revision, bytes.front() != 0);
      if (bytes.size() == 1) return Status::Ok();
      newest = revision.main;
      return draft_->Add(key, bytes.substr(1));
    };
    RAFTKV_RETURN_IF_ERROR(index_.ForEach(write_entry));
    gaps_.Report(draft_);
    applied->compacted_to = applied->compact_revision;
    applied->layout = store::ValueLayout::kInline;
    if (!applied->FitsNewestChange(newest)) applied->bumped_to = applied->revision;
    return Status::Ok();
  }

 private:
  struct KeyInProgress {
    bool is_new = true;
    bool is_done = false;  // its older versions are compacted
    uint64_t listed_lease = 0;
    KeyDoubt doubt;
    // The newest version, if that is lost, while older ones may still tell its counters.
    std::optional<Evidence> stand_in;
    // The last stored version, whose entry in the index waits for the one that it replaced.
    std::optional<Evidence> newer;
  };

  Status Weigh(std::span<const Zipper::Found> found, Evidence* version) {
    int best = -1;
    for (const auto& [record, source] : found) {
      if (record->key.front() == store::kRevisionKind) {
        std::string_view rest = record->value.substr(1);
        uint64_t previous = 0;
        ConsumeVarint(&rest, &previous);
        version->is_indexed = true;
        version->previous = static_cast<int64_t>(previous);
        if (!version->has_fields) version->data.tombstone = record->value.front() != 0;
        continue;
      }
      store::DataRecord data;
      size_t apart_bytes = 0;
      if (!store::DecodeVersionOrStub(data_key_, record->value, &data, &apart_bytes).ok()) continue;
      if (!std::exchange(version->has_fields, true)) version->data = data;
      if (apart_bytes != 0) continue;
      if (record->value == version->whole) {
        ++agreeing_;
        version->is_suspect = false;
        continue;
      }
      const int grade = GradeOf(*record, *sources_[source]);
      if (best > kLooksDamaged && grade > kLooksDamaged) ++differing_;
      if (grade == kChecksummed && best == kChecksummed) {
        return ErrOtherHistory(fmt::format("they differ in key {} at revision {}",
                                           QuoteText(user_key_), version->revision.main));
      }
      if (grade == best) version->is_suspect = true;
      if (grade <= best) continue;
      best = grade;
      version->whole = record->value;
      version->data = data;
      // The base's caveat is reported once for all its values.
      version->is_suspect = grade == kLooksDamaged || (grade == kFromDamagedFile && source != 0);
    }
    return Status::Ok();
  }

  enum Grade { kLooksDamaged, kFromDamagedFile, kUnchecked, kChecksummed };
  static Grade GradeOf(const FoundRecord& record, const StateRemains& state) {
    if (state.has_checksums) return kChecksummed;
    if (record.trust == Trust::kMaybeDamaged) return kLooksDamaged;
    return state.caveat.empty() ? kUnchecked : kFromDamagedFile;
  }

  static bool IsCurrentIn(std::span<const Zipper::Found> found, size_t source) {
    return std::ranges::any_of(found, [source](const Zipper::Found& each) {
      return each.source == source && each.record->trust == Trust::kCurrent;
    });
  }

  // An older copy, or a lost deletion, can bring back a version that a compaction has removed along
  // with the key's tombstone. A source that would have the version otherwise shows that.
  bool WasCompactedAway(std::span<const Zipper::Found> found, const Evidence& version,
                        bool is_newest) const {
    for (size_t i = 0; i < sources_.size(); ++i) {
      const StateRemains& state = *sources_[i];
      const int64_t compacted = CompactedAtMost(state);
      if (version.revision.main > compacted || compacted > base_.applied.revision ||
          IsCurrentIn(found, i))
        continue;
      const bool may_lack_tombstone = is_newest && !version.data.tombstone &&
                                      base_.HasGapIn(store::kRevisionKind) &&
                                      base_.gaps.Overlaps(VersionsOf(user_key_));
      if ((i > 0 && !may_lack_tombstone) || state.may_lack_tables()) continue;
      if (!state.gaps.Contains(data_key_) ||
          !state.gaps.Contains(store::RevisionKey(version.revision)))
        return true;
    }
    return false;
  }

  // A source vouches for a compacted version if it has that version, and would have a tombstone for it
  // up to the base's compaction. Returns whether none does.
  bool MayHaveBeenDeleted(std::span<const Zipper::Found> found, const Evidence& version) const {
    const int64_t compacted = CompactedAtMost(base_);
    if (version.revision.main > compacted || version.data.tombstone) return false;
    if (!version.is_indexed && !base_.gaps.Contains(store::RevisionKey(version.revision)))
      return true;
    for (size_t i = 0; i < sources_.size(); ++i) {
      const StateRemains& state = *sources_[i];
      if (state.applied.revision < compacted || !IsCurrentIn(found, i)) continue;
      // RevisionGaps reports the tombstones that the base may have lost.
      const bool may_lack_tombstone = i > 0 && state.applied.compacted_to < compacted &&
                                      state.gaps.Overlaps(VersionsOf(user_key_)) &&
                                      state.gaps.Overlaps({store::RevisionKey(version.revision),
                                                           store::RevisionKey({compacted + 1, 0})});
      if (!may_lack_tombstone) return false;
    }
    return !gaps_.Covers(data_key_);
  }

  // At the compact revision, an index that was made anew names no earlier version.
  bool IsCreation(const Evidence& version) const {
    return version.is_indexed && version.previous == 0 &&
           std::ranges::all_of(sources_, [&](const StateRemains* state) {
             return version.revision.main > CompactedAtMost(*state);
           });
  }

  Status BeginStandIn(Evidence version) {
    const int64_t main = version.revision.main;
    key_.doubt.lost_first = key_.doubt.lost_last = version.revision;
    if (version.has_fields) return Store(version);
    version.data = {
        .create_revision = main, .version = 1, .lease = static_cast<int64_t>(key_.listed_lease)};
    const bool may_have_lease =
        key_.listed_lease == 0 && base_.applied.leases > 0 && base_.HasGapIn(store::kLeaseKeyKind);
    if (may_have_lease || !version.is_indexed) key_.doubt.unsure_to = main;
    if (IsCreation(version)) return Store(version);
    key_.doubt.counters_to = main;
    key_.stand_in = version;
    return Status::Ok();
  }

  Status CountTowardsStandIn(const Evidence& older) {
    if (!key_.stand_in) return Status::Ok();
    Evidence& stand_in = *key_.stand_in;
    if (stand_in.previous == older.revision.main && !older.data.tombstone) {
      stand_in.previous = older.previous;
      stand_in.data.version += older.has_fields ? older.data.version : 1;
      stand_in.data.create_revision =
          older.has_fields ? older.data.create_revision : older.revision.main;
      if (!older.has_fields && !IsCreation(older)) return Status::Ok();
      key_.doubt.counters_to = 0;
    }
    return Store(*std::exchange(key_.stand_in, std::nullopt));
  }

  Status Store(const Evidence& version) {
    if (!key_.newer && version.data.lease != 0) {
      const std::string key = store::LeaseAttachmentKey(version.data.lease, user_key_);
      RAFTKV_RETURN_IF_ERROR(attachments_->Add({key, store::EncodeEmptyRecord(key)}));
    }
    RAFTKV_RETURN_IF_ERROR(IndexNewer(&version));
    key_.newer = version;
    if (!version.whole.empty()) return draft_->Add(data_key_, version.whole);
    const std::string key = store::DataKey(user_key_, version.revision);
    store::EncodeDataRecord(key, version.revision.main, version.data, &record_);
    return draft_->Add(key, record_);
  }

  Status IndexNewer(const Evidence* older) {
    if (!key_.newer) return Status::Ok();
    const Evidence& newer = *key_.newer;
    const int64_t main = newer.revision.main;
    const bool replaces = older != nullptr && !older->data.tombstone;
    const bool follows =
        newer.data.tombstone
            ? replaces
            : newer.data.version == (replaces ? older->data.version : 0) + 1 &&
                  newer.data.create_revision == (replaces ? older->data.create_revision : main);
    if (!follows && key_.doubt.older_last == 0 &&
        (older != nullptr || main > CompactedAtMost(base_))) {
      LoseOlder(older != nullptr ? older->revision.main + 1
                                 : std::max<int64_t>(newer.data.create_revision, 2),
                main - 1);
    }
    store::EncodeRevisionRecord(
        store::RevisionKey(newer.revision), newer.revision,
        {newer.data.tombstone, replaces ? older->revision : store::Revision(), user_key_},
        &record_);
    return AddToIndex(newer, record_);
  }

  Status AddToIndex(const Evidence& version, std::string_view record) {
    entry_.assign(1, version.is_indexed ? 1 : 0).append(record);
    // The sorter would keep only one of two entries for a revision, but Finish must see both.
    std::string key = store::RevisionKey(version.revision);
    AppendBigEndian64(&key, entries_++);
    return index_.Add(key, entry_);
  }

  void LoseOlder(int64_t first, int64_t last) {
    key_.doubt.older_first = first;
    key_.doubt.older_last = std::max(key_.doubt.older_last, last);
  }

  Status EndKey() {
    if (key_.stand_in) RAFTKV_RETURN_IF_ERROR(Store(*key_.stand_in));
    RAFTKV_RETURN_IF_ERROR(IndexNewer(nullptr));
    const KeyDoubt doubt = std::exchange(key_, KeyInProgress()).doubt;
    return doubt == KeyDoubt() ? Status::Ok() : draft_->doubts.Set(user_key_, doubt);
  }

  const GarbledKeys garbled_;
  const Sources& sources_;
  const StateRemains& base_;
  Draft* const draft_;
  SortedRemains* const attachments_;
  RevisionGaps gaps_;
  etcd::RecordSorter index_;
  uint64_t entries_ = 0;  // in `index_`
  std::string user_key_;
  std::string data_key_;
  KeyInProgress key_;
  uint64_t agreeing_ = 0;
  uint64_t differing_ = 0;
  std::string decoded_key_;  // scratch, as are the next two
  std::string record_;
  std::string entry_;
  Progress progress_{"collecting the keys", "versions"};
};

}  // namespace

Status MergeVersions(const Sources& sources, Draft* draft, SortedRemains* attachments,
                     store::AppliedRecord* applied) {
  std::vector<std::unique_ptr<SortedRemains>> evidence;
  Zipper zipper;
  for (size_t i = 0; i < sources.size(); ++i) {
    RAFTKV_ASSIGN_OR_RETURN(std::vector<Cursor> cursors, sources[i]->ReadVersions());
    for (Cursor& cursor : cursors) zipper.Add(std::move(cursor), i);
    evidence.push_back(
        std::make_unique<SortedRemains>(fmt::format("{}/index{}", draft->path(), i)));
    RAFTKV_RETURN_IF_ERROR(SortEvidence(sources[i], applied->revision, /*wants_leases=*/i == 0,
                                        evidence.back().get()));
    zipper.Add(evidence.back()->Read({}), i);
  }
  RAFTKV_ASSIGN_OR_RETURN(GarbledKeys garbled, FindGarbledKeys(sources));
  VersionMerge merge(sources, draft, attachments, std::move(garbled));
  RAFTKV_RETURN_IF_ERROR(
      zipper.ForEach([&merge](std::span<const Zipper::Found> found) { return merge.Take(found); }));
  return merge.Finish(applied);
}

}  // namespace raftkv::tools::dump
