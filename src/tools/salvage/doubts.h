// Records what is not known about a salvaged state.
//
// A doubt holds up to a revision. So a later write of the key ends it, without any bookkeeping.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <rocksdb/db.h>

#include "store/records/mvcc.h"
#include "tools/salvage/remains/key_spans.h"

namespace raftkv::tools::dump {

inline constexpr int64_t kEveryRevision = INT64_MAX;

struct KeyDoubt {
  // The versions between these two are known to have existed, but their values are lost. While the log
  // is applied, they are in the state with an empty value, so that most entries do just what they did.
  store::Revision lost_first;
  store::Revision lost_last;
  // Unless the key changed after this revision, nothing about it is certain.
  int64_t unsure_to = 0;
  // Unless it was created after this revision, its version and create revision may be wrong.
  int64_t counters_to = 0;
  // Older versions are lost between these revisions.
  int64_t older_first = 0;
  int64_t older_last = 0;

  bool IsLost(store::Revision version) const {
    return !version.none() && lost_first <= version && version <= lost_last;
  }
  // `newest` is none if the key has no version.
  bool IsUnsure(store::Revision newest) const { return unsure_to != 0 && newest.main <= unsure_to; }
  bool operator==(const KeyDoubt&) const = default;
};

// Says that changes are lost, and that not even their keys are known.
struct RangeDoubt {
  KeySpans keys;  // data keys
  int64_t unsure_to = 0;
};

class Doubts {
 public:
  // The directory `path` is made if it is needed.
  explicit Doubts(std::string path) : path_(std::move(path)) {}

  StatusOr<KeyDoubt> Of(std::string_view key) const;
  Status Set(std::string_view key, const KeyDoubt& doubt);
  // Visits the keys from `from` on, until `visit` returns false.
  Status ForEach(
      std::string_view from,
      const std::function<StatusOr<bool>(std::string_view, const KeyDoubt&)>& visit) const;

  // Returns the highest `unsure_to` of the ranges that overlap these data keys, or 0.
  int64_t UnsureTo(const KeySpan& keys) const;
  bool has_keys() const { return db_ != nullptr; }
  // Returns whether it is in doubt for some key whether it exists.
  bool has_unsure_keys() const { return has_unsure_keys_ || !ranges.empty(); }
  void DoubtRevisionsAfter(int64_t revision) { exact_to = std::min(exact_to, revision); }

  std::vector<RangeDoubt> ranges;
  // Later changes may have had other revisions in the cluster.
  int64_t exact_to = kEveryRevision;
  // These say where records may be missing or out of date.
  KeySpans sessions;
  bool lacks_leases = false;
  bool lacks_rules = false;
  bool lacks_rights = false;
  // Authentication is off for now, but has to be on in the end.
  bool may_need_logins = false;

 private:
  const std::string path_;
  std::unique_ptr<rocksdb::DB> db_;
  bool has_unsure_keys_ = false;
};

// Returns the data keys of all versions of `key`.
KeySpan VersionsOf(std::string_view key);

}  // namespace raftkv::tools::dump
