#include "start/desk.h"

#include <algorithm>
#include <utility>

#include "common/log.h"
#include "common/utf8.h"
#include "datadir/file_names.h"
#include "datadir/request_files.h"

namespace raftkv::start {
namespace {

// The other node may have to start again, and to read the backup.
constexpr int64_t kPassOnPatienceMs = 50'000;

}  // namespace

RecoverResponse ResponseOf(const StatusOr<std::string>& result) {
  RecoverResponse response;
  response.set_code(static_cast<uint32_t>(result.status().code()));
  response.set_text(AsProtoText(result.ok() ? *result : result.status().message()));
  return response;
}

Status StatusOf(const RecoverResponse& response) {
  if (response.code() == 0) return Status::Ok();
  const uint32_t last = static_cast<uint32_t>(Code::kOutcomeUnknown);
  return {response.code() <= last ? static_cast<Code>(response.code()) : Code::kUnknown,
          response.text()};
}

Status ErrOutdated(const std::string& what) {
  return {Code::kUnavailable, what + " since the choice was shown, so nothing was changed"};
}

void Desk::SetNode(const Flags& flags) {
  name_ = AsProtoText(flags.name);
  own_url_ = flags.peer_urls.front();
  data_dir_ = flags.data_dir;
}

bool Desk::is_due() const {
  if (passed_on_ || datadir::PathExists(data_dir_ + "/" + datadir::kRequestFile, env_)) return true;
  const std::lock_guard lock(mutex_);
  return !request_at_.empty();
}

void Desk::Serve(Surroundings* world, const Urls& known, const Handler& handle) {
  if (!is_due()) return;
  Fetch(world, known, handle);
  const std::vector<RecoverRequest> requests = datadir::ReadRequests(data_dir_, env_);
  if (requests.empty()) (void)datadir::RemoveSmallFile(data_dir_, datadir::kRequestFile, env_);
  std::optional<RecoverRequest> for_other;
  for (RecoverRequest request : requests) {
    const bool has_expired = request.expires_ms() != 0 && world->WallMs() > request.expires_ms();
    if (!has_expired && !request.node().empty() && request.node() != name_) {
      for_other = request;
      continue;
    }
    request.clear_node();
    std::optional<RecoverResponse> response = has_expired ? std::nullopt : handle(request);
    if (response) Respond(request, *std::move(response));
    Remove(request);
  }
  if (for_other && (!passed_on_ || passed_on_->id() != for_other->id()))
    passed_on_ms_ = world->SteadyMs();
  PassOn(for_other);
  if (for_other) AwaitResponse(world, *for_other);
}

// A request is removed only when it is dealt with, so that a restart does not lose it.
void Desk::Remove(const RecoverRequest& request) {
  const Status removed = datadir::RemoveRequest(data_dir_, request.id(), env_).status();
  if (!removed.ok()) LogError("{}", removed.message());
}

void Desk::Fetch(Surroundings* world, const Urls& known, const Handler& handle) {
  std::unique_lock lock(mutex_);
  const std::string url = std::exchange(request_at_, "");
  lock.unlock();
  if (url.empty()) return;
  // This node may know the caller by another address.
  const auto peers = world->Ask(
      {.urls = std::ranges::contains(known, url) ? Urls{url} : known, .is_urgent = true});
  if (!peers.ok()) return;
  for (const Peer& peer : *peers) {
    if (!peer.request || peer.request->node() != name_) continue;
    if (std::exchange(fetched_id_, peer.request->id()) == peer.request->id()) continue;
    if (std::optional<RecoverResponse> response = handle(*peer.request))
      Respond(*peer.request, *std::move(response));
  }
}

void Desk::AwaitResponse(Surroundings* world, const RecoverRequest& request) {
  const auto peers =
      world->Ask({.urls = {request.node_url()}, .is_urgent = true, .request_at = own_url_});
  if (!peers.ok()) return;
  std::optional<RecoverResponse> response = peers->front().response;
  if (!response || response->id() != request.id()) {
    if (world->SteadyMs() - passed_on_ms_ < kPassOnPatienceMs) return;
    response = ResponseOf(Status(
        Code::kOutcomeUnknown,
        request.node() + " has not responded. See its log, or run the command on its machine"));
  }
  PassOn(std::nullopt);
  RecoverRequest own = request;
  own.clear_node();
  Respond(own, *std::move(response));
  Remove(own);
}

void Desk::PassOn(std::optional<RecoverRequest> request) {
  const std::lock_guard lock(mutex_);
  passed_on_ = std::move(request);
}

void Desk::Respond(const RecoverRequest& request, RecoverResponse response) {
  response.set_id(request.id());
  if (!request.node().empty()) {
    const std::lock_guard lock(mutex_);
    last_response_ = std::move(response);
  } else if (const Status written = datadir::WriteResponse(data_dir_, response, env_);
             !written.ok()) {
    LogError("{}", written.message());
  }
}

void Desk::ShowProgress(const std::string& text) {
  RecoverResponse response = ResponseOf(text);
  response.set_is_progress(true);
  (void)datadir::WriteResponse(data_dir_, response, env_);
}

void Desk::Share(const std::optional<RecoverRequest>& choice) {
  const std::lock_guard lock(mutex_);
  shared_ = choice;
}

void Desk::SetWaiting(std::optional<Waiting> waiting, Rollback state) {
  const std::lock_guard lock(mutex_);
  waiting_ = std::move(waiting);
  state_ = state;
}

void Desk::Tell(const std::string& request_at, Peer* answer) {
  const std::lock_guard lock(mutex_);
  if (!request_at.empty()) request_at_ = request_at;
  answer->waiting = waiting_;
  answer->without_data = state_;
  answer->request = passed_on_ ? passed_on_ : shared_;
  answer->response = last_response_;
}

}  // namespace raftkv::start
