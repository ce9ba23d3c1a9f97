#include "tools/ctl/migrate/live_comparison.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/ctl/migrate/side.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

constexpr size_t kComparedBytesMax = 1 << 20;  // in one call
constexpr int kComparedKeysMax = 128;          // the default of --max-txn-ops
// Changed keys pile up only while they can't be read. Past this, a new pass takes their place.
constexpr size_t kChangedBytesMax = 64 << 20;

size_t MemoryOfChange(const std::string& key) { return key.size() + 100; }

// Values are left out, because they may be secrets.
std::string VersionText(const mvccpb::KeyValue* kv) {
  if (kv == nullptr) return "no such key";
  return fmt::format("{} bytes (version {}, created at {}, changed at {}, lease {:x})",
                     kv->value().size(), kv->version(), kv->create_revision(), kv->mod_revision(),
                     kv->lease());
}

Status CompareRanges(const etcdserverpb::RangeResponse& source,
                     const etcdserverpb::RangeResponse& target, int64_t revision) {
  for (int i = 0; i < std::max(source.kvs_size(), target.kvs_size()); ++i) {
    const mvccpb::KeyValue* a = i < source.kvs_size() ? &source.kvs(i) : nullptr;
    const mvccpb::KeyValue* b = i < target.kvs_size() ? &target.kvs(i) : nullptr;
    if (a != nullptr && b != nullptr) {
      if (a->SerializeAsString() == b->SerializeAsString()) continue;
      // The smaller key is the one that the other side lacks.
      if (a->key() != b->key()) (a->key() < b->key() ? b : a) = nullptr;
    }
    const bool values_differ = a != nullptr && b != nullptr && a->value() != b->value();
    return {Code::kFailedPrecondition,
            fmt::format("the clusters differ at key {} in revision {}: the source has {}, and the "
                        "target has {}{}",
                        QuoteText((a != nullptr ? a : b)->key()), revision, VersionText(a),
                        values_differ ? "another value of " : "", VersionText(b))};
  }
  return Status::Ok();
}

}  // namespace

void LiveComparison::NoteChange(const mvccpb::KeyValue& kv) {
  if (!has_seen_all_ && kv.key() >= next_key_) return;
  if (changed_.insert_or_assign(kv.key(), kv.value().size()).second)
    changed_bytes_ += MemoryOfChange(kv.key());
  if (changed_bytes_ > kChangedBytesMax) Restart();
}

void LiveComparison::Restart() {
  next_key_ = kAllKeys;
  has_seen_all_ = false;
  changed_.clear();
  changed_bytes_ = 0;
}

template <typename Response>
StatusOr<Response> LiveComparison::Checked(StatusOr<Response> read) {
  if (read.ok()) return read;
  page_keys_ = txn_keys_ = 1;
  ++failures_;
  return Status(Code::kUnavailable, read.status().message(), read.status().reason());
}

Status LiveComparison::ComparePage(int64_t revision) {
  etcdserverpb::RangeRequest request = AllKeysAt(revision, page_keys_);
  request.set_key(next_key_);
  RAFTKV_ASSIGN_OR_RETURN(const auto at_target, Checked(target_.range(request)));
  if (at_target.more()) request.set_range_end(at_target.kvs().rbegin()->key() + '\0');
  request.set_limit(at_target.kvs_size() + 1);
  RAFTKV_ASSIGN_OR_RETURN(const auto at_source, Checked(source_.range(request)));
  RAFTKV_RETURN_IF_ERROR(CompareRanges(at_source, at_target, revision));

  failures_ = 0;
  next_key_ = request.range_end();  // after the last page, that is the first key again
  if (at_target.more()) {
    const int64_t fitting = page_keys_ * static_cast<int64_t>(kComparedBytesMax) /
                            static_cast<int64_t>(at_target.ByteSizeLong());
    page_keys_ = std::clamp<int64_t>(fitting, 1, std::min(4 * page_keys_, kPageKeysMax));
  } else {
    has_seen_all_ = true;
    ++passes_;
  }
  return Status::Ok();
}

Status LiveComparison::CompareChanged(int64_t revision) {
  while (!changed_.empty()) {
    etcdserverpb::TxnRequest txn;
    size_t bytes = 0;
    for (const auto& [key, value_bytes] : changed_) {
      bytes += key.size() + value_bytes;
      if (txn.success_size() == txn_keys_ || (bytes > kComparedBytesMax && txn.success_size() > 0))
        break;
      *txn.add_success()->mutable_request_range() = KeyAt(key, revision);
    }
    RAFTKV_ASSIGN_OR_RETURN(const auto at_source, Checked(source_.txn(txn)));
    RAFTKV_ASSIGN_OR_RETURN(const auto at_target, Checked(target_.txn(txn)));
    if (std::min(at_source.responses_size(), at_target.responses_size()) < txn.success_size()) {
      return {Code::kUnavailable, "the response to a transaction lacks some of its reads"};
    }
    for (int i = 0; i < txn.success_size(); ++i) {
      RAFTKV_RETURN_IF_ERROR(CompareRanges(at_source.responses(i).response_range(),
                                           at_target.responses(i).response_range(), revision));
      changed_bytes_ -= MemoryOfChange(changed_.begin()->first);
      changed_.erase(changed_.begin());
    }
    failures_ = 0;
    txn_keys_ = std::min(2 * txn_keys_, kComparedKeysMax);
  }
  return Status::Ok();
}

StatusOr<int64_t> LiveComparison::CompareCounts(int64_t revision) {
  etcdserverpb::RangeRequest request = AllKeysAt(revision);
  request.set_skip_count(false);
  request.set_count_only(true);
  RAFTKV_ASSIGN_OR_RETURN(const auto at_source, Checked(source_.range(request)));
  RAFTKV_ASSIGN_OR_RETURN(const auto at_target, Checked(target_.range(request)));
  if (at_source.count() == at_target.count()) return at_source.count();
  return Status(
      Code::kFailedPrecondition,
      fmt::format(
          "the clusters differ in revision {}: the source has {} keys, and the target has {}",
          revision, at_source.count(), at_target.count()));
}

}  // namespace raftkv::tools::ctl
