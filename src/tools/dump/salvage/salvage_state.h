// Recovers the newest state that can be proven from what is left of a damaged database.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "replay/scratch_state.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/records/applied_record.h"
#include "store/snapshot/snapshot_source.h"
#include "tools/dump/report.h"
#include "tools/dump/salvage/salvage_database.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

// Describes something that is missing, or may be missing, from the salvaged state.
struct Loss {
  std::string what;
  Json fields = Json::object();  // for programs
};

// Says how far the remains of a database reach, whether they are proven or not.
struct Extent {
  Index log_cut;  // the log begins after this index
  LogPosition log_end;
  Index commit;
  Index applied;
};
StatusOr<Extent> ExtentOf(const SalvagedDatabase& database, const TableList& tables);

// Holds the salvaged state. A state is proven if the node really had it. That is true of the stored
// state if all its tables are intact, of an earlier state if everything lost was flushed after
// everything that remains, and of the empty state if the log begins at 1. The log is applied to
// that state, up to the first entry that is damaged or might have been replaced by data that
// follows damage.
//
// If no state is proven, only the individual keys are salvaged. Each version has its own checksum,
// but a newer version or a deletion may have been lost. The log is not applied to these keys,
// because its transactions would not see the data that they saw originally.
//
// Not thread-safe.
class SalvagedState {
 public:
  // Salvages the state. `database` must outlive the result.
  static StatusOr<std::unique_ptr<SalvagedState>> Make(const SalvagedDatabase& database,
                                                       const TableList& tables,
                                                       const ScratchDirectory& scratch);

  bool proven() const { return base_ != Base::kParts; }
  std::string BaseText() const;
  // Returns whether this state is proven and reaches as far as `all`, the extent of all tables
  // including those that the MANIFEST does not list.
  bool Covers(const Extent& all) const;
  // Returns the applied record. Unless proven(), the keys need not match its position.
  const store::AppliedRecord& applied() const { return applied_; }
  uint64_t replayed() const { return replayed_; }
  uint64_t keys() const { return keys_; }
  const std::vector<Loss>& losses() const { return losses_; }
  const std::optional<store::NodeIdentity>& identity() const { return identity_; }

  // Returns the whole state as a snapshot source. Call it once.
  StatusOr<std::unique_ptr<store::SnapshotSource>> TakeSource();

 private:
  enum class Base { kStored, kEarlier, kEmpty, kParts };
  class Builder;
  SalvagedState() = default;

  std::string path_;
  Base base_ = Base::kParts;
  Extent extent_;  // the extent of the database that it was made from
  std::optional<store::NodeIdentity> identity_;
  replay::ScratchState scratch_;
  store::AppliedRecord applied_;
  uint64_t replayed_ = 0;
  uint64_t keys_ = 0;
  std::vector<Loss> losses_;
};

}  // namespace raftkv::tools::dump
