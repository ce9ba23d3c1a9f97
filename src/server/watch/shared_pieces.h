// Remembers which pieces of large revisions are encoded and still wait on some stream. So watches
// share them even if their keys only overlap, or if they get the revision at different times.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "server/watch/event_memory.h"
#include "store/mvcc/changes.h"

namespace raftkv::server {

// A piece holds the events of some changes of one revision. Keeps no piece alive.
class SharedPieces {
 public:
  // Changes of one revision, in their order.
  using Changes = std::span<const store::Change* const>;
  struct Found {
    SharedEvents piece;  // null: there is none
    size_t changes = 0;  // how many it holds
  };

  // Looks for a piece that holds the first few of `changes` and no others.
  Found Find(Changes changes, bool with_replaced) const;
  // Remembers that `piece` holds the events of `changes`, unless there are gaps between them.
  void Add(Changes changes, bool with_replaced, const SharedEvents& piece);

 private:
  struct Entry {
    std::weak_ptr<const std::string> piece;
    size_t changes = 0;
  };

  // The key is the first change, and whether the events carry the replaced versions.
  std::map<std::pair<store::Revision, bool>, Entry> entries_;
  size_t sweep_at_ = 0;  // the size at which the entries of dropped pieces are removed
};

}  // namespace raftkv::server
