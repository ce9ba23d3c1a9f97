#include "tools/ctl/migrate/change_feed.h"

#include <utility>

#include "tools/client/watch_client.h"

namespace raftkv::tools::ctl {

ChangeFeed::ChangeFeed(const ClientOptions& source, int64_t revision)
    : thread_([=, this](const std::stop_token& stop) { Follow(source, revision, stop); }) {}

void ChangeFeed::Follow(const ClientOptions& source, int64_t revision,
                        const std::stop_token& stop) {
  constexpr size_t kHeldBytesMax = 256 << 20;
  Client client(source, Clock::Real());
  etcdserverpb::WatchCreateRequest request;
  request.set_key(kAllKeys);
  request.set_range_end(kAllKeys);
  request.set_start_revision(revision + 1);
  WatchHandlers handlers;
  handlers.response = [&](const etcdserverpb::WatchResponse& response) {
    std::unique_lock lock(mutex_);
    events_.insert(events_.end(), response.events().begin(), response.events().end());
    bytes_ += response.SpaceUsedLong();
    changed_.notify_all();
    return changed_.wait(lock, stop, [&] { return bytes_ < kHeldBytesMax; });
  };
  const Status end = Watch(&client, request, handlers, stop);
  std::lock_guard lock(mutex_);
  status_ = {Code::kUnavailable,
             end.code() == Code::kOutOfRange
                 ? "the source compacted its history before it was copied; keep more history there"
                 : "the source: " + end.message()};
  changed_.notify_all();
}

StatusOr<std::vector<mvccpb::Event>> ChangeFeed::Take(std::chrono::milliseconds patience) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, patience, [this] { return !events_.empty() || !status_.ok(); });
  RAFTKV_RETURN_IF_ERROR(status_);
  bytes_ = 0;
  changed_.notify_all();
  return std::exchange(events_, {});
}

}  // namespace raftkv::tools::ctl
