#include "torture/judges/restore_judge.h"

#include <fmt/core.h>

#include <algorithm>

#include "torture/options.h"

namespace raftkv::torture {
namespace {

constexpr int64_t kRightClocksSlackNs = 100'000'000;
// A clock that is off by less than 1.5 s is not told from a right one.
constexpr int64_t kWrongClocksSlackNs = 2'000'000'000;

bool MadeRevision(const check::Operation& op) {
  return op.taken() != nullptr && std::ranges::any_of(*op.taken(), [](const check::Step& step) {
           return step.kind == check::StepKind::kPut || step.deleted.value_or(false);
         });
}

}  // namespace

RevisionBounds BoundsAt(const check::History& operations, int64_t at_ns, int64_t slack_ns) {
  RevisionBounds bounds;
  for (const check::Operation& op : operations) {
    if (op.outcome != check::Outcome::kOk || op.revision == 0) continue;
    if (op.return_ns < at_ns - slack_ns) bounds.least = std::max(bounds.least, op.revision);
    if (op.invoke_ns > at_ns + slack_ns && MadeRevision(op)) {
      bounds.most = std::min(bounds.most, op.revision - 1);
    }
  }
  return bounds;
}

// A clock stays wrong until the faults are over. The cluster then works out the times in between by
// its own count, which lacks the time for which its members were down.
int64_t SlackAt(const std::vector<FaultSpan>& faults, int64_t at_ns) {
  bool is_disturbed = false;
  int64_t down_ns = 0;
  for (const FaultSpan& fault : faults) {
    if (fault.name == FaultName(Fault::kClock) && fault.begin_ns <= at_ns) is_disturbed = true;
    for (const Fault ending : {Fault::kKill, Fault::kPower, Fault::kWipe}) {
      if (fault.name != FaultName(ending)) continue;
      down_ns += std::max(fault.end_ns, fault.served_ns) - fault.begin_ns;
    }
  }
  return is_disturbed ? kWrongClocksSlackNs + down_ns : kRightClocksSlackNs;
}

std::string WrongWithRestore(const StoreHistory& history, const RevisionBounds& bounds,
                             const etcdserverpb::RangeResponse& restored) {
  const int64_t revision = restored.header().revision();
  if (revision < bounds.least) {
    return fmt::format("it ends at revision {}, but must have revision {}", revision, bounds.least);
  }
  if (const int64_t most = std::min(bounds.most, history.last); revision > most) {
    return fmt::format("it ends at revision {}, but must have none after {}", revision, most);
  }
  KeyState state;
  for (const Event& event : history.events) {
    if (event.now->mod_revision > revision) break;
    Apply(event, &state);
  }
  const std::string difference = DifferenceOf(state, restored);
  if (difference.empty()) return "";
  return fmt::format("its keys are not those of revision {}: {}", revision, difference);
}

}  // namespace raftkv::torture
