// Compares two clusters with equal revisions while they change, in small steps.
//
// A pass reads all keys, a page at a time, and each page at the newest revision that both sides have.
// So no compaction can interrupt it. Keys that change are compared again by themselves. After one pass,
// proving the clusters equal therefore takes only as long as reading the latest changes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "common/status.h"
#include "rpc.pb.h"

namespace raftkv::tools::ctl {

// A difference is an error with the code kFailedPrecondition. A read that fails gives kUnavailable
// with the read's reason; the next step then reads less.
class LiveComparison {
 public:
  static constexpr int64_t kPageKeysMax = 500;

  struct Reader {
    std::function<StatusOr<etcdserverpb::RangeResponse>(const etcdserverpb::RangeRequest&)> range;
    std::function<StatusOr<etcdserverpb::TxnResponse>(const etcdserverpb::TxnRequest&)> txn;
  };

  // The target must be raftkv. It chooses the pages, because etcd would count all later keys for each.
  LiveComparison(Reader source, Reader target)
      : source_(std::move(source)), target_(std::move(target)) {}

  // Call this for every copied change.
  void NoteChange(const mvccpb::KeyValue& kv);
  // Forgets what was compared, because any key may have changed.
  void Restart();
  // Takes the result of another comparison in place of the first pass.
  void AssumeEqual() { has_seen_all_ = true; }

  // `revision` must be that of the last copied change, or later.
  Status ComparePage(int64_t revision);
  Status CompareChanged(int64_t revision);
  // Returns the number of keys. This finds a deletion that etcd's watch has left out.
  StatusOr<int64_t> CompareCounts(int64_t revision);

  bool has_seen_all() const { return has_seen_all_; }
  // Returns whether every key was compared since it last changed.
  bool is_complete() const { return has_seen_all_ && changed_.empty(); }
  // Returns whether the last step failed although it read as little as possible.
  bool has_failed_twice() const { return failures_ > 1; }
  int64_t passes() const { return passes_; }

 private:
  template <typename Response>
  StatusOr<Response> Checked(StatusOr<Response> read);

  const Reader source_;
  const Reader target_;
  std::string next_key_ = std::string(1, '\0');
  int64_t page_keys_ = 16;  // few at first, because nothing is known of the values' sizes
  int txn_keys_ = 1;
  int failures_ = 0;  // since a step last made progress
  bool has_seen_all_ = false;
  int64_t passes_ = 0;
  std::map<std::string, size_t> changed_;  // with the size of each value
  size_t changed_bytes_ = 0;
};

}  // namespace raftkv::tools::ctl
