#include "torture/faults/nemesis.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <thread>
#include <utility>

#include "torture/faults/wipe.h"
#include "torture/program/program_faults.h"

namespace raftkv::torture {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kServedWithin{20'000};
// A shorter fault is none.
constexpr milliseconds kFaultMin{200};
// Of the first round through all kinds: also a short run is to have had each of them.
constexpr uint64_t kFirstCalmMsMax = 1000;
constexpr uint64_t kFirstFaultMsMax = 2000;

milliseconds Between(Rng* rng, uint64_t low_ms, uint64_t high_ms) {
  return milliseconds(rng->Between(low_ms, high_ms));
}

template <typename T>
void Shuffle(std::vector<T>* list, Rng* rng) {
  for (size_t i = list->size(); i > 1; --i) std::swap((*list)[i - 1], (*list)[rng->Below(i)]);
}

}  // namespace

Nemesis::Nemesis(const Options& options, Cluster* cluster, Recorder* recorder,
                 std::function<void(const std::string&)> say, ProgramFaults* program)
    : options_(options),
      cluster_(cluster),
      recorder_(recorder),
      say_(std::move(say)),
      program_(program),
      rng_(options.seed) {}

Fault Nemesis::Choose() {
  if (bag_.empty()) {
    first_bag_ = faults_.empty();
    bag_.assign(options_.faults.begin(), options_.faults.end());
    Shuffle(&bag_, &rng_);
    // The program's faults are drawn first, because a test suite may end soon.
    std::stable_partition(bag_.begin(), bag_.end(), std::not_fn(StrikesProgram));
  }
  const Fault fault = bag_.back();
  bag_.pop_back();
  return fault;
}

std::optional<Fault> Nemesis::ChooseBesideProgram() {
  if (program_->IsOver()) return std::nullopt;
  // A program that starts slowly must not wait a whole round for these.
  for (const Fault fault : postponed_) {
    if (program_->LacksTarget(fault)) continue;
    postponed_.erase(fault);
    return fault;
  }
  do {
    const Fault fault = Choose();
    if (program_->LacksTarget(fault)) {
      postponed_.insert(fault);
    } else if (IsDue(fault)) {
      return fault;
    }
  } while (!bag_.empty());
  return std::nullopt;
}

bool Nemesis::IsDue(Fault fault) const {
  if (program_->LacksTarget(fault) && !options_.named.contains(fault)) return false;
  return options_.rounds == 0 || (fault == Fault::kPower && power_.changes == 0) ||
         std::ranges::count(faults_, FaultName(fault), &FaultSpan::name) < options_.rounds;
}

bool Nemesis::HasDoneRounds() const {
  // Right after its first call, a program may not have given any fault a target yet.
  return options_.rounds > 0 && !faults_.empty() &&
         std::ranges::none_of(options_.faults, [this](Fault fault) { return IsDue(fault); });
}

std::vector<int> Nemesis::SomeNodes(bool all_too) {
  std::vector<int> nodes(static_cast<size_t>(cluster_->size()));
  std::iota(nodes.begin(), nodes.end(), 0);
  Shuffle(&nodes, &rng_);
  const size_t majority = nodes.size() / 2 + 1;
  const size_t counts[] = {1, majority, nodes.size()};
  nodes.resize(counts[rng_.Below(all_too ? 3 : 2)]);
  return nodes;
}

std::string Nemesis::Names(const std::vector<int>& nodes) const {
  std::string names;
  for (const int i : nodes) names += (names.empty() ? "" : " ") + cluster_->node(i).name;
  return names;
}

Status Nemesis::Wait(milliseconds time, steady_clock::time_point deadline) {
  deadline = std::min(deadline, steady_clock::now() + time);
  while (steady_clock::now() < deadline && !(program_ && program_->IsOver())) {
    RAFTKV_RETURN_IF_ERROR(cluster_->CheckRunning());
    std::this_thread::sleep_for(milliseconds(20));
  }
  return Status::Ok();
}

Status Nemesis::StayCalm(steady_clock::time_point deadline) {
  const auto begin = steady_clock::now();
  const uint64_t before = recorder_->ok();
  const Status waited = Wait(Between(&rng_, 500, first_bag_ ? kFirstCalmMsMax : 3000), deadline);
  calm_.seconds += std::chrono::duration<double>(steady_clock::now() - begin).count();
  calm_.ok += recorder_->ok() - before;
  return waited;
}

Status Nemesis::Round(steady_clock::time_point deadline) {
  RAFTKV_RETURN_IF_ERROR(StayCalm(deadline));
  if (options_.faults.empty() || steady_clock::now() + kFaultMin >= deadline) return Status::Ok();
  const std::optional<Fault> chosen = program_ ? ChooseBesideProgram() : Choose();
  if (!chosen) return Status::Ok();
  const Fault fault = *chosen;
  if (StrikesProgram(fault)) {
    if (auto span = program_->Strike(fault, deadline)) faults_.push_back(std::move(*span));
    return Status::Ok();
  }
  FaultSpan span;
  span.name = FaultName(fault);
  span.begin_ns = NowNs();
  const int64_t delayed_before = cluster_->DelayedCalls();
  RAFTKV_RETURN_IF_ERROR(Begin(fault, &span));
  say_(span.name + ": " + span.what);
  const Status waited =
      Wait(Between(&rng_, kFaultMin.count(), first_bag_ ? kFirstFaultMsMax : 4000), deadline);
  if (waited.ok()) RAFTKV_RETURN_IF_ERROR(cluster_->Mend());
  span.end_ns = NowNs();
  if (program_) say_(span.name + ": over");
  if (fault == Fault::kSlow || fault == Fault::kHang) {
    const int64_t delayed = cluster_->DelayedCalls() - delayed_before;
    if (delayed == 0) {
      say_(span.name + ": there was no such call, so it does not count");
      return waited;
    }
    span.what += "; calls that waited: " + std::to_string(delayed);
  }
  if (waited.ok()) WaitUntilServed(&span, deadline);
  faults_.push_back(std::move(span));
  return waited;
}

Status Nemesis::Begin(Fault fault, FaultSpan* span) {
  switch (fault) {
    case Fault::kKill: {
      const std::vector<int> nodes = SomeNodes(/*all_too=*/true);
      for (const int i : nodes) cluster_->Kill(i);
      span->what = Names(nodes);
      return Status::Ok();
    }
    case Fault::kPower: {
      const std::vector<int> nodes = SomeNodes(/*all_too=*/true);
      RAFTKV_RETURN_IF_ERROR(BeginPower(nodes));
      span->what = Names(nodes);
      return Status::Ok();
    }
    case Fault::kPause: {
      const std::vector<int> nodes = SomeNodes(/*all_too=*/false);
      for (const int i : nodes) cluster_->Pause(i);
      span->what = Names(nodes);
      return Status::Ok();
    }
    case Fault::kCut:
      return BeginCut(span);
    case Fault::kDelay:
      return BeginDelay(span);
    case Fault::kSlow:
    case Fault::kHang:
      BeginSlowDisk(fault, span);
      return Status::Ok();
    case Fault::kThin:
      BeginThin(span);
      return Status::Ok();
    case Fault::kClock: {
      const int node = static_cast<int>(rng_.Below(static_cast<uint64_t>(cluster_->size())));
      constexpr uint64_t kYearSeconds = 365 * 24 * 3600;
      const uint64_t most = rng_.Percent(50) ? 600 : kYearSeconds;  // sessions live for an hour
      const auto seconds =
          static_cast<int64_t>(rng_.Between(1, most)) * (rng_.Percent(50) ? 1 : -1);
      cluster_->SetClock(node, std::chrono::seconds(seconds));
      span->what = cluster_->node(node).name + " is " + std::to_string(seconds) + " s off";
      return Status::Ok();
    }
    case Fault::kDisk:
      span->what = cluster_->node(cluster_->small_disk()).name;
      return cluster_->FillDisk(cluster_->small_disk());
    case Fault::kWipe: {
      Wipe wipe(cluster_, recorder_, &rng_, say_);
      span->what = wipe.what();
      return wipe.Run();
    }
    case Fault::kLostResponse:
    case Fault::kPauseProgram:
    case Fault::kStaleWatch:
    case Fault::kKillProgram:
      break;  // ProgramFaults makes these
  }
  return Status::Ok();
}

Status Nemesis::BeginPower(const std::vector<int>& nodes) {
  // All at once, as a rack loses power: nobody hears of what another did after that.
  for (const int i : nodes) cluster_->PullPlug(i);
  // What the nodes have written must not change which faults follow.
  Rng rng(options_.seed * 1000099 + faults_.size());
  for (const int i : nodes) {
    RAFTKV_ASSIGN_OR_RETURN(const PowerCut cut, cluster_->CutPower(i, &rng));
    power_.files += cut.files;
    power_.changes += cut.changes;
    power_.kept += cut.kept;
  }
  // Proves nothing yet: once more, after the other kinds had their turn.
  if (power_.changes == 0) bag_.insert(bag_.begin(), Fault::kPower);
  return Status::Ok();
}

Status Nemesis::BeginCut(FaultSpan* span) {
  const int size = cluster_->size();
  const int node = static_cast<int>(rng_.Below(static_cast<uint64_t>(size)));
  const LinkState state = rng_.Percent(50) ? LinkState::kStalled : LinkState::kReset;
  // Both, or only those that the node makes, or only those that the others make to it.
  const uint64_t which = rng_.Below(3);
  for (int other = 0; other < size; ++other) {
    if (other == node) continue;
    if (which != 1) cluster_->network().Set(node, other, state);
    if (which != 2) cluster_->network().Set(other, node, state);
  }
  span->what = cluster_->node(node).name +
               (which == 0   ? " from and to the others"
                : which == 1 ? " from the others"
                             : " to the others") +
               (state == LinkState::kReset ? ", reset" : ", silent");
  return Status::Ok();
}

Status Nemesis::BeginDelay(FaultSpan* span) {
  const auto delay = Between(&rng_, 5, 400);
  const bool all = rng_.Percent(50);
  const int node = static_cast<int>(rng_.Below(static_cast<uint64_t>(cluster_->size())));
  for (int from = 0; from < cluster_->size(); ++from) {
    for (int to = 0; to < cluster_->size(); ++to) {
      if (from != to && (all || from == node || to == node)) {
        cluster_->network().Delay(from, to, delay);
      }
    }
  }
  span->what = (all ? "all links" : cluster_->node(node).name) + " by " +
               std::to_string(delay.count()) + " ms";
  return Status::Ok();
}

void Nemesis::BeginSlowDisk(Fault fault, FaultSpan* span) {
  constexpr std::array kCalls = {"syncs", "writes", "reads", "opens and renames", "all calls"};
  constexpr size_t kAllCalls = kCalls.size() - 1;
  // Reads and opens are rare, and the first round has to have an effect.
  const size_t which = first_bag_ ? kAllCalls : rng_.Below(kCalls.size());
  std::optional<DiskCall> kind;
  if (which != kAllCalls) kind = static_cast<DiskCall>(which);
  const bool hangs = fault == Fault::kHang;
  const milliseconds delay = hangs ? DiskDelays::kHang : Between(&rng_, 20, 700);
  const std::vector<int> nodes = SomeNodes(/*all_too=*/true);
  for (const int i : nodes) cluster_->SlowDisk(i, kind, delay);
  span->what = Names(nodes) + ", " + kCalls[which];
  if (!hangs) span->what += " by " + std::to_string(delay.count()) + " ms";
}

void Nemesis::BeginThin(FaultSpan* span) {
  const uint64_t kbit_per_s = uint64_t{32} << rng_.Below(5);
  const int node = static_cast<int>(rng_.Below(static_cast<uint64_t>(cluster_->size())));
  for (int other = 0; other < cluster_->size(); ++other) {
    if (other == node) continue;
    cluster_->network().Thin(node, other, kbit_per_s * 1000 / 8);
    cluster_->network().Thin(other, node, kbit_per_s * 1000 / 8);
  }
  span->what = cluster_->node(node).name + " at " + std::to_string(kbit_per_s) + " kbit/s";
}

void Nemesis::WaitUntilServed(FaultSpan* span, steady_clock::time_point deadline) {
  const uint64_t before = recorder_->ok();
  deadline = std::min(deadline, steady_clock::now() + kServedWithin);
  while (recorder_->ok() <= before && steady_clock::now() < deadline) {
    std::this_thread::sleep_for(milliseconds(10));
  }
  if (recorder_->ok() > before) span->served_ns = NowNs();
}

}  // namespace raftkv::torture
