// Holds the state that salvage is putting together, with its doubts and losses.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/sst_file_writer.h>
#include <rocksdb/write_batch.h>

#include "replay/scratch_state.h"
#include "store/records/lease.h"
#include "tools/salvage/doubts.h"
#include "tools/salvage/losses.h"
#include "tools/salvage/remains/state_remains.h"

namespace raftkv::tools::dump {

// For a lease whose record is lost. It is long enough for its holder to notice the new cluster.
inline constexpr int64_t kLostLeaseTtlS = 3600;

class Draft {
 public:
  // The directory `path` must exist.
  explicit Draft(const std::string& path)
      : doubts(path + "/doubts"), losses(path + "/losses"), path_(path) {}

  const std::string& path() const { return path_; }

  // First, add the stored records. The keys of each kind must ascend.
  Status Add(std::string_view key, std::string_view record);
  // Then make a database of them. The other functions need that.
  Status Open(const store::AppliedRecord& applied, ClusterId cluster);

  store::Engine* engine() const { return state_.engine(); }
  // The result is valid until the next Commit.
  store::KvStore* kv() const { return kv_.get(); }
  StatusOr<bool> Has(std::string_view key) const;

  struct Version {
    store::Revision revision;  // none: the key has no version
    store::DataRecord record;  // without its value
    bool is_live() const { return !revision.none() && !record.tombstone; }
  };
  // Visits the versions of `key`, newest first, until `visit` returns false.
  Status ForEachVersion(std::string_view key,
                        const std::function<StatusOr<bool>(const Version&)>& visit) const;
  StatusOr<Version> Newest(std::string_view key) const;

  // These change records directly. kv() must not be used again before Commit.
  Status Put(std::string_view key, std::string_view record);
  Status Delete(std::string_view key);
  Status Commit(const store::AppliedRecord& applied);
  // Adds a stand-in unless the lease exists, and counts it in `applied`.
  Status EnsureLease(int64_t id, store::AppliedRecord* applied);

  // Notes and reports that changes of unknown keys among `keys` are lost. `what` says which.
  void LoseChanges(const std::string& what, const KeySpans& keys, int64_t unsure_to,
                   const Json& fields);
  void LoseChangesOfAnyKey(const std::string& what, int64_t unsure_to,
                           const Json& fields = Json::object());

  // Adds to the fields of a loss the damaged table that had records in `span`, if there is one.
  void NameFile(const KeySpan& span, Json* fields) const;

  // Closes the state, and opens it as a snapshot.
  StatusOr<std::unique_ptr<store::SnapshotSource>> ToSnapshot();

  Doubts doubts;
  Losses losses;
  bool drops_rights = false;           // the user has asked to leave out users and roles
  const StateRemains* base = nullptr;  // valid only while the draft is being made

 private:
  const std::string path_;
  std::map<char, std::unique_ptr<rocksdb::SstFileWriter>> open_tables_;
  std::vector<std::string> tables_;
  replay::ScratchState state_;
  std::unique_ptr<store::KvStore> kv_;
};

// Returns the stand-in for a lease whose record is lost. It has no index of a grant.
inline store::Lease LostLease(int64_t id) { return {.id = id, .ttl_s = kLostLeaseTtlS}; }

}  // namespace raftkv::tools::dump
