// Describes each kind of record in the kv column family. Snapshots, restores and raftkv-dump work
// from this table, so a new kind that needs no special handling needs only a row in it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/records/applied_record.h"

namespace raftkv::store {

// Says whether a record goes from a backup into the new cluster.
enum class OnRestore {
  kKeep,
  kDrop,          // it describes the former cluster, not its data
  kKeepWithAuth,  // it is dropped if the restore leaves out users and roles
};

struct RecordKind {
  // The first byte of the keys.
  char letter = 0;
  // What messages call these records, in the plural.
  std::string_view name;
  // Decodes one key and its record. Returns kCorruption, and names the key, if either is damaged.
  Status (*check)(std::string_view key, std::string_view record) = nullptr;
  // Whether the records are the same on all members that have applied the same entries.
  bool replicated = true;
  OnRestore on_restore = OnRestore::kKeep;
  // Whether the reader of a snapshot or backup calls `check`. It always checks the checksum.
  bool decoded_in_snapshots = true;
  // Whether salvage takes an intact record when other records of its kind are lost. If not, it
  // leaves the kind out, unless it has its own code for it.
  bool salvaged_alone = true;
  // The field of the applied record that counts these records, if there is one.
  uint64_t AppliedRecord::* count = nullptr;
};

// Returns all kinds, in the order of their letters.
std::span<const RecordKind> RecordKinds();

// Returns the kind of the record under `key`, or null if this version does not know it.
const RecordKind* FindRecordKind(std::string_view key);

// Returns the letters of the replicated kinds, in order.
std::string ReplicatedKinds();

// Adds a kind to the table for as long as this object lives. For tests: no other thread may use the
// table while the object is constructed or destroyed.
class ScopedRecordKind {
 public:
  explicit ScopedRecordKind(const RecordKind& kind);
  ~ScopedRecordKind();
  ScopedRecordKind(const ScopedRecordKind&) = delete;
  ScopedRecordKind& operator=(const ScopedRecordKind&) = delete;

 private:
  const char letter_;
};

}  // namespace raftkv::store
