// Simulates a client that watches keys over one stream, and checks every response against the
// history of the keys. When the stream ends, the client resumes on any node after the last revision
// it has seen.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "common/rng.h"
#include "rpc.pb.h"
#include "sim/judges/key_history.h"

namespace raftkv::sim {

struct WatchCounts {
  uint64_t events = 0;     // each checked
  uint64_t resumed = 0;    // watches that went on with another stream
  uint64_t progress = 0;   // responses that said that nothing is missing
  uint64_t compacted = 0;  // watches that came too late for their revision

  void Add(const WatchCounts& other);
};

class Watcher {
 public:
  // Creates a watcher. `history` and `counts` must outlive it.
  Watcher(uint64_t seed, const KeyHistory* history, WatchCounts* counts)
      : rng_(seed), history_(history), counts_(counts) {}

  // Returns the requests that a new stream begins with. `revision` is what the node can serve now.
  std::vector<etcdserverpb::WatchRequest> OnConnected(int64_t revision);
  // Returns what the client asks for next, which may be an empty request.
  etcdserverpb::WatchRequest Act(int64_t revision);
  // Takes a response, and returns the requests that follow from it. Throws Violation if the
  // response is wrong.
  std::vector<etcdserverpb::WatchRequest> Take(const etcdserverpb::WatchResponse& response,
                                               int64_t revision);

  // Returns whether all events have arrived that any of the watches wants.
  bool IsServed() const;
  std::string ToString() const;

 private:
  struct Watch {
    etcdserverpb::WatchCreateRequest request;
    // The first revision that the watch has not been told about. For a watch that starts "now",
    // this is 0 until the node has created the watch.
    int64_t next = 0;
    // The node's revision when the watch was requested. "Now" is not before this revision.
    int64_t asked_at = 0;
    std::vector<mvccpb::Event> fragments;  // the events of a response that is not complete yet
  };

  Watch Choose();
  etcdserverpb::WatchRequest Create(Watch watch, int64_t revision);
  void TakeCreated(const etcdserverpb::WatchResponse& response);
  void TakeEvents(Watch* watch, int64_t served_to);
  void CheckEvent(const Watch& watch, const mvccpb::Event& event, const KeyChange& change) const;
  // Checks that nothing is missing up to a revision, and goes on after it.
  void TakeProgress(Watch* watch, int64_t revision);
  // Returns the first revision up to `last` with events that the watch still wants, or 0.
  int64_t NextWanted(const Watch& watch, int64_t last) const;
  std::vector<const KeyChange*> Wanted(const Watch& watch, int64_t revision) const;
  [[noreturn]] void Fail(const Watch& watch, const std::string& what) const;

  Rng rng_;
  const KeyHistory* const history_;
  WatchCounts* const counts_;
  std::deque<Watch> asked_;           // in the order in which they will be created
  std::map<int64_t, Watch> watches_;  // by id
  std::map<int64_t, Watch> leaving_;  // watches whose cancel request is on its way
};

}  // namespace raftkv::sim
