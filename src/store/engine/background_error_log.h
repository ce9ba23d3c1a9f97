// Logs why RocksDB has stopped taking writes. The log writer then aborts at its next write.
#pragma once

#include <utility>

#include <rocksdb/listener.h>

#include "common/log.h"
#include "store/engine/engine_options.h"

namespace raftkv::store {

class BackgroundErrorLog : public rocksdb::EventListener {
 public:
  // With a MergeGuard, somebody hears of the damage that an automatic merge of kv meets.
  explicit BackgroundErrorLog(bool has_merge_guard) : has_merge_guard_(has_merge_guard) {}

  // CompactFiles does not call OnCompactionCompleted. Its caller sets this during the call.
  static void SetCallerGetsError(bool gets_error) { caller_gets_error_ = gets_error; }

  // A merge that meets a damaged block has changed nothing. If somebody gets the error, it must not end
  // a node that can still vote and serve its other keys. RocksDB makes both calls on the merge's thread.
  void OnCompactionCompleted(rocksdb::DB* /*db*/, const rocksdb::CompactionJobInfo& info) override {
    caller_gets_error_ = info.status.IsCorruption() &&
                         (info.compaction_reason == rocksdb::CompactionReason::kManualCompaction ||
                          (has_merge_guard_ && ParseKvFamilyName(info.cf_name)));
  }
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override {
    // A merge that was stopped for lack of room has changed nothing either.
    if ((std::exchange(caller_gets_error_, false) && status->IsCorruption()) ||
        status->IsCompactionTooLarge()) {
      *status = rocksdb::Status::OK();
      return;
    }
    LogCritical("RocksDB stopped writing after an error in the background, reason={} error={}",
                static_cast<int>(reason), status->ToString());
  }
  // Said before RocksDB says it: where a compaction that has nothing to write meets an I/O error,
  // Debian's build ends the process with an assertion that tells nobody why.
  void OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& info) override {
    const rocksdb::Status& status = info.status;
    if (status.ok() || status.IsShutdownInProgress() || status.IsColumnFamilyDropped()) return;
    if (status.IsManualCompactionPaused() || status.IsCompactionTooLarge()) return;
    LogError("a compaction failed, family={} error={}", info.cf_name, status.ToString());
  }

 private:
  static inline thread_local bool caller_gets_error_ = false;
  const bool has_merge_guard_;
};

}  // namespace raftkv::store
