// Implements `raftkvctl doctor`, which checks a running cluster and its machines, and explains what
// it finds.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "monitor.pb.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

struct Finding {
  // kOk is only for what was checked. The last two are the grades of bad.
  enum class Level { kOk, kNotChecked, kWarning, kProblem };

  Level level = Level::kOk;
  std::string check;  // such as "quorum" or "clock"
  std::string fact;
  std::string advice;  // why it matters and what to do; may be empty
};

// Returns the finding of a check that could not run, or not in full.
inline Finding NotChecked(const std::string& check, const std::string& why,
                          const std::string& advice = "") {
  return {Finding::Level::kNotChecked, check, "not checked: " + why, advice};
}

// Holds how fast the data grows, or why that is not known.
using Growth = StatusOr<raftkvpb::GrowthResponse>;

// Returns at least one finding for each check.
std::vector<Finding> Diagnose(const raftkvpb::OverviewResponse& overview, const Growth& growth);

// Prints findings. Returns kExitFailed if one is a problem.
int PrintFindings(const std::vector<Finding>& findings, const Output& output, bool as_json);

// Examines the cluster and prints the findings. Returns kExitFailed if one is a problem, or if no
// endpoint answers.
int RunDoctor(Client* client, const Output& output, bool as_json);
// Does the same with what FetchOverview has returned, and adds the findings to `findings`.
int PrintDiagnosis(Client* client, const CallResult& fetched,
                   const raftkvpb::OverviewResponse& overview, const Output& output, bool as_json,
                   std::vector<Finding>* findings);

}  // namespace raftkv::tools::ctl
