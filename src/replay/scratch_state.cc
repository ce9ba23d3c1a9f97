#include "replay/scratch_state.h"

#include "store/files/engine_files.h"

namespace raftkv::replay {

Status ScratchState::Create(const store::EngineOptions& options,
                            const store::NodeIdentity& identity,
                            const std::vector<std::string>& tables) {
  Close();
  RAFTKV_RETURN_IF_ERROR(store::RemoveTree(options.path, options.env));
  RAFTKV_RETURN_IF_ERROR(store::Engine::Bootstrap(options, identity, {}, tables));
  return Open(options);
}

Status ScratchState::Open(const store::EngineOptions& options) {
  options_ = options;
  RAFTKV_ASSIGN_OR_RETURN(engine_, store::Engine::Open(options));
  RAFTKV_ASSIGN_OR_RETURN(kv_, store::KvStore::Open(engine_.get()));
  return Status::Ok();
}

void ScratchState::Close() {
  kv_.reset();
  engine_.reset();
}

StatusOr<std::unique_ptr<store::SnapshotSource>> ScratchState::ToSnapshot(const Membership& members,
                                                                          uint64_t id) {
  RAFTKV_RETURN_IF_ERROR(engine_->FlushAll());
  Close();
  options_.wal_recovery = store::WalRecovery::kClean;
  RAFTKV_ASSIGN_OR_RETURN(auto engine, store::Engine::OpenReadOnly(options_));
  return store::SnapshotSource::Open(std::move(engine), members, id);
}

}  // namespace raftkv::replay
