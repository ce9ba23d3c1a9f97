// Reads etcd's write-ahead log, and checks all of it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "etcd/progress.h"
#include "etcd_files.pb.h"

namespace raftkv::etcd {

struct Log {
  NodeId member;
  ClusterId cluster;
  Term term;
  Index commit;          // may be behind what was acknowledged
  LogPosition snapshot;  // of the newest committed snapshot
  LogPosition last;
  // All changes of members, and all entries after the index that was asked for, in order.
  std::vector<pb::Entry> entries;
  std::map<Index, pb::V2Request> v2_requests;  // those for clients' keys, without their values
  bool has_torn_end = false;  // a crash has cut off a write, which nobody had been told of
};

// Returns kCorruption for any damage but a torn end, and kNotFound if `directory` has no log.
StatusOr<Log> ReadLog(const std::string& directory, Index after, Progress* progress);

}  // namespace raftkv::etcd
