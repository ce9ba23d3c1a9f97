#include "tools/dump/verify/verify_replay.h"

#include <memory>
#include <string>
#include <utility>

#include "replay/scratch_state.h"
#include "store/kv_store.h"
#include "store/records/record_kinds.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_compare.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/dump/verify/verify_window.h"
#include "wal/log_store.h"

namespace raftkv::tools::dump {
namespace {

// What the log makes of an empty store.
StatusOr<replay::ScratchState> Rebuild(store::Engine* engine, const ScratchDirectory& scratch,
                                       Index through) {
  replay::ScratchState state;
  RAFTKV_RETURN_IF_ERROR(
      state.Create(ScratchEngineOptions(scratch.path() + "/rebuilt"), engine->identity()));
  RAFTKV_RETURN_IF_ERROR(
      ReplayLog(wal::LogStore(engine), state.engine(), state.kv(), through, 0, {}).status());
  return state;
}

class StateComparison {
 public:
  StateComparison(store::Engine* stored, const replay::ScratchState& rebuilt, Findings* findings)
      : stored_(stored), rebuilt_(rebuilt), findings_(findings) {}

  void Run(const store::AppliedRecord& applied) {
    CheckApplied(applied);
    const OnDifference report = [this](const StateDifference& difference) { Report(difference); };
    const StatusOr<uint64_t> versions = CompareVersions(
        stored_, rebuilt_.engine(), applied.compact_revision, applied.revision, report);
    Unreadable(versions.status());
    for (const char kind : store::ReplicatedKinds()) {
      Unreadable(CompareRecords(stored_, rebuilt_.engine(), kind, report).status());
    }
    findings_->Done(
        kReplay,
        "the state that entries 1 to " + std::to_string(applied.position.index.value()) +
            " make, against the stored one: " + std::to_string(versions.ok() ? *versions : 0) +
            " versions from revision " + std::to_string(applied.compact_revision) + " to " +
            std::to_string(applied.revision));
  }

 private:
  // How far old versions were removed, and where values are kept, is each node's own.
  void CheckApplied(const store::AppliedRecord& stored) {
    store::AppliedRecord made = rebuilt_.kv()->applied();
    made.compacted_to = stored.compacted_to;
    made.layout = stored.layout;
    if (stored == made) return;
    const auto text = [](const store::AppliedRecord& record) {
      return "revision " + std::to_string(record.revision) + ", compacted up to " +
             std::to_string(record.compact_revision) + ", " + std::to_string(record.sessions) +
             " sessions of at most " + std::to_string(record.session_limits.sessions_max) +
             " for " + std::to_string(record.session_limits.ttl_ms) + " ms, " +
             std::to_string(record.leases) + " leases of " + std::to_string(record.leases_granted) +
             " ever granted, clock " + std::to_string(record.time_ms) + " ms";
    };
    Problem({.key = store::AppliedKey()},
            "the stored state says " + text(stored) + "; the log makes " + text(made));
  }

  void Report(const StateDifference& difference) {
    Problem(PlaceOfRecord(difference.key),
            !difference.in_b   ? "the stored state has a record that its log does not make"
            : !difference.in_a ? "a record that the log makes is not in the stored state"
                               : "the record is another than the one that the log makes");
  }

  void Problem(Place place, std::string what) {
    place.family = stored_->kv()->GetName();
    findings_->Problem(NotMadeByLog(std::move(place), std::move(what)));
  }

  void Unreadable(const Status& status) {
    if (status.ok()) return;
    findings_->Damage(kReplay, {.family = stored_->kv()->GetName()}, status.message(),
                      "the comparison ended there");
  }

  store::Engine* const stored_;
  const replay::ScratchState& rebuilt_;
  Findings* const findings_;
};

}  // namespace

void VerifyReplay(store::Engine* engine, const ScratchDirectory& scratch, Findings* findings) {
  const StatusOr<store::AppliedRecord> applied = ReadApplied(engine);
  const LogMeta meta = ReadLogMeta(engine);
  if (!applied.ok() || !meta.before_first.ok()) {
    const bool nothing = applied.status().code() == Code::kNotFound;
    return findings->Note(kReplay, {},
                          nothing ? "no state was flushed yet, so that there is nothing to compare"
                                  : "what the log or the state stands for can't be read",
                          nothing ? "a start makes all of the state from the log"
                                  : "the state was not compared with what the log makes");
  }
  if (!meta.before_first->index.none()) {
    const StatusOr<LogBounds> bounds = ReadLogBounds(engine, meta);
    if (bounds.ok()) VerifyWindow(engine, *applied, *bounds, findings);
    return findings->Note(
        kReplay, {},
        "the log begins at index " + std::to_string(meta.before_first->index.value() + 1) +
            ": what came before was cut off, so that the state can't be made from the log alone",
        "to compare it needs the state at index " +
            std::to_string(meta.before_first->index.value()) +
            ": a copy of this directory or a snapshot as of then");
  }
  const auto rebuilt = Rebuild(engine, scratch, applied->position.index);
  if (rebuilt.status().code() == Code::kIoError) {
    return findings->Problem(
        {kReplay,
         {},
         rebuilt.status().message(),
         "this check could not be made, which does not mean that the directory is damaged",
         "remove the cause, and verify again"});
  }
  if (!rebuilt.ok()) {
    findings->Damage(kReplay, {}, rebuilt.status().message(),
                     "the state could not be compared with what the log makes");
    return;
  }
  StateComparison(engine, *rebuilt, findings).Run(*applied);
}

}  // namespace raftkv::tools::dump
