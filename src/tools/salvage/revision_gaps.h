// Finds the revisions that may have had changes of which no source knows even the key.
//
// A change is stored twice: as a version under its key, and in the revision index. It is unknown only if
// both are lost.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "tools/salvage/draft.h"
#include "tools/salvage/sources.h"

namespace raftkv::tools::dump {

class RevisionGaps {
 public:
  explicit RevisionGaps(const Sources& sources);

  // Returns whether Report will cover this version, which is at or below the compact revision.
  bool Covers(std::string_view data_key) const;

  // Call this for every known change, in order. `is_indexed` says whether some index has it.
  void Add(store::Revision change, bool is_indexed);
  void Report(Draft* draft);

 private:
  struct Revisions {
    int64_t first = INT64_MAX;
    int64_t last = 0;
    void Add(int64_t from, int64_t to) { *this = {std::min(first, from), std::max(last, to)}; }
  };

  void Suspect(const KeySpan& changes);

  const StateRemains& base_;
  const int64_t complete_after_;  // every later revision had a change
  const KeySpans lost_versions_;
  KeySpans lost_index_;                        // what no source makes up for
  std::map<std::string, Revisions> suspects_;  // by the start of their span in `lost_index_`
  Revisions unexplained_;                      // missing, though nothing is damaged there
  Revisions superseded_;                       // missing, but another source has compacted them
  store::Revision last_;
  bool is_last_indexed_ = true;
};

}  // namespace raftkv::tools::dump
