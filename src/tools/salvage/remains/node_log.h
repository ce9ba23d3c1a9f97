// Collects what a damaged node's tables and WAL files hold of raft_log and raft_meta.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/salvage/remains/log_remains.h"
#include "tools/salvage/remains/table_remains.h"

namespace raftkv::tools::dump {

struct NodeLog {
  LogRemains log;
  std::map<std::string, std::string, std::less<>> meta;  // the newest intact record under each name
  bool is_meta_current = true;
  std::vector<std::string> notes;
  std::string torn_end;   // where the WAL ends in damage, if it does
  Index last_unreadable;  // the last entry that a table had, and that is lost
  uint64_t newest_wal = 0;

  // Returns an empty record if there is none.
  std::string_view Meta(std::string_view name) const {
    const auto found = meta.find(name);
    return found == meta.end() ? std::string_view() : found->second;
  }
};

StatusOr<NodeLog> ReadNodeLog(const std::string& db_path, TableRemains* meta, TableRemains* entries,
                              const std::string& scratch);

}  // namespace raftkv::tools::dump
