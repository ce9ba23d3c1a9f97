// Saves the users and roles of a damaged state, if all of them are intact.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/status.h"
#include "store/rights/auth_state.h"
#include "tools/dump/read/sst_files.h"

namespace raftkv::tools::dump {

// Collects users and roles, and finds out whether any are missing. If so, none can be kept, because
// an old record could give back rights that were taken away.
class SalvagedRights {
 public:
  // Adds a record of the state. Ignores those that are not about users and roles.
  void Add(std::string_view key, std::string_view record);
  // Notes that a table of the state is lost.
  void AddLost(const SstFile& table);
  // Notes a reason why records may be missing.
  void Doubt(const std::string& why);

  // Returns the auth revision of the users and roles, or why they can't be kept. Call it last.
  StatusOr<uint64_t> Finish();

  using Record = std::pair<std::string, std::string>;
  const std::vector<Record>& records() const { return records_; }

 private:
  store::AuthState state_;
  Status status_;  // the first thing that was wrong
  std::vector<Record> records_;
};

}  // namespace raftkv::tools::dump
