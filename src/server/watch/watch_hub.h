// Keeps all watches of a node, and decides which watch gets which events, and when.
//
// It has no threads, network or clock. The caller hands in what happens and the time; the hub acts
// through WatchIo and WatchClient. raftkvd runs it on a thread of its own (loop/watch_loop.h), and
// the simulator runs the same code. The hub's behaviour depends on nothing else, not even on memory
// addresses, so that a run can be repeated.
//
// The store reports its changes in order. The hub gives each to the live watches that want it. A
// watch that starts in the past, or whose client reads too slowly, stops being live and only
// remembers the first revision that it has not been served. Once its stream has room, it gets the
// missed events from memory or from the store. One read of the store serves as many such watches as
// possible. The watch is live again when nothing is missing. So memory does not grow with the
// number of slow clients.
#pragma once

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

#include "common/rng.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "server/watch/event_encoder.h"
#include "server/watch/watch_index.h"
#include "server/watch/watch_stream.h"
#include "store/kv_store.h"
#include "store/mvcc/changes.h"

namespace raftkv::server {

// Gives the hub access to the node. Calls must not block.
class WatchIo {
 public:
  virtual ~WatchIo() = default;
  // Returns the newest revision that can be read.
  virtual int64_t Revision() = 0;
  // Returns the revision of the newest compaction; 0 if there was none.
  virtual int64_t CompactRevision() = 0;
  // Says whether the store should report keys and values with new revisions.
  virtual void WantChanges(bool want) = 0;
  // Sets all of the header but the revision.
  virtual void FillHeader(etcdserverpb::ResponseHeader* header) = 0;
  // Calls `use` with one version of `key`, or returns false if that would need the disk (see
  // store::KvStore::UseVersionInMemory).
  virtual bool UseVersionInMemory(std::string_view key, store::Revision revision,
                                  const std::function<void(const store::KeyVersion*)>& use) = 0;
  // Reads past changes (store::KvStore::ReadHistory). WatchHub::OnHistory follows.
  virtual void ReadHistory(uint64_t read, store::HistoryRequest request) = 0;
};

struct WatchHubOptions {
  WatchLimits limits;
  size_t watches_max = SIZE_MAX;  // more are refused; one with long keys counts as several
  // How often a watch that wants progress reports is told that it has missed nothing. Up to a tenth
  // is added, so that not all streams are due together.
  std::chrono::milliseconds progress_interval{600'000};
  // How much of the newest changes is kept for watches that fall a little behind.
  size_t recent_bytes_max = 16 << 20;
  // How many reads of past changes run at the same time, and how many watches share one at most.
  size_t reads_max = 2;
  size_t read_watches_max = 65536;
};

struct WatchStats {
  size_t streams = 0;
  size_t watches = 0;
  size_t behind = 0;  // watches that wait for past events, or for room on their stream
  uint64_t events = 0;
  size_t event_bytes = 0;  // events that wait to be sent
};

class WatchHub {
 public:
  using Clock = std::chrono::steady_clock;

  // Creates a hub. `revision` is the store's revision before it reports any change. `io` must
  // outlive the hub.
  WatchHub(const WatchHubOptions& options, int64_t revision, WatchIo* io, Rng rng);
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

 private:
  // Orders streams, and watches, that have the same `first`.
  struct ByNumber {
    template <typename Key, typename T>
    bool operator()(const std::pair<Key, T*>& a, const std::pair<Key, T*>& b) const {
      return a.first != b.first ? a.first < b.first : NumberOf(*a.second) < NumberOf(*b.second);
    }
    static uint64_t NumberOf(const WatchStream& stream) { return stream.number(); }
    static std::pair<uint64_t, int64_t> NumberOf(const Watch& watch) {
      return {watch.stream->number(), watch.id};
    }
  };
  using Progress = std::set<std::pair<Clock::time_point, WatchStream*>, ByNumber>;
  struct Match {
    const Watchers* watchers;
    const store::Change* change;
  };

  WatchStream* Find(WatchClient* client);
  std::vector<WatchStream*> Streams() const;
  void Touch(WatchStream* stream);
  void Finish(WatchStream* stream, const Status& status);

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
  void Distribute(const store::Changes& changes, const WatchIndex& index);
  void Deliver(const Watchers& watchers, std::span<const store::Change* const> changes,
               const EventEncoder::FindReplaced& find_replaced);
  void Hold(Watch* watch, int64_t revision, bool needs_disk);
  void PlaceHeld(WatchIndex* index);
  void KeepRecent(std::shared_ptr<const store::Changes> changes);
  void OnUnknownChanges(int64_t last);

  // These functions handle watches that are behind. Such a watch must be in no index.
  void Resume(const std::vector<Watch*>& watches);
  void MakeLive(Watch* watch);
  void WaitForRead(Watch* watch);
  void CancelCompacted(Watch* watch, int64_t compact_revision);
  void BeginReads();

  const WatchHubOptions options_;
  WatchIo* const io_;
  Rng rng_;
  Clock::time_point now_;
  EventMemory memory_;
  std::unordered_map<WatchClient*, std::unique_ptr<WatchStream>> streams_;
  uint64_t last_stream_ = 0;
  std::vector<std::unique_ptr<WatchStream>> closed_;  // until the end of the turn
  std::vector<WatchStream*> touched_;
  Progress progress_;  // streams by when they are due
  size_t watches_ = 0;
  size_t weight_ = 0;  // the sum of all watches' weights
  size_t blocked_ = 0;
  uint64_t events_ = 0;

  WatchIndex live_;
  int64_t head_;                                              // live watches are served up to here
  std::deque<std::shared_ptr<const store::Changes>> recent_;  // up to head_
  int64_t recent_first_;                                      // the first revision in it
  size_t recent_bytes_ = 0;

  std::vector<Watch*> held_;  // found by Distribute, to be placed elsewhere
  std::set<std::pair<int64_t, Watch*>, ByNumber> behind_;  // by the revision that they need next
  std::unordered_map<uint64_t, std::unique_ptr<HistoryRead>> reads_;
  uint64_t next_read_ = 0;

  std::vector<Match> matches_;                 // scratch
  std::vector<const store::Change*> changes_;  // scratch
};

}  // namespace raftkv::server
