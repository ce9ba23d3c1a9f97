#include "server/health/health.h"

#include <iterator>

#include "common/errors/reason.h"

namespace raftkv::server {
namespace {

struct HealthWords {
  std::string_view name;
  std::string_view text;
};

// Both tables are in the order of their enum.
constexpr HealthWords kStateWords[] = {
    {"ok", ""},
    {"degraded", "It keeps its clients, because they would be no better off at another member."},
    {"slow", "It still serves, but is not ready and lets others lead until it has recovered."},
    {"stuck", "It sends its clients to other members until it has recovered."},
    {"cut_off", "It sends its clients to other members until it hears a majority."},
};
constexpr HealthWords kCauseWords[] = {
    {"none", ""},
    {"reads_hang", "its disk does not finish reads"},
    {"log_hangs", "its disk does not finish writing and syncing the log"},
    {"apply_hangs", "applying writes is blocked, probably by its disk"},
    {"loop_hangs", "its event loop stands still"},
    {"reads_slow", "its disk is slow to read"},
    {"log_slow", "its disk is slow to write and sync the log"},
    {"apply_slow", "applying writes is delayed, probably by its disk"},
    {"unheard_by_leader", "its messages do not reach the leader"},
    {"leader_unheard", "the leader's messages do not reach it"},
    {"other_history", "it holds another history than the leader"},
    {"majority_unheard", "it does not hear a majority of the members"},
};
static_assert(std::size(kStateWords) == static_cast<size_t>(HealthState::kCutOff) + 1);
static_assert(std::size(kCauseWords) == static_cast<size_t>(HealthCause::kMajorityUnheard) + 1);

}  // namespace

std::string_view NameOf(HealthState state) { return kStateWords[static_cast<size_t>(state)].name; }

std::string_view NameOf(HealthCause cause) { return kCauseWords[static_cast<size_t>(cause)].name; }

std::string_view Explain(HealthCause cause) { return kCauseWords[static_cast<size_t>(cause)].text; }

std::string AdviceFor(Health health) {
  if (health.state == HealthState::kOk) return "";
  if (health.cause == HealthCause::kOtherHistory)
    return "Run raftkvctl recover on its machine to choose which to keep.";
  if (health.cause == HealthCause::kLoopHangs) return "Check its disk, memory and processors.";
  return std::string(kStateWords[static_cast<size_t>(health.state)].text) +
         (health.blames_link()
              ? " Check that the members run, and that each can connect to the others' peer URLs."
              : " Check its disk, what else uses it, and the kernel's log.");
}

std::string LogLineFor(Health health) {
  return "health state=" + std::string(NameOf(health.state)) +
         " cause=" + std::string(NameOf(health.cause)) + ": " + std::string(Explain(health.cause)) +
         ". " + AdviceFor(health);
}

Status ErrorFor(Health health) {
  return {Code::kUnavailable,
          "raftkv: this member is " + std::string(NameOf(health.state)) + ": " +
              std::string(Explain(health.cause)) + (health.is_sick() ? "; ask another member" : ""),
          health.is_stuck() ? Reason::kMemberStuck : Reason::kNone};
}

}  // namespace raftkv::server
