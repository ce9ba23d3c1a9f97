// What a checker takes over from the cluster history that its own has branched off.
#include <algorithm>

#include "sim/judges/checker.h"

namespace raftkv::sim {

uint64_t Checker::LastWrite(Index index) const {
  const auto last = std::find_if(writes_.rbegin(), writes_.rend(), [index](const auto& write) {
    return write.second.index <= index;
  });
  return last == writes_.rend() ? 0 : last->first;
}

void Checker::TakeStateAt(const Checker& parent, Index index) {
  if (index > parent.committed())
    throw Violation("a new history begins with what was never committed");
  history_ = first_history_ = parent.first_history_;
  rights_ = first_rights_ = parent.first_rights_;
  for (Index at(1); at <= index; ++at) {
    const GhostEntry& entry = parent.ghost_[at.value() - 1];
    const std::optional<store::ApplyResult>& result = entry.result;
    if (entry.kind != EntryKind::kCommand || !result || !result->status.ok() ||
        result->from_session)
      continue;
    const store::Command command = store::DecodeCommand(entry.bytes).value();
    (void)history_.Apply({at, entry.term}, command, *result);
    rights::Change change;
    if (command.type == store::CommandType::kAuth &&
        change.ParseFromString(std::string(command.body)))
      (void)rights_.Apply(change);
  }
  history_.TakeEndedLeases();
  requests_ = parent.requests_;
  writes_ = parent.writes_;
  std::erase_if(writes_, [index](const auto& write) { return write.second.index > index; });
}

void Checker::ContinueRecovered(const Checker& parent, NodeId survivor,
                                const datadir::Recovered& found, bool is_raised) {
  if (const auto synced = parent.shadows_.find(survivor); synced != parent.shadows_.end()) {
    Shadow with_batch = synced->second;
    for (const raft::AppendTask& task : parent.writing_.at(survivor)) with_batch.CarryOut(task);
    const Shadow log = Shadow::Of(found.log);
    if (!log.Holds(synced->second.end()) && !log.Holds(with_batch.end())) {
      throw Violation("a recovery has dropped entries. The survivor had " +
                      synced->second.ToString());
    }
  }
  const Index applied = found.kv_store->applied().position.index;
  TakeStateAt(parent, applied);
  ghost_.assign(parent.ghost_.begin(),
                parent.ghost_.begin() + static_cast<ptrdiff_t>(applied.value()));
  configs_ = {parent.configs_.begin(), parent.configs_.upper_bound(applied)};
  stored_ = forced_to_ = found.log.last;
  if (is_raised) revision_seen_ = parent.history_.revision();
}

// The restored state takes the place of the new log's first entry.
void Checker::ContinueRestored(const Checker& parent, Index index,
                               const store::AppliedRecord& applied) {
  TakeStateAt(parent, index);
  history_.Restore(applied);
  first_history_ = history_;
  first_rights_ = rights_;
  for (auto& [id, position] : writes_) position = applied.position;
  ghost_ = {{applied.position.term}};
  stored_ = applied.position.index;
}

}  // namespace raftkv::sim
