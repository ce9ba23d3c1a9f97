#include "tools/salvage/revision_gaps.h"

#include <span>
#include <utility>

#include <fmt/core.h>

namespace raftkv::tools::dump {
namespace {

// Returns the revision at a bound of a span in the revision index.
store::Revision RevisionAt(std::string_view bound) {
  store::Revision revision;
  (void)store::DecodeRevisionKey(bound.substr(0, 1 + store::kRevisionBytes), &revision);
  return revision;
}

KeySpan ChangesUpTo(int64_t revision) {
  return {store::RevisionKey({2, 0}), store::RevisionKey({revision + 1, 0})};
}

}  // namespace

RevisionGaps::RevisionGaps(const Sources& sources)
    : base_(*sources.front()),
      complete_after_(std::max({CompactedAtMost(base_), base_.applied.bumped_to, int64_t{1}})),
      lost_versions_(base_.gaps.Within(KeySpan::OfKind(store::kDataKind))),
      last_(store::LastOf(complete_after_)) {
  if (!lost_versions_.empty()) lost_index_ = base_.gaps.Within(ChangesUpTo(base_.applied.revision));
  for (const StateRemains* const other : std::span(sources).subspan(1)) {
    if (other->may_lack_tables() || CompactedAtMost(*other) > base_.applied.revision) continue;
    const KeySpans in_both =
        other->gaps.Within(lost_versions_).empty() ? KeySpans() : lost_index_.Within(other->gaps);
    lost_index_.Remove(ChangesUpTo(other->applied.revision));
    for (const KeySpan& span : in_both.spans()) lost_index_.Add(span);
  }
  Suspect(ChangesUpTo(complete_after_));
}

bool RevisionGaps::Covers(std::string_view data_key) const {
  return lost_versions_.Contains(data_key) &&
         lost_index_.Contains(store::RevisionKey(store::DataKeyRevision(data_key)));
}

void RevisionGaps::Suspect(const KeySpan& changes) {
  if (!lost_index_.Overlaps(changes)) return;
  for (const KeySpan& span : lost_index_.spans()) {
    if (!span.Overlaps(changes)) continue;
    const store::Revision end = RevisionAt(std::min(span.to, changes.to));
    const bool ends_before =
        end.sub == 0 && std::min(span.to, changes.to) == store::RevisionKey(end);
    suspects_[span.from].Add(RevisionAt(std::max(span.from, changes.from)).main,
                             end.main - (ends_before ? 1 : 0));
  }
}

void RevisionGaps::Add(store::Revision change, bool is_indexed) {
  if (change.main <= complete_after_) return;
  const store::Revision before = std::exchange(last_, change);
  const bool was_indexed = std::exchange(is_last_indexed_, is_indexed);
  const bool is_same = change.main == before.main;
  const store::Revision expected =
      is_same ? store::Revision{before.main, before.sub + 1} : store::Revision{before.main + 1, 0};
  if (change == expected && (is_same || lost_index_.empty())) return;
  const KeySpan missing{store::RevisionKey(expected), store::RevisionKey(change)};
  // Nothing says how many changes a revision had. But they lie together in the index, so only a gap
  // that begins among them can take the last ones alone.
  const KeySpan rest{KeyAfter(store::RevisionKey(before)), missing.from};
  const auto start = base_.gap_starts.lower_bound(rest.from);
  if (!was_indexed || (start != base_.gap_starts.end() && *start < rest.to)) Suspect(rest);
  if (change == expected) return;
  if (lost_index_.Overlaps(missing)) return Suspect(missing);
  const bool is_damaged = !lost_versions_.empty() && base_.gaps.Overlaps(missing);
  (is_damaged ? superseded_ : unexplained_)
      .Add(expected.main, change.main - (change.sub == 0 ? 1 : 0));
}

void RevisionGaps::Report(Draft* draft) {
  const int64_t revision = base_.applied.revision;
  Add({revision + 1, 0}, true);
  const auto text = [](const Revisions& lost) {
    return fmt::format("changes of revisions {} to {} may be lost", lost.first, lost.last);
  };
  const auto fields = [](const Revisions& lost) {
    return Json{{"revisions_from", lost.first}, {"revisions_to", lost.last}};
  };
  // Each range of revisions gets a line for each range of keys.
  if (suspects_.size() > 1 && lost_versions_.spans().size() > 1) {
    suspects_ = {{"", {suspects_.begin()->second.first, suspects_.rbegin()->second.last}}};
  }
  for (const auto& [start, lost] : suspects_)
    draft->LoseChanges(text(lost), lost_versions_, lost.last, fields(lost));
  if (unexplained_.last != 0)
    draft->LoseChangesOfAnyKey(text(unexplained_), unexplained_.last, fields(unexplained_));
  if (superseded_.last != 0) {
    draft->losses.Add("history", text(superseded_) + ", but later changes have replaced them",
                      fields(superseded_));
  }
  if (!base_.has_open_end) return;
  draft->doubts.DoubtRevisionsAfter(revision);
  draft->LoseChangesOfAnyKey(
      fmt::format("the stored state may have had changes after revision {}", revision), revision,
      {{"revisions_from", revision + 1}});
}

}  // namespace raftkv::tools::dump
