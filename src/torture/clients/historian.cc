#include "torture/clients/historian.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <thread>
#include <utility>

#include "common/errors/wire_texts.h"
#include "common/formats/message_text.h"
#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/ctl/requests.h"
#include "torture/clients/observer.h"
#include "torture/clients/recorder.h"
#include "torture/clients/watch_call.h"
#include "torture/security.h"

namespace raftkv::torture {
namespace {

using etcdserverpb::KV;
using std::chrono::milliseconds;
using std::chrono::steady_clock;
using tools::ctl::Bind;
using tools::ctl::CallRead;
using tools::ctl::CallResult;
using tools::ctl::PrefixEnd;

constexpr uint64_t kFollowMsMin = 1000;
constexpr uint64_t kFollowMsMax = 5000;
constexpr double kFollowSeconds = 5;

// Reads the events of the keys with `prefix` from revision `first` to `last`, which must have
// an event.
StatusOr<StoreHistory> ReadHistory(tools::ctl::Client* client, const std::string& endpoint,
                                   const std::string& prefix, int64_t first, int64_t last,
                                   VersionPool* pool, double seconds) {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& watch = *request.mutable_create_request();
  watch.set_key(prefix);
  watch.set_range_end(PrefixEnd(prefix));
  watch.set_start_revision(first);
  watch.set_prev_kv(true);
  StoreHistory history{.first = first, .last = last, .events = {}};
  const auto deadline = steady_clock::now() + std::chrono::duration<double>(seconds);
  std::atomic<bool> is_complete = false;
  std::string refusal;
  const auto on_response = [&](const etcdserverpb::WatchResponse& response) {
    if (response.canceled()) refusal = MessageText(response);
    for (const Event& event : EventsOf(response, pool, NowNs())) {
      if (event.now->mod_revision <= last) history.events.push_back(event);
      if (event.now->mod_revision >= last) is_complete = true;
    }
  };
  const CallResult result = client->Stream(endpoint, [&](const auto& channel, auto* context) {
    return Watch(channel, context, {request}, on_response,
                 [&] { return is_complete || steady_clock::now() > deadline; });
  });
  if (is_complete && refusal.empty()) return history;
  return Status(Code::kDeadlineExceeded, "the history did not come from " + endpoint + ": " +
                                             (refusal.empty() ? result.error : refusal));
}

}  // namespace

Historian::Historian(const Options& options, std::vector<std::string> endpoints, std::string prefix,
                     int64_t first, VersionPool* pool)
    : compacts_(options.endpoints.empty()),
      compacts_at_random_(compacts_ && options.command.empty()),
      endpoints_(std::move(endpoints)),
      prefix_(std::move(prefix)),
      pool_(pool),
      rng_(options.seed + 7),
      client_(MakeClient(As::kRoot, endpoints_)),
      history_{.first = first, .last = first - 1, .events = {}} {}

void Historian::Start() {
  crew_.Start(1, [this](int) { Run(); });
}

void Historian::Run() {
  while (!crew_.is_stopping() && wrong_.empty()) {
    const auto next = steady_clock::now() + milliseconds(rng_.Between(kFollowMsMin, kFollowMsMax));
    while (!crew_.is_stopping() && steady_clock::now() < next) {
      std::this_thread::sleep_for(milliseconds(50));
      if (preparations_asked_ > preparations_done_) break;
    }
    if (crew_.is_stopping()) return;
    const uint64_t asked = preparations_asked_;
    const StatusOr<int64_t> last = PutMark();
    if (!last.ok()) continue;
    const std::string& endpoint = endpoints_[rng_.Below(endpoints_.size())];
    const Status followed = Follow(endpoint, *last, kFollowSeconds);
    if (followed.code() == Code::kCorruption) wrong_ = followed.message();
    if (followed.ok() && asked > preparations_done_) {
      compacted_ = history_.last;
      preparations_done_ = asked;
    }
    if (followed.ok() && compacts_at_random_ && history_.last > compacted_ && rng_.Percent(50)) {
      (void)Compact(ChooseCompaction());
    }
  }
  preparations_done_ = UINT64_MAX;  // no more will be read, so nobody needs to wait
}

std::function<bool()> Historian::PrepareForCompaction() {
  return [this, asked = ++preparations_asked_] { return preparations_done_ >= asked; };
}

StatusOr<int64_t> Historian::PutMark() {
  etcdserverpb::PutRequest request;
  request.set_key(prefix_ + "mark");
  etcdserverpb::PutResponse response;
  const CallResult result = client_.Once(endpoints_[rng_.Below(endpoints_.size())],
                                         Bind<KV>(&KV::Stub::Put, request, &response));
  if (result.verdict == tools::ctl::Verdict::kDone) return response.header().revision();
  return Status(Code::kUnavailable, "a put failed: " + result.error);
}

Status Historian::Follow(const std::string& endpoint, int64_t last, double seconds) {
  if (last <= history_.last) {
    return {Code::kCorruption, "the history went back: a put got revision " + std::to_string(last) +
                                   " after revision " + std::to_string(history_.last) +
                                   " was read"};
  }
  RAFTKV_ASSIGN_OR_RETURN(StoreHistory more, ReadHistory(&client_, endpoint, prefix_,
                                                         history_.last + 1, last, pool_, seconds));
  for (const Event& event : more.events) Apply(event, &state_);
  std::move(more.events.begin(), more.events.end(), std::back_inserter(history_.events));
  history_.last = last;
  etcdserverpb::RangeRequest request;
  request.set_key(prefix_);
  request.set_range_end(PrefixEnd(prefix_));
  request.set_revision(last);
  const auto response = CallRead<KV>(&client_, &KV::Stub::Range, request);
  if (!response.ok()) return Status::Ok();  // the next read will do
  const std::string difference = DifferenceOf(state_, *response);
  if (difference.empty()) return Status::Ok();
  return {Code::kCorruption, "the events that " + endpoint + " sent up to revision " +
                                 std::to_string(last) +
                                 " don't add up to what a read finds there: " + difference};
}

int64_t Historian::ChooseCompaction() {
  const auto any = static_cast<int64_t>(
      rng_.Between(static_cast<uint64_t>(compacted_ + 1), static_cast<uint64_t>(history_.last)));
  if (rng_.Percent(50)) return any;
  // A deletion at the very revision of a compaction is easily lost (etcd issue 18089).
  const auto deletion = std::ranges::find_if(history_.events, [any](const Event& event) {
    return event.now->mod_revision >= any && event.now->is_delete;
  });
  return deletion == history_.events.end() ? any : deletion->now->mod_revision;
}

Status Historian::Compact(int64_t revision) {
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  compacted_ = revision;
  etcdserverpb::CompactionResponse response;
  const CallResult result = client_.Change(Bind<KV>(&KV::Stub::Compact, request, &response));
  if (ReasonOfText(result.error) == Reason::kCompacted) return Status::Ok();
  return FromResult(result, "no compaction");
}

Status Historian::Finish(double seconds) {
  int64_t last = 0;
  RAFTKV_RETURN_IF_ERROR(Until(seconds, [&]() -> Status {
    RAFTKV_ASSIGN_OR_RETURN(last, PutMark());
    return Status::Ok();
  }));
  RAFTKV_RETURN_IF_ERROR(Follow(endpoints_[0], last, seconds));
  // One that got no answer may still come, and does nothing after a newer one.
  if (compacts_ && compacted_ > 0 && compacted_ + 1 < last) {
    const int64_t newer = compacted_ + 1;
    RAFTKV_RETURN_IF_ERROR(Until(seconds, [&] { return Compact(newer); }));
  }
  const int64_t first = std::max(history_.first, compacted_ + 1);
  StoreHistory known{.first = first, .last = last, .events = {}};
  std::copy_if(history_.events.begin(), history_.events.end(), std::back_inserter(known.events),
               [&](const Event& event) { return event.now->mod_revision >= first; });
  for (const std::string& endpoint : endpoints_) {
    RAFTKV_ASSIGN_OR_RETURN(const StoreHistory here,
                            ReadHistory(&client_, endpoint, prefix_, first, last, pool_, seconds));
    if (const std::string difference = DifferenceOf(known, here); !difference.empty()) {
      return {Code::kCorruption,
              "the history at " + endpoint + " differs from what was read before: " + difference};
    }
  }
  return Status::Ok();
}

StatusOr<int64_t> NewestRevision(const std::vector<std::string>& endpoints) {
  tools::ctl::Client client = MakeClient(As::kRoot, endpoints);
  etcdserverpb::RangeRequest request;
  request.set_key("torture");
  const auto response = CallRead<KV>(&client, &KV::Stub::Range, request);
  if (response.ok()) return response->header().revision();
  return Status(Code::kDeadlineExceeded, "a read got no answer: " + response.status().message());
}

}  // namespace raftkv::torture
