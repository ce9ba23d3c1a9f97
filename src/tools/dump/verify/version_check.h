// Checks the versions of keys and the revision index for signs of a damaged or wrongly written
// state.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "store/records/applied_record.h"
#include "store/records/mvcc.h"
#include "tools/dump/verify/findings.h"
#include "tools/dump/verify/set_comparison.h"

namespace raftkv::tools::dump {

// Checks the versions of keys against the revision index, without keeping them in memory. Pass it
// all versions and then all index records, each in key order. If the two disagree
// (NeedsSecondPass), pass all of them again, so that it can say where.
class VersionCheck {
 public:
  VersionCheck(const store::AppliedRecord& applied, std::string family, Findings* findings)
      : applied_(applied), family_(std::move(family)), findings_(findings) {}

  void AddData(std::string_view key, std::string_view record);
  void AddRevision(std::string_view key, std::string_view record);
  // Says that some records could not be read. Missing ones are then not reported.
  void Incomplete() { complete_ = false; }
  // Says that all records were passed.
  void EndPass();

  bool NeedsSecondPass() const { return complete_ && second_pass_; }
  // Reports the disagreements, after all records were passed again.
  void EndSecondPass();

  uint64_t versions() const { return versions_; }
  uint64_t live_keys() const { return live_keys_; }

 private:
  struct Version {
    store::Revision revision;
    bool damaged = false;
    store::DataRecord record;  // without its value
    std::string key;           // the record's key
  };
  // Holds what either the data record or the index record says about a version.
  struct Claim {
    bool damaged = false;
    bool tombstone = false;
    store::Revision previous = {};  // none also where a compaction may have removed it
  };
  struct Claims {
    std::optional<Claim> data;
    std::optional<Claim> index;
  };

  void Problem(const std::string& check, std::string_view user_key, store::Revision revision,
               std::string what, std::string means);
  void CheckAlone(const Version& version);
  void CheckPair(const Version& newer, const Version& older);
  void CheckOldest(const Version& version);
  void FinishVersion(const Version* older);
  void CheckOrder(store::Revision revision);
  void CheckGap(int64_t from, int64_t to);
  void Report(const std::string& data_key, const Claims& claims);
  bool MayBeCompacted(int64_t main) const { return main <= applied_.compact_revision; }

  const store::AppliedRecord applied_;
  const std::string family_;
  Findings* const findings_;
  bool complete_ = true;
  bool second_pass_ = false;

  uint64_t versions_ = 0;
  uint64_t live_keys_ = 0;
  std::string user_key_;          // the user key of newer_
  std::optional<Version> newer_;  // the last version given, if the next may be of the same key
  std::optional<store::Revision> last_;  // the last index entry given
  std::set<store::Revision> damaged_entries_;
  SetComparison comparison_;
  size_t differing_ = 0;
  std::map<std::string, Claims> suspects_;  // by data key; the second pass fills it
};

}  // namespace raftkv::tools::dump
