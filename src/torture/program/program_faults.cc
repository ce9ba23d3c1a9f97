#include "torture/program/program_faults.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"
#include "torture/clients/observer.h"
#include "torture/reports/program_report.h"
#include "torture/security.h"
#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

// How long to wait for something that is likely to come, and for something that may never come.
constexpr double kLikelySeconds = 10;
constexpr double kPerhapsSeconds = 3;
constexpr double kLateWriteSeconds = 0.3;
// A longer pause would leave too little of the run for other faults.
constexpr int64_t kLeaseSecondsMax = 120;
// Variants aim in turn at each of the next few writes. Otherwise a program that writes in bursts
// would always be struck at the first write of one.
constexpr int kWritesInTurn = 3;
// The first variant of a fault is the most harmful, so one unlucky miss must not skip it.
constexpr int kTriesPerVariant = 3;

}  // namespace

ProgramFaults::ProgramFaults(const Options& options, Parts parts)
    : copies_(options.copies),
      parts_(std::move(parts)),
      program_(*parts_.program),
      proxy_(*parts_.proxy),
      rng_(options.seed + 11),
      client_(MakeClient(As::kRoot, parts_.endpoints)) {}

bool ProgramFaults::LacksTarget(Fault fault) const {
  return !MissingTarget(fault, proxy_.With(&Traffic::use)).empty();
}

std::optional<FaultSpan> ProgramFaults::Strike(Fault fault,
                                               std::chrono::steady_clock::time_point deadline) {
  deadline_ = deadline;
  variant_ = effects_[fault] + miss_counts_[fault] / kTriesPerVariant;
  span_ = {};
  span_.name = FaultName(fault);
  const std::string miss = fault == Fault::kLostResponse   ? LoseResponse()
                           : fault == Fault::kPauseProgram ? PauseBeyondLease()
                           : fault == Fault::kStaleWatch   ? LeaveWatchesBehind()
                                                           : KillAndRestart();
  span_.end_ns = NowNs();
  ++(miss.empty() ? effects_ : miss_counts_)[fault];
  if (miss.empty()) return span_;
  misses_[fault] = miss;
  if (!IsOver()) Tell("no effect, because " + miss);
  return std::nullopt;
}

std::string ProgramFaults::LoseResponse() {
  const std::optional<CaughtCall> call = Catch(Aim::kCommitted, variant_ % kWritesInTurn);
  if (!call) return "the program committed no write while the fault waited for one";
  Tell(call->what + " is committed, but " + program_.NameOf(call->copy) + " gets no response");
  proxy_.With(&Traffic::Release, LinkState::kReset);
  return "";
}

std::string ProgramFaults::KillAndRestart() {
  // Every other kill comes at a random time, because a program has other state than the store's.
  std::optional<CaughtCall> call;
  if (variant_ % 2 == 0) call = Catch(Aim::kCommitted, variant_ % kWritesInTurn);
  const bool is_aimed = call && call->copy != kUnknownCopy;
  const int copy = is_aimed ? call->copy : static_cast<int>(rng_.Below(copies_));
  const bool is_killed = !IsOver() && program_.Kill(copy);
  proxy_.With(&Traffic::Release, LinkState::kOpen);
  if (!is_killed) return "the program had ended";
  Tell("SIGKILL to " + program_.NameOf(copy) +
       (is_aimed ? " after " + call->what + " was committed" : ""));
  Idle(static_cast<double>(rng_.Between(200, 1000)) / 1000);
  Tell(program_.NameOf(copy) + " starts again");
  const uint64_t calls = proxy_.With(&Traffic::use).calls;
  proxy_.With(&Traffic::ForgetLeasesOf, copy);
  program_.Restart(copy);
  Await(kLikelySeconds, [&] { return proxy_.With(&Traffic::use).calls > calls; });
  return "";
}

CaughtCall ProgramFaults::ChoosePause() {
  // A lock guards either keys or something outside the store, so try the moment for each in turn.
  if (variant_ % 2 == 0) {
    if (const auto call = Catch(Aim::kGuardedWrite, variant_ % kWritesInTurn)) {
      return {call->copy, " as it sends " + call->what};
    }
  }
  if (const auto call = Catch(Aim::kAcquired, 0)) {
    proxy_.With(&Traffic::Release, LinkState::kOpen);
    std::this_thread::sleep_for(std::chrono::milliseconds(rng_.Between(1, 20)));
    return {call->copy, " just after " + call->what};
  }
  // A leader may hold one lease for its whole life, and do nothing but renew it.
  for (int i = 0; i < copies_; ++i) {
    const int copy = (variant_ + i) % copies_;
    if (!proxy_.With(&Traffic::LeasesOf, copy).empty()) return {copy, ""};
  }
  return {};
}

std::string ProgramFaults::PauseBeyondLease() {
  const CaughtCall moment = ChoosePause();
  const int copy = moment.copy;
  if (copy == kUnknownCopy || program_.KeeperOf(copy) == 0 || IsOver()) {
    proxy_.With(&Traffic::Release, LinkState::kOpen);
    return "no process of the program held a lease at that time";
  }
  const bool holds_write = proxy_.With(&Traffic::caught).has_value();
  program_.Pause(copy);
  Tell("SIGSTOP to " + program_.NameOf(copy) + moment.what);
  std::string miss = OutlastLeases(copy);
  const auto puts = [&] { return proxy_.With(&Traffic::plain_puts); };
  if (miss.empty() && copies_ > 1) {
    // The harm is done only once another copy has taken over.
    Await(holds_write ? kLikelySeconds : kPerhapsSeconds,
          [&, before = puts()] { return puts() > before; });
  }
  // The late write goes first, because a client that wakes up past its deadline would cancel it.
  proxy_.With(&Traffic::Release, LinkState::kOpen);
  if (holds_write) Idle(kLateWriteSeconds);
  Tell("SIGCONT to " + program_.NameOf(copy));
  program_.Resume(copy);
  return miss;
}

std::optional<int64_t> ProgramFaults::GrantedSeconds(int64_t lease) {
  using etcdserverpb::Lease;
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  const auto response =
      tools::ctl::CallRead<Lease>(&client_, &Lease::Stub::LeaseTimeToLive, request);
  if (!response.ok()) return std::nullopt;
  return response->grantedttl();
}

std::string ProgramFaults::OutlastLeases(int copy) {
  constexpr double kAskEverySeconds = 0.1;
  Idle(kAskEverySeconds);  // a revocation that is under way must not pass for an expiry
  const auto left =
      std::chrono::floor<std::chrono::seconds>(deadline_ - std::chrono::steady_clock::now());
  std::string miss = "the program held no lease at that time";
  std::vector<int64_t> leases;
  int64_t longest = 0;
  int64_t too_long = 0;
  for (const int64_t lease : proxy_.With(&Traffic::LeasesOf, copy)) {
    const int64_t seconds = GrantedSeconds(lease).value_or(0);
    if (seconds == 0) continue;
    if (seconds > std::min<int64_t>(left.count(), kLeaseSecondsMax)) {
      miss = "a lease of " + std::to_string(seconds) + " s is too long: shorten it" +
             (seconds > kLeaseSecondsMax ? "" : ", or raise --seconds");
      too_long = seconds;
      continue;
    }
    leases.push_back(lease);
    longest = std::max(longest, seconds);
  }
  if (leases.empty()) return miss;
  if (too_long > 0)
    Tell("its lease of " + std::to_string(too_long) + " s is too long, and is not tested");
  const bool have_expired = Await(static_cast<double>(longest) + kLikelySeconds, [&] {
    Idle(kAskEverySeconds);
    while (!leases.empty() && GrantedSeconds(leases.back()) == 0) leases.pop_back();
    return leases.empty();
  });
  if (!have_expired) return "the lease did not expire during the pause";
  Tell("its lease of " + std::to_string(longest) + " s has expired");
  return "";
}

std::string ProgramFaults::LeaveWatchesBehind() {
  if (!Await(kPerhapsSeconds, [&] { return proxy_.With(&Traffic::MuteWatches) > 0; })) {
    return "the program had no open watch over gRPC or plain HTTP at that time";
  }
  Tell("the program's watches get no more events");
  Await(kPerhapsSeconds, [&] { return proxy_.With(&Traffic::WithheldEvents) > 0; });
  // Only events from before the compaction are gone, and only if their watch is open after it.
  const int before = proxy_.With(&Traffic::WithheldEvents);
  const int64_t revision = CompactAll();
  const bool has_missed = before > 0 && proxy_.With(&Traffic::WithheldEvents) > 0;
  const auto cancelled = [&] { return proxy_.With(&Traffic::use).compacted_watches; };
  const uint64_t cancelled_before = cancelled();
  if (revision > 0) {
    Tell("compacted at revision " + std::to_string(revision) +
         (has_missed ? ", past events that they missed" : "") + "; their connections break");
  }
  proxy_.With(&Traffic::CutMutedWatches);
  if (revision == 0) return "the store was not compacted in time";
  if (Await(kPerhapsSeconds, [&] { return cancelled() > cancelled_before; })) {
    Tell("a watch resumes, and is told that its revision is compacted");
    return "";
  }
  return has_missed ? "" : "no watch missed an event, or resumed at a compacted revision";
}

int64_t ProgramFaults::CompactAll() {
  using etcdserverpb::KV;
  if (!Await(kLikelySeconds, parts_.historian->PrepareForCompaction())) return 0;
  etcdserverpb::CompactionRequest request;
  request.set_revision(parts_.historian->compacted());
  etcdserverpb::CompactionResponse response;
  const tools::ctl::CallResult result =
      client_.Change(tools::ctl::Bind<KV>(&KV::Stub::Compact, request, &response));
  if (result.verdict != tools::ctl::Verdict::kDone) return 0;
  // A node that serves a linearizable read has applied the compaction.
  return WaitUntilAllServe(parts_.endpoints, kLikelySeconds).ok() ? request.revision() : 0;
}

std::optional<CaughtCall> ProgramFaults::Catch(Aim aim, int skip) {
  const bool is_likely = proxy_.With(&Traffic::moments, aim) > moments_at_miss_[aim];
  proxy_.With(&Traffic::Arm, aim, skip);
  if (Await(is_likely ? kLikelySeconds : kLikelySeconds / 2,
            [&] { return proxy_.With(&Traffic::caught).has_value(); })) {
    return proxy_.With(&Traffic::caught);
  }
  proxy_.With(&Traffic::Release, LinkState::kOpen);
  moments_at_miss_[aim] = proxy_.With(&Traffic::moments, aim);
  return std::nullopt;
}

bool ProgramFaults::Await(double seconds, const std::function<bool()>& is_done) {
  bool done = false;
  WaitFor(seconds, [&] {
    done = is_done();
    return done || IsOver() || std::chrono::steady_clock::now() >= deadline_;
  });
  return done;
}

void ProgramFaults::Idle(double seconds) {
  Await(seconds, [] { return false; });
}

void ProgramFaults::Tell(const std::string& what) {
  if (span_.what.empty()) span_.begin_ns = NowNs();
  span_.what += (span_.what.empty() ? "" : "; ") + what;
  parts_.say(span_.name + ": " + what);
}

}  // namespace raftkv::torture
