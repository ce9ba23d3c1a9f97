// What is done to the directory of a node that has survived the loss of a majority.
#include "sim/node/node.h"

namespace raftkv::sim {

// Ends like a process: nothing is written while the database is closed.
Status SimNode::WithDirectory(const std::function<Status(Process*)>& use) {
  const SimEnv::Scope scope(&env_);
  Process process;
  Status status = OpenDirectory(&process, {});
  if (status.ok()) status = use(&process);
  disk_.Kill();
  return status;
}

StatusOr<SurvivorState> SimNode::Examine() {
  SurvivorState state;
  RAFTKV_RETURN_IF_ERROR(WithDirectory([&state](Process* process) -> Status {
    const datadir::Recovered& recovered = process->recovered;
    RAFTKV_ASSIGN_OR_RETURN(state.survivor,
                            datadir::ExamineSurvivor(process->engine.get(), recovered));
    const wal::RecoveredLog& log = recovered.log;
    if (log.first > log.last) return Status::Ok();
    return recovered.log_store->Read(log.first, log.last, UINT64_MAX, &state.log);
  }));
  return state;
}

Status SimNode::ForceNewCluster(const datadir::ForceOptions& options, uint64_t changes_max) {
  return WithDirectory([&](Process* process) {
    disk_.KillAfter(changes_max);
    return datadir::ForceNewCluster(process->engine.get(), &process->recovered, options);
  });
}

}  // namespace raftkv::sim
