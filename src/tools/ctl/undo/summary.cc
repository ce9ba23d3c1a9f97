#include "tools/ctl/undo/summary.h"

#include <algorithm>
#include <optional>

#include <nlohmann/json.hpp>

#include "tools/support/text.h"

namespace raftkv::tools::ctl::undo {
namespace {

constexpr int64_t kKeysShownMax = 50;

const char* LabelOf(Action action) {
  switch (action) {
    case Action::kPutBack:
      return "put back     ";
    case Action::kChangeBack:
      return "change back  ";
    case Action::kDelete:
      return "delete       ";
    case Action::kKeep:
      return "keep         ";
    case Action::kLeaveOut:
      break;
  }
  return "leave out    ";
}

const char* LeaseNoteOf(const Step& step) {
  if (step.action == Action::kLeaveOut) return " (its lease has ended)";
  if (step.loses_lease) return " (without its lease, which has ended)";
  return step.kv.lease() == 0 ? "" : " (with its lease)";
}

void ShowLeases(const Tally& tally, std::ostream* out) {
  if (tally.with_lease + tally.without_lease + tally.left_out == 0) return;
  *out << "Keys that had a lease: " << tally.with_lease << " with it again, " << tally.without_lease
       << " without it, " << tally.left_out << " left out because it has ended"
       << (tally.left_out > 0 ? " (--restore-expired puts those back without a lease)" : "")
       << ".\n";
}

// Returns the end of a command line that names the keys, as a shell reads it.
std::string KeyArguments(const KeySelection& selection) {
  const auto needs_hex = [](const std::string& word) {
    return !std::ranges::all_of(word, [](char c) { return c >= ' ' && c <= '~' && c != '\''; });
  };
  const bool is_hex = std::ranges::any_of(selection.keys, needs_hex) ||
                      std::ranges::any_of(selection.patterns, needs_hex);
  const auto quoted = [is_hex](const std::string& word) {
    return is_hex && !word.empty() ? Hex(word) : "'" + word + "'";
  };
  std::string text = is_hex ? " --hex-input" : "";
  for (const std::string& pattern : selection.patterns) text += " --pattern=" + quoted(pattern);
  if (selection.are_prefixes) text += " --prefix";
  const auto has_dash = [](const std::string& key) { return key.starts_with('-'); };
  if (!is_hex && std::ranges::any_of(selection.keys, has_dash)) text += " --";
  for (const std::string& key : selection.keys) text += " " + quoted(key);
  return text;
}

// Returns 0 if nothing was written.
int64_t RevisionBefore(const Plan& plan, const Outcome& outcome) {
  if (outcome.revision_before != 0) return outcome.revision_before;
  return outcome.stopped.code() == Code::kOutcomeUnknown ? plan.revision : 0;
}

nlohmann::ordered_json TallyAsJson(const Tally& tally) {
  return {{"put_back", tally.put_back},     {"changed_back", tally.changed_back},
          {"deleted", tally.deleted},       {"kept_new", tally.kept},
          {"with_lease", tally.with_lease}, {"without_lease", tally.without_lease},
          {"left_out", tally.left_out}};
}

}  // namespace

Status ShowPlan(const OldState& old, const Plan& plan, bool all_keys, std::ostream* out) {
  *out << "From revision " << plan.revision << " back to revision " << old.revision << ", as "
       << (old.backup_place.empty() ? "history" : "the backup in " + old.backup_place)
       << " has it:\n";
  const int64_t size = plan.steps->size();
  const int64_t shown = all_keys ? size : std::min(size, kKeysShownMax);
  RAFTKV_RETURN_IF_ERROR(plan.steps->Rewind());
  for (int64_t i = 0; i < shown; ++i) {
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<Step> step, plan.steps->Next());
    *out << "  " << LabelOf(step->action) << QuoteText(step->kv.key()) << LeaseNoteOf(*step)
         << "\n";
  }
  if (shown < size) *out << "  and " << size - shown << " more; --dry-run lists all\n";
  const Tally& tally = plan.tally;
  *out << "Keys: " << tally.put_back << " to put back, " << tally.changed_back
       << " to change back, " << tally.deleted << " to delete";
  if (tally.deleted > 0) *out << " (--keep-new keeps those)";
  if (tally.kept > 0) *out << ", " << tally.kept << " new to keep";
  *out << ".\n";
  ShowLeases(tally, out);
  out->flush();
  return Status::Ok();
}

void ShowOutcome(const Plan& plan, const Outcome& outcome, const KeySelection& selection,
                 bool deleted_only, std::ostream* out) {
  const Tally& done = outcome.done;
  const bool is_whole = outcome.stopped.ok() && outcome.changed_meanwhile + outcome.refused == 0;
  *out << (is_whole ? "Done: " : "Not finished: ") << done.put_back << " put back, "
       << done.changed_back << " changed back, " << done.deleted << " deleted";
  if (outcome.changed_meanwhile > 0) {
    *out << ", " << outcome.changed_meanwhile << " changed meanwhile and left alone";
  }
  if (outcome.refused > 0) *out << ", " << outcome.refused << " refused";
  *out << ".\n";
  ShowLeases(done, out);
  if (const int64_t before = RevisionBefore(plan, outcome); before != 0) {
    *out << "The revision before the undo was " << before << ".";
    // That command would also take back what others write to the keys that were left alone.
    if (!deleted_only)
      *out << " To undo the undo:\n  raftkvctl undo --rev " << before << KeyArguments(selection);
    *out << "\n";
  }
}

std::string SummaryAsJson(const OldState& old, const Plan& plan, const Outcome* outcome) {
  nlohmann::ordered_json json = {{"source", old.backup_place.empty() ? "history" : "backup"},
                                 {"to_revision", old.revision},
                                 {"planned_at_revision", plan.revision},
                                 {"planned", TallyAsJson(plan.tally)}};
  if (outcome != nullptr) {
    json["done"] = TallyAsJson(outcome->done);
    json["changed_meanwhile"] = outcome->changed_meanwhile;
    json["refused"] = outcome->refused;
    json["stopped_early"] = !outcome->stopped.ok();
    const int64_t before = RevisionBefore(plan, *outcome);
    if (before != 0) json["revision_before"] = before;
  }
  return json.dump() + "\n";
}

}  // namespace raftkv::tools::ctl::undo
