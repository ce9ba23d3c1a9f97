#include "tools/salvage/salvage.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/core.h>

#include "common/random_id.h"
#include "store/files/database_copy.h"
#include "store/files/engine_files.h"
#include "store/snapshot/sha256.h"
#include "tools/dump/read/directory.h"
#include "tools/salvage/copies.h"
#include "tools/salvage/doubtful_replay.h"
#include "tools/salvage/merge_records.h"
#include "tools/salvage/merge_rights.h"
#include "tools/salvage/merge_versions.h"

namespace raftkv::tools::dump {
namespace {

// A state to which the log could be applied.
struct Base {
  StateRemains* state = nullptr;
  const Remains* copy = nullptr;  // null for the empty store

  Index index() const { return state->applied.position.index; }
  bool is_newest_of_copy() const { return copy != nullptr && state == copy->states.front().get(); }
  bool looks_whole() const {
    return state->gaps.empty() && !state->is_applied_guessed && state->caveat.empty();
  }

  // Lower is better. Other copies can always fill gaps in the versions, but not always the others.
  auto Rank() const {
    const bool lacks_records = std::ranges::any_of(
        std::initializer_list<char>{store::kAuthKind, store::kRoleKind, store::kUserKind,
                                    store::kLeaseKind, store::kSessionKind, store::kRuleKind},
        [this](char kind) { return state->HasGapIn(kind); });
    return std::tuple(state->has_open_end, state->is_applied_guessed, !state->caveat.empty(),
                      lacks_records, state->gap_starts.size(), kEndOfLog - index());
  }
};

class Salvager {
 public:
  Salvager(const SalvageRequest& request, const Copies& copies)
      : request_(request),
        copies_(copies),
        first_(*copies.all.front()),
        empty_(request.scratch + "/empty") {
    plan_.log = copies.log;
    plan_.is_etcd = first_.is_etcd;
    plan_.secret = first_.secret;
    if (plan_.secret.empty())
      plan_.secret =
          store::Sha256().Digest(fmt::format("{} {} {}", RandomId(), RandomId(), RandomId()));
    for (const auto& copy : copies.all) {
      const StateRemains& state = *copy->states.front();
      if (copy->is_applied_current && !state.has_open_end)
        plan_.checkpoints[state.applied.position.index] = state.applied.revision;
    }
  }

  // Damage in values shows only when they are read. So if the best base loses something, the oldest
  // ones that look whole get a try, since they need the fewest files. So does each copy's newest,
  // which the others can fill best.
  StatusOr<Salvaged> Run() {
    const std::vector<Base> bases = RankBases();
    std::optional<Attempt> best;
    for (const Base& base : bases) {
      const bool is_oldest = std::ranges::none_of(bases, [&](const Base& other) {
        return other.copy == base.copy && other.index() < base.index();
      });
      if (best && !(base.looks_whole() && is_oldest) &&
          !(base.is_newest_of_copy() && copies_.all.size() > 1))
        continue;
      RAFTKV_ASSIGN_OR_RETURN(std::optional<Attempt> attempt, Try(base));
      if (attempt && (!best || attempt->Rank() < best->Rank())) std::swap(best, attempt);
      if (attempt) RAFTKV_RETURN_IF_ERROR(Discard(std::move(attempt->result.draft)));
      if (best && (best->is_base_whole || best->result.draft->losses.count() == 0)) break;
    }
    if (!best) return ErrOtherHistory("their logs don't lead to their states");
    Draft* const draft = best->result.draft.get();
    ReportEnd(best->end, draft);
    if (draft->losses.count() == 0 && best->looks_whole) best->result.base += ", which is whole";
    for (const auto& copy : copies_.all) {
      for (auto [text, record] : copy->notes) {
        record["source"] = copy->path;
        draft->losses.Note(copies_.all.size() > 1 ? copy->path + ": " + text : text, record);
      }
      if (!copy->is_etcd && !copy->node.none())
        RAFTKV_RETURN_IF_ERROR(NodeDirectory::CheckNotRunning(copy->path));
    }
    RAFTKV_RETURN_IF_ERROR(draft->losses.Close());
    best->result.former_clusters = first_.former_clusters;
    return std::move(best->result);
  }

 private:
  struct Attempt {
    Salvaged result;
    bool is_base_whole = false;
    bool looks_whole = false;  // it is a newest state, and needed no filling
    LogPosition end;

    std::tuple<bool, bool, size_t, uint64_t> Rank() const {
      const Draft& draft = *result.draft;
      return {!is_base_whole, draft.doubts.lacks_rights, draft.doubts.ranges.size(),
              draft.losses.count()};
    }
  };

  static Status Discard(std::unique_ptr<Draft> draft) {
    const std::string path = draft->path();
    draft.reset();
    return store::RemoveTree(path);
  }

  // Returns the states from which the log leads to the newest one, the best first.
  std::vector<Base> RankBases() {
    std::vector<Base> bases;
    Index newest;
    for (const auto& copy : copies_.all) {
      for (const auto& state : copy->states) {
        bases.push_back({state.get(), copy.get()});
        newest = std::max(newest, bases.back().index());
      }
    }
    if (plan_.log->first() == Index(1)) bases.push_back({&empty_});
    std::erase_if(bases, [&](const Base& base) { return !plan_.log->Leads(base.index(), newest); });
    std::ranges::stable_sort(bases, {}, [](const Base& base) { return base.Rank(); });
    return bases;
  }

  // Returns nothing if the log does not belong to this base.
  StatusOr<std::optional<Attempt>> Try(const Base& base) {
    const std::string path = fmt::format("{}/draft{}", request_.scratch, ++attempts_);
    RAFTKV_RETURN_IF_ERROR(store::MakeDirectory(path));
    auto draft = std::make_unique<Draft>(path);
    draft->base = base.state;
    draft->drops_rights = request_.drops_rights;
    RAFTKV_RETURN_IF_ERROR(Fill(base, draft.get()));
    Attempt attempt;
    attempt.is_base_whole =
        draft->losses.count() == 0 && !draft->doubts.has_keys() && !draft->doubts.lacks_rights;
    attempt.looks_whole = attempt.is_base_whole && base.is_newest_of_copy() && base.looks_whole();
    attempt.result.base = Describe(base, attempt.is_base_whole);
    RAFTKV_ASSIGN_OR_RETURN(const ReplayResult replayed, ReplayWithDoubts(plan_, draft.get()));
    if (replayed.has_missed_checkpoint) {
      RAFTKV_RETURN_IF_ERROR(Discard(std::move(draft)));
      return std::optional<Attempt>();
    }
    attempt.end = draft->kv()->applied().position;
    if (base.state->is_applied_guessed && replayed.entries == 0)
      attempt.end.term = std::max(attempt.end.term, base.copy->acknowledged.at_least.term);
    RAFTKV_RETURN_IF_ERROR(Settle(request_.purpose, draft.get()));
    attempt.result.is_proven = draft->losses.count() == 0;
    attempt.result.replayed = replayed.entries;
    attempt.result.draft = std::move(draft);
    return std::optional(std::move(attempt));
  }

  Status Fill(const Base& base, Draft* draft) const {
    Sources sources{base.state};
    ClusterId cluster;
    for (const auto& copy : copies_.all) {
      if (base.copy != nullptr && copy.get() != base.copy)
        sources.push_back(copy->states.front().get());
      if (cluster.none()) cluster = copy->history.cluster;
    }
    store::AppliedRecord applied = base.state->applied;
    if (!base.state->caveat.empty()) draft->losses.Add("files", base.state->caveat);
    if (base.state->is_applied_guessed) {
      draft->losses.Add(
          "position",
          fmt::format("the record of how far the log was applied is lost; the newest stored "
                      "change gives entry {} and revision {}",
                      base.index().value(), applied.revision));
    }
    if (base.state->is_position_unsure) {
      draft->LoseChangesOfAnyKey("some entries may be applied twice, or not at all",
                                 applied.revision);
      draft->doubts.DoubtRevisionsAfter(applied.revision);
    }
    SortedRemains attachments(draft->path() + "/attachments");
    RAFTKV_RETURN_IF_ERROR(MergeVersions(sources, draft, &attachments, &applied));
    RAFTKV_RETURN_IF_ERROR(MergeRecords(sources, draft, &attachments, &applied));
    RAFTKV_RETURN_IF_ERROR(MergeRights(sources, *plan_.log, plan_.secret, draft, &applied));
    return draft->Open(applied, cluster);
  }

  std::string Describe(const Base& base, bool is_whole) const {
    if (base.copy == nullptr) return "an empty store, since the log begins at 1";
    const std::string place = copies_.all.size() > 1 ? " in " + base.copy->path : "";
    if (!is_whole) return "the versions of keys that are left" + place;
    if (!base.is_newest_of_copy())
      return "the stored state" + place + " before what is lost was flushed";
    return "the stored state" + place + (base.looks_whole() ? "" : ", whose gaps were filled");
  }

  // Returns whether other copies show that nothing was acknowledged after `end`. One is enough if the
  // fence agrees. Otherwise it could have lagged, so it takes a member of every quorum.
  bool IsEndConfirmed(Index end) const {
    std::set<NodeId> others;
    for (const auto& copy : copies_.all) {
      if (copy->node != first_.node && copy->end_doubt.empty() && copy->reach >= end)
        others.insert(copy->node);
    }
    if (first_.has_fence) return !others.empty();
    others.erase(NodeId());
    size_t members = 0;
    for (const auto& copy : copies_.all) members = std::max(members, copy->etcd_members.size());
    return members > 1 && 2 * others.size() >= members;
  }

  void ReportEnd(LogPosition end, Draft* draft) const {
    const uint64_t reached = end.index.value();
    const auto lose = [&](const std::string& what, Index last) {
      Json fields{{"entries_from", reached + 1}};
      if (last > end.index) fields["entries_to"] = last.value();
      draft->LoseChangesOfAnyKey(what, kEveryRevision, fields);
    };
    const LogRemains& log = *plan_.log;
    const uint64_t before = draft->losses.count();
    if (log.cut > end.index) {
      lose(fmt::format("the state ends at index {}, the log begins at {}", reached,
                       log.cut.value() + 1),
           std::max(log.cut, log.commit));
    } else if (log.commit > end.index) {
      lose(fmt::format("entries up to {} were committed, but the state goes up to {} only",
                       log.commit.value(), reached),
           log.commit);
    }
    if (log.has_dropped_end)
      lose(fmt::format("the entries after {} are left out, because they may have been replaced",
                       reached),
           Index());
    if (!first_.end_doubt.empty() && !IsEndConfirmed(end.index)) {
      lose(fmt::format("{}, so writes after entry {} may be lost", first_.end_doubt, reached),
           Index());
    }
    for (const auto& copy : copies_.all) {
      if (raft::IsShort(end, copy->acknowledged)) {
        const Index last = copy->acknowledged.at_least.index;
        lose(fmt::format("the fence in {} shows that its node had acknowledged entries up to {} at "
                         "least, but the readable log ends at {}",
                         copy->path, last.value(), reached),
             last);
      }
    }
    if (draft->losses.count() > before && !std::exchange(draft->doubts.lacks_rights, true))
      ReportRights(draft);
    // Without a list of the tables, not even a log that begins at 1 is known to have its end.
    const std::string& caveat = first_.states.front()->caveat;
    if (draft->losses.count() == 0 && copies_.all.size() == 1 && !caveat.empty())
      draft->losses.Add("files", caveat);
  }

  const SalvageRequest& request_;
  const Copies& copies_;
  const Remains& first_;
  SortedRemains empty_;
  ReplayPlan plan_;
  int attempts_ = 0;
};

}  // namespace

StatusOr<Salvaged> Salvage(const SalvageRequest& request) {
  RAFTKV_ASSIGN_OR_RETURN(const Copies copies,
                          ReadCopies(request.paths, request.backup, request.scratch));
  return Salvager(request, copies).Run();
}

}  // namespace raftkv::tools::dump
