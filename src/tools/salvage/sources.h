// Names the states from which a draft is made.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/salvage/remains/state_remains.h"

namespace raftkv::tools::dump {

// The draft gets the state of the first, which is called the base. The others only fill its gaps.
using Sources = std::vector<StateRemains*>;

// Returns the revision up to which the state may lack old versions without any damage.
inline int64_t CompactedAtMost(const StateRemains& state) {
  return state.is_applied_guessed ? state.applied.revision : state.applied.compact_revision;
}

// Reads several cursors side by side. Their keys are compared without the first byte.
class Zipper {
 public:
  void Add(Cursor cursor, size_t source) { lanes_.push_back({std::move(cursor), source}); }

  struct Found {
    const FoundRecord* record;
    size_t source;
  };
  // Calls `visit` once for each key, with its records in the order in which the cursors were added.
  Status ForEach(const std::function<Status(std::span<const Found>)>& visit);

 private:
  struct Lane {
    Cursor cursor;
    size_t source = 0;
    const FoundRecord* record = nullptr;
  };
  std::vector<Lane> lanes_;
};

Zipper ZipKind(const Sources& sources, char kind);

Status ErrOtherHistory(const std::string& evidence);

}  // namespace raftkv::tools::dump
