#include "torture/clients/watchers.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <thread>
#include <utility>

#include "common/errors/wire_texts.h"
#include "common/formats/message_text.h"
#include "common/rng.h"
#include "tools/client/client.h"
#include "tools/ctl/requests.h"
#include "torture/clients/observer.h"
#include "torture/clients/watch_call.h"
#include "torture/security.h"

namespace raftkv::torture {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;
using std::chrono::milliseconds;
using std::chrono::steady_clock;
using tools::ctl::CallResult;
using tools::ctl::PrefixEnd;

constexpr uint64_t kStreamMsMin = 300;
constexpr uint64_t kStreamMsMax = 10'000;
// The watch that is sometimes cancelled at once, and created again with the same id.
constexpr size_t kCreatedTwice = 2;

WatchRequest RequestOf(const WatchedKeys& keys, int64_t from) {
  WatchRequest create;
  WatchCreateRequest& request = *create.mutable_create_request();
  request.set_key(keys.key);
  request.set_range_end(keys.range_end);
  request.set_start_revision(from);
  request.set_prev_kv(keys.prev_kv);
  request.set_progress_notify(keys.prev_kv);
  if (!keys.puts) request.add_filters(WatchCreateRequest::NOPUT);
  if (!keys.deletes) request.add_filters(WatchCreateRequest::NODELETE);
  return create;
}

// Returns the revision of the last event that a watch of these keys must get, or 0.
int64_t LastRevisionFor(const WatchedKeys& keys, const StoreHistory& history) {
  for (auto it = history.events.rbegin(); it != history.events.rend(); ++it) {
    if (keys.Wants(*it->now)) return it->now->mod_revision;
  }
  return 0;
}

// Whether etcd's clients open a watch again after this end of its stream.
bool IsResumable(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAVAILABLE ||
         status.error_code() == grpc::StatusCode::INTERNAL ||
         // A node that has just been added.
         ReasonOfText(status.error_message()) == Reason::kLearnerUnsupported;
}

}  // namespace

// One client.
class Watchers::Watcher {
 public:
  Watcher(Watchers* all, int number)
      : all_(all),
        name_("w" + std::to_string(number)),
        rng_(all->options_.seed * 1000033 + static_cast<uint64_t>(number)),
        client_(MakeClient(As::kUser, all->endpoints_, kDialTimeout)),
        resumes_after_header_(number % 2 == 1) {
    const std::string& prefix = all->prefix_;
    const std::string groups = prefix + "g";
    const std::string leased = prefix + "leases/";
    watches_[0].keys = {.key = prefix, .range_end = PrefixEnd(prefix), .prev_kv = true};
    if (number % 2 == 0) {
      watches_[1].keys = {.key = groups + "0/", .range_end = PrefixEnd(groups + "0/")};
      watches_[2].keys = {.key = leased, .range_end = PrefixEnd(leased), .puts = false};
    } else {
      watches_[1].keys = {.key = leased + "h0/last", .range_end = "", .prev_kv = true};
      watches_[2].keys = {.key = leased, .range_end = std::string(1, '\0'), .deletes = false};
    }
  }

  // Opens a stream at some node and stays on it for some time.
  void Watch() {
    node_ = rng_.Below(all_->endpoints_.size());
    records_.clear();
    watch_of_.clear();
    created_ = 0;
    is_compacted_ = false;
    std::vector<WatchRequest> requests;
    for (size_t i = 0; i < watches_.size(); ++i) {
      const One& watch = watches_[i];
      int64_t from = watch.next;
      // Some want to hear old news again, which may be compacted.
      const int64_t oldest =
          rng_.Percent(20) ? all_->first_ : std::max(all_->first_, all_->historian_->compacted());
      if (from > oldest && rng_.Percent(15)) {
        from = rng_.Percent(30) ? oldest
                                : static_cast<int64_t>(rng_.Between(static_cast<uint64_t>(oldest),
                                                                    static_cast<uint64_t>(from)));
      }
      requests.push_back(RequestOf(watch.keys, from));
      records_.push_back({.name = "", .keys = watch.keys, .from = from, .answers = {}});
      watch_of_.push_back(i);
    }
    // etcd does not promise that an id can be used again at once.
    if (rng_.Percent(30) && all_->options_.is_raftkv()) {
      WatchRequest again = requests[kCreatedTwice];
      again.mutable_create_request()->set_watch_id(kCreatedTwice);
      requests.emplace_back().mutable_cancel_request()->set_watch_id(kCreatedTwice);
      requests.push_back(again);
      records_.push_back(records_[kCreatedTwice]);
      watch_of_.push_back(kCreatedTwice);
    }
    leave_at_ = steady_clock::now() + milliseconds(rng_.Between(kStreamMsMin, kStreamMsMax));
    const bool requires_leader = rng_.Percent(50);
    const CallResult dialed = client_.Stream(endpoint(), [&](const auto& channel, auto* context) {
      if (requires_leader) context->AddMetadata("hasleader", "true");
      bool has_left = false;
      const grpc::Status status = torture::Watch(
          channel, context, requests, [&](const WatchResponse& response) { OnResponse(response); },
          [&] { return has_left = WantsToLeave(); });
      if (!has_left && !IsResumable(status)) {
        all_->recorder_->AddMalformed(name_ + "'s watches at " + endpoint() + " ended with code " +
                                      std::to_string(status.error_code()) + ", '" +
                                      status.error_message() +
                                      "', after which clients don't watch on");
      }
      return status;
    });
    if (created_ == 0) std::this_thread::sleep_for(milliseconds(rng_.Between(5, 100)));
    records_.resize(created_);
    all_->AddRecords(std::move(records_));
  }

  // Returns which watch has not been served to the end of `history`; empty: all have.
  std::string Behind(const StoreHistory& history) const {
    for (const One& watch : watches_) {
      const int64_t revision =
          trusts_progress() ? history.last : LastRevisionFor(watch.keys, history);
      const int64_t next = watch.next;
      if (next <= revision) {
        return name_ + " at " + endpoint() + " was served " + check::Quote(watch.keys.key) +
               " up to revision " + std::to_string(next - 1) + " of " + std::to_string(revision);
      }
    }
    return "";
  }

 private:
  struct One {
    WatchedKeys keys;
    std::atomic<int64_t> next{0};  // the first revision that it has not heard of; 0: any
  };

  const std::string& endpoint() const { return all_->endpoints_[node_]; }

  // Returns whether the revisions in headers decide where a watch resumes.
  bool trusts_progress() const {
    return all_->options_.is_raftkv() && !all_->options_.ignore_progress;
  }

  bool WantsToLeave() const {
    return all_->crew_.is_stopping() || is_compacted_ ||
           (!all_->stays_ && steady_clock::now() > leave_at_);
  }

  void Problem(const std::string& what, const WatchResponse& response) {
    all_->recorder_->AddMalformed(name_ + " at " + endpoint() + ": " + what + ": " +
                                  MessageText(response));
  }

  void OnResponse(const WatchResponse& response) {
    const int64_t now = NowNs();
    const int64_t revision = response.header().revision();
    if (response.created()) {
      if (response.canceled() || created_ == records_.size() ||
          response.watch_id() != static_cast<int64_t>(watch_of_[created_])) {
        return Problem("a watch was not created as asked", response);
      }
      const size_t watch = watch_of_[created_];
      WatchRecord& record = records_[created_];
      if (record.from == 0) record.from = revision + 1;
      record.name = name_ + "." + std::to_string(watch) + " at " + endpoint() + ", " +
                    check::Quote(record.keys.key) + " from " + std::to_string(record.from);
      watches_[watch].next = record.from;
      record_of_[watch] = created_++;
      return;
    }
    if (response.canceled()) return OnCancelled(response);
    if (response.fragment()) return Problem("a response was cut, which nobody asked for", response);
    WatchAnswer answer{revision, EventsOf(response, all_->pool_, now),
                       all_->historian_->compacted()};
    if (answer.events.empty() && all_->options_.ignore_progress) return;
    // In etcd, the header of a response with events may be ahead of what the watch has got.
    if (!answer.events.empty() && !trusts_progress())
      answer.revision = answer.events.back().now->mod_revision;
    if (response.watch_id() == -1 && answer.events.empty()) {
      for (size_t i = 0; i < watches_.size() && i < created_; ++i) Add(i, answer);
    } else if (IsCreated(response.watch_id())) {
      Add(static_cast<size_t>(response.watch_id()), answer);
    } else {
      Problem("an answer is for no watch", response);
    }
  }

  bool IsCreated(int64_t id) const {
    return id >= 0 && id < static_cast<int64_t>(std::min(created_, watches_.size()));
  }

  // Right for one that is created twice, and for one that asks for what is compacted. That one starts
  // again from there.
  void OnCancelled(const WatchResponse& response) {
    const int64_t compacted = response.compact_revision();
    if (!IsCreated(response.watch_id())) return Problem("no such watch was cancelled", response);
    const auto watch = static_cast<size_t>(response.watch_id());
    WatchRecord& record = records_[record_of_[watch]];
    if (watch == kCreatedTwice && created_ < records_.size() && compacted == 0) {
      record.is_cancelled = true;
      return;
    }
    if (record.is_cancelled || compacted <= watches_[watch].next ||
        compacted > all_->historian_->compacted()) {
      return Problem("a watch was cancelled without a reason", response);
    }
    record.is_cancelled = true;
    watches_[watch].next = compacted;
    is_compacted_ = true;
  }

  void Add(size_t watch, const WatchAnswer& answer) {
    WatchRecord& record = records_[record_of_[watch]];
    if (record.is_cancelled) {
      if (!answer.events.empty()) {
        all_->recorder_->AddMalformed(name_ + " at " + endpoint() +
                                      ": after a watch was cancelled came " +
                                      Describe(*answer.events[0].now));
      }
      return;
    }
    // A notification that comes late is still true. Only raftkv promises that none does.
    if (answer.events.empty() && !trusts_progress()) {
      const int64_t served =
          record.answers.empty() ? record.from - 1 : record.answers.back().revision;
      if (answer.revision < served) return;
    }
    const bool by_events = !answer.events.empty() && !resumes_after_header_;
    if (!answer.events.empty() || trusts_progress()) {
      watches_[watch].next =
          1 + (by_events ? answer.events.back().now->mod_revision : answer.revision);
    }
    // Of several reports of progress in a row the last says it all.
    std::vector<WatchAnswer>& answers = record.answers;
    if (answer.events.empty() && !answers.empty() && answers.back().events.empty() &&
        answers.back().revision <= answer.revision) {
      answers.back().revision = answer.revision;
    } else {
      answers.push_back(answer);
    }
  }

  Watchers* const all_;
  const std::string name_;
  Rng rng_;
  tools::ctl::Client client_;
  const bool resumes_after_header_;  // as npm's client; the others after the last event
  std::array<One, 3> watches_;
  // Of the present stream.
  std::atomic<size_t> node_{0};  // of the endpoints
  steady_clock::time_point leave_at_;
  std::vector<WatchRecord> records_;       // in the order in which they are created
  std::vector<size_t> watch_of_;           // of each record: its watch, and the id of it
  std::array<size_t, 3> record_of_ = {};   // of each watch: the last record that was created
  size_t created_ = 0;                     // records
  std::atomic<bool> is_compacted_{false};  // one of the watches asked for what is gone
};

Watchers::Watchers(const Options& options, std::vector<std::string> endpoints, std::string prefix,
                   int64_t first, VersionPool* pool, const Historian* historian, Recorder* recorder)
    : options_(options),
      endpoints_(std::move(endpoints)),
      prefix_(std::move(prefix)),
      first_(first),
      pool_(pool),
      historian_(historian),
      recorder_(recorder) {
  for (int i = 0; i < options.watchers; ++i) {
    watchers_.push_back(std::make_unique<Watcher>(this, i));
  }
}

Watchers::~Watchers() = default;

void Watchers::Start() {
  crew_.Start(options_.watchers, [this](int i) {
    while (!crew_.is_stopping()) watchers_[static_cast<size_t>(i)]->Watch();
  });
}

Status Watchers::WaitUntilServed(const StoreHistory& history, double seconds) const {
  return Until(seconds, [&]() -> Status {
    for (const auto& watcher : watchers_) {
      const std::string behind = watcher->Behind(history);
      if (!behind.empty()) return {Code::kUnavailable, "a watch is behind: " + behind};
    }
    return Status::Ok();
  });
}

void Watchers::AddRecords(std::vector<WatchRecord> records) {
  std::lock_guard lock(mutex_);
  std::move(records.begin(), records.end(), std::back_inserter(records_));
}

}  // namespace raftkv::torture
