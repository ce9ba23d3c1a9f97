// Reads the changes of a series in order. From a bucket it fetches many files at once, because each
// request takes far longer than applying a small file does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "common/status.h"
#include "common/worker_pool.h"

namespace raftkv::backup {

// Not thread-safe.
class ChangesReader {
 public:
  // The pointers must outlive this object. It lists the series' changes again if files have gone.
  ChangesReader(Place* place, Series* series) : place_(place), series_(series) {}

  // Returns a file that has the entry after `at`. If one is bad, tries the others that have it.
  StatusOr<Changes> ReadAfter(LogPosition at);
  uint64_t bytes_read() const { return bytes_read_; }

 private:
  struct Fetch {
    ChangesFile file;
    std::future<StatusOr<std::string>> bytes;
  };

  StatusOr<Changes> ReadListed(LogPosition at);
  void FetchAhead();
  StatusOr<Changes> Decode(const ChangesFile& file, const StatusOr<std::string>& bytes,
                           LogPosition at);

  Place* const place_;
  Series* const series_;
  std::deque<ChangesFile> planned_;  // after those in `fetches_`
  std::deque<Fetch> fetches_;
  size_t window_ = 1;  // grows with each file, so that a short restore fetches little in vain
  uint64_t bytes_read_ = 0;
  std::unique_ptr<WorkerPool> threads_;
};

}  // namespace raftkv::backup
