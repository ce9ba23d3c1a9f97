#include "start/carry_out.h"

#include <algorithm>
#include <set>

#include "start/desk.h"

namespace raftkv::start {
namespace {

using raftkvpb::Situation;

constexpr int64_t kPollPauseMs = 300;
// An election takes no longer.
constexpr int64_t kSettlingMs = 6000;
constexpr int64_t kStartingMs = 40'000;
// How long nothing may change. A node that restarts is silent for a while, and one that receives a large
// snapshot or writes a restored database shows no progress.
constexpr int64_t kIdlePatienceMs = 20'000;
constexpr int64_t kBusyPatienceMs = 300'000;
constexpr int64_t kRepeatPauseMs = 2000;

StatusOr<Situation> AskForSurvey(Door* door, const RecoverRequest& wish, bool skips_backup) {
  RecoverRequest request = wish;
  request.set_skips_backup(skips_backup);
  RecoverResponse response = door->Ask(request);
  RAFTKV_RETURN_IF_ERROR(StatusOf(response));
  return std::move(*response.mutable_situation());
}

bool HaveAllArrived(const Choice& agreed, const Situation& situation) {
  // If an intact member turns up, the cluster may become whole without the restore that was chosen.
  const auto is_not_restored = [&agreed](const Situation::Node& node) {
    return agreed.steps(0).kind() == RecoverRequest::RESTORE &&
           std::ranges::contains(agreed.gives_up(), "history " + node.history());
  };
  return std::ranges::all_of(agreed.awaited(), [&](const std::string& name) {
    return std::ranges::any_of(situation.nodes(), [&](const Situation::Node& node) {
      return node.name() == name && node.is_whole() && !is_not_restored(node);
    });
  });
}

// Names may repeat between sides, but a choice for the other side gives up the data that was kept.
const Choice* FindSequel(const Choice& agreed, const Situation& situation) {
  const auto is_agreed = [&agreed](const std::string& loss) {
    return std::ranges::contains(agreed.gives_up(), loss);
  };
  for (const Choice& choice : situation.choices()) {
    const bool is_same_way =
        choice.name() == agreed.name() || choice.gives_up().empty() ||
        std::ranges::find_first_of(choice.kept(), agreed.kept()) != choice.kept().end();
    if (is_same_way && std::ranges::all_of(choice.gives_up(), is_agreed)) return &choice;
  }
  return nullptr;
}

// Leaves out what changes while clients write.
std::string ProgressOf(const Situation& situation) {
  std::string progress;
  for (const Situation::Node& node : situation.nodes()) {
    progress += Situation::Node::State_Name(node.state()) + node.history();
    if (node.state() == Situation::Node::STATE_CATCHING_UP)
      progress += std::to_string(node.last_index());
  }
  return progress;
}

// Returns how the first step has failed. After that, the next survey shows what is left to do.
Status TakeSteps(Door* door, const Choice& choice, const RecoverRequest& wish) {
  bool is_first = true;
  for (RecoverRequest step : choice.steps()) {
    if (step.kind() == RecoverRequest::RESTORE) {
      if (wish.has_to_ms()) step.set_to_ms(wish.to_ms());
      if (wish.has_to_revision()) step.set_to_revision(wish.to_revision());
      if (!wish.history().empty()) step.set_history(wish.history());
    }
    const RecoverResponse response = door->Ask(step);
    if (response.code() != 0) return is_first ? StatusOf(response) : Status::Ok();
    is_first = false;
    door->OnStepDone(step, response.text());
  }
  return Status::Ok();
}

}  // namespace

StatusOr<Situation> LookAround(Door* door, const RecoverRequest& wish) {
  const int64_t began_ms = door->SteadyMs();
  while (true) {
    RAFTKV_ASSIGN_OR_RETURN(Situation situation, AskForSurvey(door, wish, false));
    // A node whose start goes on by itself shows no nodes.
    const int64_t patience_ms = situation.nodes().empty() ? kStartingMs : kSettlingMs;
    if (!situation.is_busy()) return situation;
    if (door->SteadyMs() - began_ms >= patience_ms) {
      if (!situation.nodes().empty()) return situation;
      return Status(Code::kUnavailable, "the node's start does not end; see its log");
    }
    door->OnProgress(situation);
    door->Pause(kPollPauseMs);
  }
}

StatusOr<Outcome> CarryOut(Door* door, const Choice& agreed, const RecoverRequest& wish) {
  if (const Status begun = TakeSteps(door, agreed, wish); !begun.ok()) {
    const bool may_pass =
        begun.code() == Code::kUnavailable || begun.code() == Code::kOutcomeUnknown;
    if (!may_pass || agreed.awaited().empty()) return begun;
  }
  if (agreed.awaited().empty()) return Outcome{.is_done = true};
  Outcome outcome;
  std::set<std::string> seen;
  int64_t changed_ms = door->SteadyMs();
  int64_t stepped_ms = changed_ms - kRepeatPauseMs;
  while (true) {
    door->Pause(kPollPauseMs);
    StatusOr<Situation> now = AskForSurvey(door, wish, /*skips_backup=*/true);
    const bool is_busy = now.ok() && now->is_busy();
    if (now.ok()) {
      outcome.situation = *std::move(now);
      outcome.is_done = HaveAllArrived(agreed, outcome.situation);
      if (outcome.is_done) return outcome;
      door->OnProgress(outcome.situation);
      // Only a new state counts as progress, because a node in a crash loop repeats its states.
      if (seen.insert(ProgressOf(outcome.situation)).second) changed_ms = door->SteadyMs();
      const Choice* const sequel = FindSequel(agreed, outcome.situation);
      if (sequel != nullptr && door->SteadyMs() >= stepped_ms + kRepeatPauseMs) {
        // A refusal may come from a change that is under way, so the next survey decides.
        (void)TakeSteps(door, *sequel, wish);
        stepped_ms = door->SteadyMs();
      }
    }
    if (door->SteadyMs() - changed_ms > (is_busy ? kBusyPatienceMs : kIdlePatienceMs))
      return outcome;
  }
}

}  // namespace raftkv::start
