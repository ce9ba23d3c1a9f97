#include "server/watch/shared_pieces.h"

namespace raftkv::server {
namespace {

bool HasNoGaps(SharedPieces::Changes changes) {
  return changes.back()->version.mod.sub - changes.front()->version.mod.sub == changes.size() - 1;
}

}  // namespace

SharedPieces::Found SharedPieces::Find(Changes changes, bool with_replaced) const {
  const auto it = entries_.find({changes.front()->version.mod, with_replaced});
  if (it == entries_.end()) return {};
  const Entry& entry = it->second;
  if (entry.changes > changes.size() || !HasNoGaps(changes.first(entry.changes))) return {};
  return {entry.piece.lock(), entry.changes};
}

void SharedPieces::Add(Changes changes, bool with_replaced, const SharedEvents& piece) {
  if (!HasNoGaps(changes)) return;
  if (entries_.size() >= sweep_at_) {
    std::erase_if(entries_, [](const auto& entry) { return entry.second.piece.expired(); });
    sweep_at_ = 2 * entries_.size() + 16;
  }
  Entry& entry = entries_[{changes.front()->version.mod, with_replaced}];
  if (entry.piece.expired()) entry = {piece, changes.size()};
}

}  // namespace raftkv::server
