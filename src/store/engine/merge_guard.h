// Keeps RocksDB's automatic merges of the applied state out of the disk's reserve.
//
// A merge writes its output before it deletes its input. The NOSPACE alarm stops only puts, so a
// merge that runs meanwhile could fill the disk and end the node. Such a merge is stopped instead,
// and what it wrote is deleted. Automatic merges then pause until there is room. The defragmenter's
// merges may use the reserve, because they are how a full disk gets its space back.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include <rocksdb/listener.h>

namespace raftkv::store {

class Engine;

// Works only on a file system of reserve_file_system.h.
class MergeGuard : public rocksdb::EventListener {
 public:
  explicit MergeGuard(uint64_t reserve_bytes) : reserve_bytes_(reserve_bytes) {}

  // Starts the thread that pauses and resumes merges. `engine` must stay open until Stop.
  void Start(Engine* engine);
  void Stop();

  // While this is set, the guard keeps automatic merges paused. The pause begins a moment later.
  void SetHeld(bool is_held);

  // RocksDB calls these on the merge's thread.
  void OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;
  void OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo& info) override;
  void OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& info) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override;

 private:
  struct StoppedMerge {
    std::string family;
    uint64_t input_bytes = 0;  // its output is at most about as large
  };

  // While merges are held, this returns an empty merge if no real one was stopped.
  std::optional<StoppedMerge> TakeStopped(Engine* engine);
  // Pauses and resumes merges, as often as it takes, until they have caught up.
  void Recover(Engine* engine, StoppedMerge merge, const std::stop_token& stop);

  const uint64_t reserve_bytes_;
  std::mutex mutex_;  // guards stopped_, and changes of is_held_
  std::condition_variable_any changed_;
  std::optional<StoppedMerge> stopped_;  // the thread has not seen it yet
  std::atomic<bool> is_held_{false};
  std::jthread thread_;
};

}  // namespace raftkv::store
