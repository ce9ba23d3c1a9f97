#include "tools/ctl/migrate/change_feed.h"

#include <unistd.h>

#include <iterator>
#include <utility>

#include "tools/client/watch_client.h"

namespace raftkv::tools::ctl {

ChangeFeed::ChangeFeed(const Side& source, int64_t revision, const std::string& scratch_dir)
    : name_("the " + source.name()) {
  StatusOr<std::unique_ptr<NewFile>> file = MakeScratchFile(scratch_dir);
  status_ = file.status();
  if (!file.ok()) return;
  file_ = *std::move(file);
  thread_ = std::jthread([this, revision, options = source.options()](const std::stop_token& stop) {
    Follow(options, revision, stop);
  });
}

void ChangeFeed::Follow(const ClientOptions& source, int64_t revision,
                        const std::stop_token& stop) {
  Client client(source, Clock::Real());
  etcdserverpb::WatchCreateRequest request;
  request.set_key(kAllKeys);
  request.set_range_end(kAllKeys);
  request.set_start_revision(revision + 1);
  WatchHandlers handlers;
  handlers.response = [&](const etcdserverpb::WatchResponse& response) {
    const std::lock_guard lock(mutex_);
    status_ = Store(response);
    changed_.notify_all();
    return status_.ok();
  };
  const Status end = Watch(&client, request, handlers, stop);
  const std::lock_guard lock(mutex_);
  if (end.code() == Code::kOutOfRange) {
    status_ = {Code::kOutOfRange,
               name_ + " compacted its history before it was copied; keep more history there"};
  } else if (status_.ok()) {
    status_ = {Code::kUnavailable, name_ + ": " + end.message()};
  }
  changed_.notify_all();
}

Status ChangeFeed::Store(const etcdserverpb::WatchResponse& response) {
  const uint64_t size = response.ByteSizeLong();
  std::string bytes(reinterpret_cast<const char*>(&size), sizeof(size));
  (void)response.AppendToString(&bytes);
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t written =
        pwrite(file_->fd(), &bytes[done], bytes.size() - done, stored_ + static_cast<off_t>(done));
    if (written < 0) return SystemError("keep " + name_ + "'s changes (see --scratch-dir)");
    done += static_cast<size_t>(written);
  }
  stored_ += static_cast<off_t>(bytes.size());
  return Status::Ok();
}

Status ChangeFeed::Load(etcdserverpb::WatchResponse* response) {
  const auto read = [this](void* into, size_t size) {
    const auto bytes = static_cast<ssize_t>(size);
    return pread(file_->fd(), into, size, std::exchange(taken_, taken_ + bytes)) == bytes;
  };
  uint64_t size = 0;
  if (!read(&size, sizeof(size))) return SystemError("read " + name_ + "'s changes again");
  std::string bytes(size, '\0');
  if (!read(bytes.data(), size) || !response->ParseFromString(bytes)) {
    return SystemError("read " + name_ + "'s changes again");
  }
  return Status::Ok();
}

Status ChangeFeed::LoadSome() {
  constexpr off_t kTakenBytesMax = 4 << 20;
  for (const off_t begin = taken_; taken_ < stored_ && taken_ - begin < kTakenBytesMax;) {
    etcdserverpb::WatchResponse response;
    RAFTKV_RETURN_IF_ERROR(Load(&response));
    std::ranges::move(*response.mutable_events(), std::back_inserter(loaded_));
  }
  if (taken_ == stored_ && stored_ > kTakenBytesMax && ftruncate(file_->fd(), 0) == 0) {
    taken_ = stored_ = 0;
  }
  return Status::Ok();
}

StatusOr<std::vector<mvccpb::Event>> ChangeFeed::Take(std::chrono::milliseconds patience,
                                                      size_t revisions_max) {
  std::unique_lock lock(mutex_);
  if (loaded_.empty()) {
    changed_.wait_for(lock, patience, [this] { return taken_ < stored_ || !status_.ok(); });
    RAFTKV_RETURN_IF_ERROR(taken_ == stored_ ? status_ : LoadSome());
  }
  std::vector<mvccpb::Event> events;
  for (size_t revisions = 0; revisions < revisions_max && !loaded_.empty(); ++revisions) {
    const int64_t revision = loaded_.front().kv().mod_revision();
    while (!loaded_.empty() && loaded_.front().kv().mod_revision() == revision) {
      events.push_back(std::move(loaded_.front()));
      loaded_.pop_front();
    }
  }
  return events;
}

}  // namespace raftkv::tools::ctl
