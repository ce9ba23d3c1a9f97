// Reports the puts and deletes that fit a query, from a state that grows or from several in turn.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/formats/moment.h"
#include "common/status.h"
#include "decode/decoder.h"
#include "store/kv_store.h"
#include "tools/ctl/undo/key_selection.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

struct ChangeQuery {
  ctl::KeySelection keys{.are_prefixes = true};  // empty: all
  PastPoint since;
  PastPoint until;
  std::string grep;
  bool deleted_only = false;
  std::optional<uint64_t> limit;
  bool values = false;
  const decode::Decoder* decoder = nullptr;
};

class ChangeSearch {
 public:
  // Both must outlive this object.
  ChangeSearch(const ChangeQuery& query, Report* report) : query_(query), report_(report) {}

  // Searches the revisions of `state` that no earlier call has seen, and that are not compacted.
  Status Search(const store::KvStore& state);
  // Reports how many changes were found, and in which revisions.
  void End() const;

  // Returns the last revision that was searched, or 0.
  int64_t reached() const { return reached_; }
  bool is_done() const { return is_past_end_ || shown_ == query_.limit; }

 private:
  Status Take(const store::Changes& changes, store::RevisionTimes* times);
  bool Fits(const store::Change& change, int64_t time_ms) const;
  std::string ChangeText(const store::Change& change, int64_t time_ms) const;
  Json ChangeJson(const store::Change& change, int64_t time_ms) const;

  const ChangeQuery& query_;
  Report* const report_;
  int64_t first_ = 0;
  int64_t reached_ = 0;
  uint64_t shown_ = 0;
  bool is_past_end_ = false;
};

}  // namespace raftkv::tools::dump
