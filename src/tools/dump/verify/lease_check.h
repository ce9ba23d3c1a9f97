// Checks leases and their attached keys for signs of a damaged or wrongly written state.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/records/applied_record.h"
#include "tools/dump/verify/findings.h"
#include "tools/dump/verify/set_comparison.h"

namespace raftkv::tools::dump {

// Checks that each key whose newest version has a lease is listed under that lease, that the lease
// exists, and that no other key is listed. Pass it all versions, attachments and leases, in this
// order. If keys and lists disagree (NeedsSecondPass), pass the versions and attachments again, so
// that it can say where.
class LeaseCheck {
 public:
  LeaseCheck(const store::AppliedRecord& applied, std::string family, Findings* findings)
      : applied_(applied), family_(std::move(family)), findings_(findings) {}

  void AddData(std::string_view key, std::string_view record);
  void AddAttachment(std::string_view key, std::string_view record);
  void AddLease(std::string_view key, std::string_view record);
  // Says that some records could not be read. Missing ones are then not reported.
  void Incomplete() { complete_ = false; }
  // Says that the state is an unfinished copy, which gets its leases only at the end.
  void AwaitsLeases() { awaits_leases_ = true; }
  // Says that all records were passed.
  void EndPass();

  bool NeedsSecondPass() const { return complete_ && second_pass_; }
  // Reports the disagreements, after all versions and attachments were passed again.
  void EndSecondPass();

  uint64_t leases() const { return leases_.size(); }
  uint64_t keys() const { return keys_; }

 private:
  void Problem(std::string_view key, std::string what, std::string means);

  const store::AppliedRecord applied_;
  const std::string family_;
  Findings* const findings_;
  bool complete_ = true;
  bool second_pass_ = false;
  bool awaits_leases_ = false;

  std::string last_prefix_;        // the prefix of the last data key passed
  uint64_t keys_ = 0;              // the number of attached keys
  std::vector<int64_t> attached_;  // leases that have keys, in order
  std::vector<int64_t> leases_;    // leases that exist, in order
  SetComparison comparison_;
  // For each attachment's record key: whether the key names the lease, and whether the lease lists
  // the key.
  std::map<std::string, std::pair<bool, bool>> suspects_;
};

}  // namespace raftkv::tools::dump
