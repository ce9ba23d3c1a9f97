// Holds an applied state in a database of its own, to which a log can be applied outside a member.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/snapshot/snapshot_source.h"

namespace raftkv::replay {

// The caller removes the files. Not thread-safe.
class ScratchState {
 public:
  // Makes a database with the tables of a SnapshotSink, or an empty one, in place of any earlier one.
  Status Create(const store::EngineOptions& options, const store::NodeIdentity& identity,
                const std::vector<std::string>& tables = {});
  // Opens a copy of a database.
  Status Open(const store::EngineOptions& options);
  void Close();

  store::Engine* engine() const { return engine_.get(); }
  // It does not notice records that are written through engine().
  store::KvStore* kv() const { return kv_.get(); }

  // Closes the state, and opens it as a snapshot.
  StatusOr<std::unique_ptr<store::SnapshotSource>> ToSnapshot(const Membership& members,
                                                              uint64_t id);

 private:
  store::EngineOptions options_;
  std::unique_ptr<store::Engine> engine_;
  std::unique_ptr<store::KvStore> kv_;
};

}  // namespace raftkv::replay
