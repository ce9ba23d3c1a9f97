// Says what can be done with the directories of members that don't run. A choice is left there as a request,
// which the next start checks against the other members and the backup.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "start.pb.h"

namespace raftkv::tools::ctl {

struct StoppedMembers {
  raftkvpb::Situation situation;  // with one choice
  std::string data_dir;           // in which to leave it
};

StatusOr<StoppedMembers> ExamineStoppedMembers(const std::vector<std::string>& directories,
                                               const raftkvpb::RecoverRequest& wish);

}  // namespace raftkv::tools::ctl
