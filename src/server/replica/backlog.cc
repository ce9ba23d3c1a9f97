#include "server/replica/backlog.h"

#include <algorithm>
#include <string_view>

#include "store/records/command.h"

namespace raftkv::server {

Backlog::Backlog(Index last_at_start, const store::LogSummary& log)
    : last_setting_(last_at_start), last_noted_(last_at_start) {
  update_.lease_commands.assign(log.lease_commands().begin(), log.lease_commands().end());
  update_.unseen_to = log.unlisted_to();
  update_.replay_to = last_at_start;
  update_.last_rights_change = log.last_rights_change();
}

void Backlog::OnAppend(const raft::AppendTask& task) {
  using enum store::CommandType;
  if (task.install || !task.truncate_from.none()) {
    const Index from = task.install ? Index(1) : task.truncate_from;
    for (Index* index : {&update_.unseen_to, &update_.replay_to, &update_.last_rights_change,
                         &last_setting_, &last_noted_}) {
      *index = task.install ? task.install->last.index : std::min(*index, from - 1);
    }
    std::erase_if(update_.lease_commands, [from](const Entry& each) { return each.index >= from; });
    if (update_.truncate_from.none() || from < update_.truncate_from) update_.truncate_from = from;
    has_news_ = true;
  }
  for (const Entry& entry : task.entries) {
    std::string_view command;
    if (entry.kind == EntryKind::kCommand) command = entry.bytes();
    if (entry.kind == EntryKind::kNoop ||
        store::IsCommandAmong(command, {kPut, kTxn, kDeleteRange, kCompact}))
      continue;
    if (store::IsLeaseCommand(command)) {
      update_.lease_commands.push_back(entry);
    } else {
      last_setting_ = entry.index;
      if (store::HasCommandType(command, kAuth)) update_.last_rights_change = entry.index;
    }
    last_noted_ = entry.index;
    has_news_ = true;
  }
}

void Backlog::OnTick(Index commit, Index applied) {
  // This bounds the memory. A commit that finds no room counts from a later tick.
  constexpr size_t kSeenCommitsMax = 16384;
  ++ticks_;
  while (!unapplied_.empty() && unapplied_.front().index <= applied) unapplied_.pop_front();
  const Index seen = unapplied_.empty() ? applied : unapplied_.back().index;
  if (seen < commit && unapplied_.size() < kSeenCommitsMax) unapplied_.push_back({commit, ticks_});
}

std::optional<BacklogUpdate> Backlog::TakeUpdate(bool leads, Index commit, Index applied) {
  const bool has_progress = update_.commit < std::min(commit, last_noted_) ||
                            update_.applied < std::min(applied, last_noted_);
  if (!has_news_ && !(leads && has_progress)) return std::nullopt;
  has_news_ = false;
  update_.commit = commit;
  update_.applied = applied;
  std::optional<BacklogUpdate> taken = update_;
  update_.truncate_from = Index();
  update_.lease_commands.clear();
  return taken;
}

}  // namespace raftkv::server
