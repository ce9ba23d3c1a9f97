#include "server/api/read_lanes.h"

#include <utility>

namespace raftkv::server {
namespace {

bool IsWanted(const ReadLanes::Job& job) {
  return job.client_left == nullptr || !job.client_left->load(std::memory_order_relaxed);
}

}  // namespace

void ReadLanes::Run(Job job) const {
  if (job.is_large) {
    RunLarge(std::move(job));
    return;
  }
  small_->Post([this, job = std::move(job)]() mutable {
    job.read([&job](const store::ScanWork& work) {
      job.is_large = work.keys > kSmallKeysMax || work.bytes > kSmallBytesMax;
      return !job.is_large && IsWanted(job);
    });
    if (job.is_large) {
      RunLarge(std::move(job));
    } else {
      job.done();
    }
  });
}

void ReadLanes::RunLarge(Job job) const {
  large_->Post([job = std::move(job)] {
    job.read([&job](const store::ScanWork&) { return IsWanted(job); });
    job.done();
  });
}

}  // namespace raftkv::server
