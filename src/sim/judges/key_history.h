// Works out from the committed log what the history of all keys must be. It interprets the commands
// with the simulator's own code, so that the result can be compared with what nodes and clients
// see.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/types.h"
#include "kv.pb.h"
#include "store/records/applied_record.h"
#include "store/records/apply_result.h"
#include "store/records/command.h"

namespace raftkv::sim {

struct KeyChange {
  std::string key;
  std::optional<std::string> value;  // none: deleted
  int64_t revision = 0;
  int64_t created = 0;  // the revision of the put that created the key; 0 for a delete
  int64_t version = 0;  // the number of puts since then, with that one; 0 for a delete
  int64_t lease = 0;
  // The version that this change replaced, by its revision; 0 if the key did not exist.
  int64_t replaced = 0;

  // Returns the change as a client must see it.
  mvccpb::KeyValue ToKeyValue() const;
};

std::string ToString(const std::optional<std::string>& value);

class KeyHistory {
 public:
  // Adds the changes that a command makes, and compares `result` with them. Returns what is wrong
  // with the result, or nothing. `result` must be a success, and not the repeated answer of a
  // session.
  std::optional<std::string> Apply(LogPosition position, const store::Command& command,
                                   const store::ApplyResult& result);

  // Goes on as a cluster does that was restored to this state.
  void Restore(const store::AppliedRecord& applied);

  // Returns the newest revision.
  int64_t revision() const { return revision_; }
  // Returns the highest revision up to which old versions were given up.
  int64_t compacted() const { return compacted_; }
  // Returns the changes of a revision, in the order in which they were made.
  const std::vector<KeyChange>& At(int64_t revision) const;
  // Returns the first revision from this one on that has changes, or INT64_MAX.
  int64_t NextChanged(int64_t revision) const {
    const auto next = changes_.lower_bound(revision);
    return next == changes_.end() ? INT64_MAX : next->first;
  }
  // Returns the last change of a key up to a revision, or null.
  const KeyChange* Find(const std::string& key, int64_t revision) const;
  std::optional<std::string> ValueAt(const std::string& key, int64_t revision) const;
  // Returns how many leases there are.
  size_t leases() const { return leases_.size(); }
  // Returns the leases that have ended since the last call.
  std::vector<int64_t> TakeEndedLeases() { return std::exchange(ended_leases_, {}); }
  // Returns the keys that are attached to a lease now.
  std::vector<std::string> KeysOf(int64_t lease) const;
  // Returns every key that was ever put.
  std::vector<std::string> Keys() const;

 private:
  // Collects the changes of the next revision.
  class Writer;

  void Commit(Writer* writer);
  void EndLease(int64_t id);

  std::map<int64_t, std::vector<KeyChange>> changes_;  // by revision
  // Where to find the changes of each key: the revision, and the place in it.
  std::map<std::string, std::vector<std::pair<int64_t, size_t>>, std::less<>> keys_;
  std::map<int64_t, Index> leases_;  // by id: the log index of the grant
  std::vector<int64_t> ended_leases_;
  int64_t revision_ = 1;
  int64_t compacted_ = 0;
};

}  // namespace raftkv::sim
