#include "start/wait.h"

#include "common/errors/wire_texts.h"

namespace raftkv::start {

const char* DescribeWait(Wait wait) {
  switch (wait) {
    case Wait::kNone:
      break;
    case Wait::kForMembers:
      return "this member has no data yet, and waits for the others. If that lasts, run raftkvctl "
             "recover on its machine";
    case Wait::kAtWork:
      return "this member is getting its data, from the backup or from the others";
    case Wait::kHasBackup:
      return "this member has no data, but its cluster has a backup, so it does not begin empty. "
             "Mount its volume, or run raftkvctl recover on its machine";
    case Wait::kLostData:
      return "this member's data is gone or can't be used. Mount its volume, or run raftkvctl "
             "recover on its machine";
    case Wait::kOldData:
      return "this member's data is older than its backup. Run raftkvctl recover on its machine";
    case Wait::kOtherSite:
      return "this member's site has started without reaching the other site, which may have "
             "taken over. Repair the link, or run raftkvctl recover on its machine";
    case Wait::kSplit:
      return "other nodes hold another history of this cluster, so this member may lack "
             "acknowledged writes. Run raftkvctl recover on its machine";
  }
  return "";
}

Status ErrWaits(Wait wait) {
  return {Code::kUnavailable, std::string(TextOfReason(Reason::kWaits)) + DescribeWait(wait),
          Reason::kWaits};
}

}  // namespace raftkv::start
