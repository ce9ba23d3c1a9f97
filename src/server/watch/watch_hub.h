// Keeps all watches of a node, and decides which watch gets which events, and when.
//
// It has no threads, network or clock. The caller hands in what happens and the time; the hub acts
// through WatchIo and WatchClient. raftkvd runs it on a thread of its own (loop/watch_loop.h), and
// the simulator runs the same code. The hub's behaviour depends on nothing else, not even on memory
// addresses, so that a run can be repeated.
//
// The store reports its changes in order. The hub gives each to the live watches that want it. A
// watch that starts in the past, or whose client reads too slowly, stops being live and only
// remembers the first revision that it has not been served. Once its stream has room, it joins a
// pass over the past changes (history_pass.h), which come from memory or from the store. The watch
// is live again when nothing is missing. So memory does not grow with the number of slow clients.
//
// watch_hub.cc handles streams, requests and progress; watch_hub_events.cc hands out changes; and
// watch_hub_catch_up.cc serves the watches that are behind, and revisions too large for memory.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <span>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/machine/thresholds.h"
#include "common/rng.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/admission/rooms/watch_room.h"
#include "server/watch/event_encoder.h"
#include "server/watch/event_memory.h"
#include "server/watch/history_pass.h"
#include "server/watch/shared_pieces.h"
#include "server/watch/watch_index.h"
#include "server/watch/watch_stream.h"
#include "store/kv_store.h"
#include "store/mvcc/changes.h"

namespace raftkv::server {

// Gives the hub access to the node. Calls must not block.
class WatchIo {
 public:
  virtual ~WatchIo() = default;
  // Says whether the store should report keys and values with new revisions.
  virtual void WantChanges(bool want) = 0;
  // Sets all of the header but the revision.
  virtual void FillHeader(etcdserverpb::ResponseHeader* header) = 0;
  // Calls `use` with one version of `key`, or returns false if that would need the disk (see
  // store::KvStore::UseVersionInMemory).
  virtual bool UseVersionInMemory(std::string_view key, store::Revision revision,
                                  const std::function<void(const store::KeyVersion*)>& use) = 0;
  // Reads past changes (store::KvStore::ReadHistory). WatchHub::OnHistory follows, and the hub
  // begins no other read until then.
  virtual void ReadHistory(uint64_t read, store::HistoryRequest request) = 0;
};

struct WatchHubOptions {
  WatchLimits limits;
  // More are refused, except to clients that have few. One with long keys counts as several.
  size_t watches_max = SIZE_MAX;
  // Lowers the limits on bytes. Watches and streams beyond their share are refused.
  const MemoryBudget* memory = StandaloneBudget();
  // A revision whose wanted changes take more memory than this is streamed (large_revision.h).
  size_t revision_bytes_max = Threshold(64 << 20, 256);
  // How often a watch that wants progress reports is told that it has missed nothing. Up to a tenth
  // is added, so that not all streams are due together.
  std::chrono::milliseconds progress_interval{600'000};
  // How much of the newest changes is kept for watches that fall a little behind.
  size_t recent_bytes_max = Threshold(16 << 20, 1024);
  // While more changes than this wait for the watch thread, it gets only their revisions, and reads
  // the rest from the store.
  size_t waiting_bytes_max = 64 << 20;
  // The limits of one step through past changes. They keep it short, because a read of the store
  // takes a thread from small requests, and a step through memory delays live events.
  size_t step_changes_max = Threshold(1024, 3);
  size_t step_bytes_max = 256 << 10;
  // Watches that miss more revisions than this are kept apart from those that miss few.
  int64_t near_revisions_max = 1000;
  // Watches that start far in the past come in crowds, as when their member has stopped. So their
  // pass begins only when none has come for `gather_pause`, or after `gather_max`.
  std::chrono::milliseconds gather_pause{20};
  std::chrono::milliseconds gather_max{250};
};

struct WatchStats {
  size_t streams = 0;
  size_t watches = 0;
  size_t behind = 0;  // watches that wait for past events, or for room on their stream
  uint64_t events = 0;
  uint64_t refused = 0;           // watches and streams, at a limit
  size_t event_bytes = 0;         // the memory for events that wait to be sent
  uint64_t changes_replayed = 0;  // recent changes that passes have gone through
};

class WatchHub {
 public:
  using Clock = std::chrono::steady_clock;

  // Creates a hub, before `store` reports any change. The hub asks `store` only for its
  // revisions, and reads through `io`. Both must outlive the hub.
  WatchHub(const WatchHubOptions& options, const store::KvStore* store, WatchIo* io, Rng rng);
  ~WatchHub();

  // --- Streams. `client` is used until WatchClient::Finish was called. ---
  void Open(WatchClient* client, bool requires_leader);
  // Handles a client's request. `refused` says why the client may not create the watch that it asks
  // for, or is OK.
  void OnRequest(WatchClient* client, const etcdserverpb::WatchRequest& request,
                 const Status& refused = Status::Ok());
  void OnWritten(WatchClient* client);
  // Cancels the client's watches of keys that `may_watch` does not allow; `refusal` says why.
  void CancelForbidden(WatchClient* client,
                       const std::function<bool(const WatchedKeys&)>& may_watch,
                       const Status& refusal);
  // Ends one stream. The next two functions end all streams, or those that require a leader.
  void Close(WatchClient* client, const Status& status);
  void CloseAll(const Status& status);
  void CloseThoseThatRequireLeader(const Status& status);

  // --- The store. --- Takes new changes, in order. If some are missing, the affected watches read
  // them from the store.
  void OnChanges(std::shared_ptr<const store::Changes> changes);
  void OnHistory(uint64_t read, StatusOr<store::KvStore::History> history);

  // --- Time. ---
  // Sets the time for the inputs that follow.
  void SetTime(Clock::time_point now) { now_ = now; }
  // Carries out what follows from the inputs since the last call.
  void Work();
  // Returns when Work must be called at the latest.
  Clock::time_point NextDeadline() const;

  WatchStats stats() const;
  // Returns the clients of all open streams, the oldest first.
  std::vector<WatchClient*> Clients() const;

 private:
  using Progress = std::set<std::pair<Clock::time_point, WatchStream*>, ByKeyAndNumber>;
  // A watch that could not take the events of `revision`.
  struct Held {
    enum class Needs : uint8_t { kRoom, kMemory, kDisk, kStreaming };
    Watch* watch;
    int64_t revision;
    Needs needs;
    size_t bytes = 0;  // of memory
  };
  // Each lane has a pass of its own, so that a short way does not wait behind a long one.
  enum Lane : uint8_t {
    kReplacedLane,  // near the newest revision, but the replaced versions are on disk
    kNearLane,      // near the newest revision
    kLaggingLane,   // has fallen far behind
    kResumingLane,  // was created far behind
    kLargeLane,     // needs a revision that is too large for memory
    kLanes,
  };
  // Says why a watch is not live.
  enum class Cause : uint8_t { kCreated, kFellBehind, kNeedsDisk, kNeedsStreaming };

  WatchStream* Find(WatchClient* client);
  std::vector<WatchStream*> Streams() const;
  void Touch(WatchStream* stream);
  void Finish(WatchStream* stream, const Status& status);
  void SendAndRead(WatchStream* stream);

  // Requests.
  void Create(WatchStream* stream, const etcdserverpb::WatchCreateRequest& request,
              const Status& refused);
  // Cancels a watch and tells the client `reason`, which is empty if the client asked for this.
  void Cancel(WatchStream* stream, int64_t id, const std::string& reason = {});
  void AnswerProgress(WatchStream* stream);
  void ReportProgress(WatchStream* stream);
  bool IsServed(const Watch& watch) const;
  // Removes a watch from the container that holds it, and forgets it.
  void Remove(Watch* watch);
  void Forget(Watch* watch);

  // Events.
  // Gives changes to the watches in `index`. A revision may go on in the next run. `has_replaced`
  // is as in store::Changes. Call PlaceHeld afterwards.
  void Distribute(std::span<const ChangeRun> runs, bool has_replaced, const WatchIndex& index);
  void DeliverWatched(const EventEncoder::Parts& encoding);
  void Deliver(const Watchers& watchers, std::span<const store::Change* const> changes,
               const EventEncoder::Parts& encoding);
  // Queues the events for one watch, or holds the watch.
  void Offer(Watch* watch, int64_t revision, size_t changes, EventEncoder* encoder);
  void Hold(const Held& held);
  void PlaceHeld();
  void KeepRecent(std::shared_ptr<const store::Changes> changes);
  void OnUnknownChanges(int64_t last, const store::KeyBounds* bounds = nullptr);

  // These functions handle watches that are behind. Such a watch must be in no index.
  void Resume(Watch* watch, Cause cause);
  void CancelCompacted(Watch* watch, int64_t compact_revision);
  void ResumeStarved();
  void HoldHistory();
  void ReviewHeldHistory();
  void StepPasses();
  bool IsInMemory(const HistoryPass& pass) const;
  void Replay(HistoryPass* pass);
  void BeginRead();
  void TakeRead(HistoryPass* pass, const std::shared_ptr<const store::Changes>& changes);
  void MoveToLargeLane(HistoryPass* pass);
  void DeliverMeasured(HistoryPass* pass);
  void EndPass(HistoryPass* pass);
  Clock::time_point NextStep() const;

  const WatchHubOptions options_;
  const store::KvStore* const store_;
  WatchIo* const io_;
  Rng rng_;
  Clock::time_point now_;
  EventMemory memory_;
  SharedPieces shared_pieces_;
  const std::shared_ptr<EventRereader> rereader_;
  store::HeldHistory* const held_history_;
  bool is_holding_ = false;      // watches fell behind because of a revision, not of their clients
  Clock::time_point hold_used_;  // when history was last read, or the hold began
  uint64_t rereads_seen_ = 0;
  std::unordered_map<WatchClient*, std::unique_ptr<WatchStream>> streams_;
  uint64_t last_stream_ = 0;
  std::vector<std::unique_ptr<WatchStream>> closed_;  // until the end of the turn
  std::vector<WatchStream*> touched_;
  std::deque<WatchStream*> awaiting_chunk_memory_;
  Progress progress_;  // streams by when they are due
  size_t watches_ = 0;
  WatchRoom room_{options_.memory, options_.watches_max};
  size_t blocked_ = 0;
  uint64_t events_ = 0;

  WatchIndex live_;
  int64_t head_;                                              // live watches are served up to here
  std::deque<std::shared_ptr<const store::Changes>> recent_;  // up to head_
  int64_t recent_first_;                                      // the first revision in it
  size_t recent_bytes_ = 0;

  std::vector<Held> held_;  // found by Distribute, to be placed elsewhere
  std::array<std::unique_ptr<HistoryPass>, kLanes> passes_;
  size_t read_lane_ = 0;  // the lane that reads the store, or did so last
  // All are null while no watch is behind.
  std::array<std::shared_ptr<store::VersionsAhead>, kLanes> ahead_;
  size_t reads_since_large_ = 0;
  size_t live_work_ = 0;  // changes taken and events sent live since the passes' last step
  uint64_t changes_replayed_ = 0;
  std::set<std::pair<size_t, Watch*>, ByKeyAndNumber> starved_;  // by the memory that they need
  const Watch* retrying_ =
      nullptr;  // was starved of a large amount, and is on its way to try again

  // These two are about the revision that is being distributed.
  std::vector<const store::Change*> watched_;
  std::vector<const Watchers*> matched_;
  uint64_t deliveries_ = 1;
  std::vector<const store::Change*> changes_;  // scratch
};

}  // namespace raftkv::server
