// Holds the watches of one client stream, and the responses that wait to be sent on it.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/encoded_message.h"
#include "common/shares/holder.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "server/watch/event_encoder.h"
#include "server/watch/event_memory.h"
#include "server/watch/large_revision.h"
#include "server/watch/watch.h"

namespace raftkv::server {

// Connects the hub to one client's stream. Calls must not block.
class WatchClient {
 public:
  virtual ~WatchClient() = default;
  // Takes the client's next request. WatchHub::OnRequest follows, once.
  virtual void ReadRequest() = 0;
  // Sends a WatchResponse, whose head has all fields but the events. If those are deferred, they
  // are all of the revision in its header. WatchHub::OnWritten follows.
  virtual void Write(EncodedMessage message) = 0;
  // Ends the stream. The hub does not use the client any more.
  virtual void Finish(const Status& status) = 0;
  // Returns whether Write turns a message into JSON of its own, instead of sharing its bytes.
  virtual bool CopiesEvents() const { return false; }
  // Returns whose share the stream and its watches use.
  virtual Holder holder() const { return {}; }
  // Reports that the stream has got a watch (1), or lost one (-1).
  virtual void CountWatches(int /*change*/) {}
};

struct WatchLimits {
  // A stream takes no more events while so many bytes wait to be sent on it.
  size_t stream_bytes_max = 1 << 20;
  // The memory for the events that wait on all streams together; see EventMemory.
  size_t events_bytes_max = 256 << 20;
  // Lets idle streams exceed a small limit, so that a few stalled clients don't block them.
  EventMemory::MayBorrow may_borrow;
  // A stream takes no more requests while so many answers wait.
  size_t answers_max = 1000;
  // The approximate size of the parts of a large response, for watches that allow fragments.
  size_t fragment_bytes = 2 << 20;
  // Protobuf can't read a message of 2 GiB.
  size_t response_bytes_max = INT32_MAX - 1024;
};

class WatchStream {
 public:
  using FillHeader = std::function<void(etcdserverpb::ResponseHeader*)>;

  // Creates a stream. `number` must grow from stream to stream. The other arguments must outlive
  // the stream.
  WatchStream(uint64_t number, WatchClient* client, const WatchLimits* limits, EventMemory* memory)
      : number_(number),
        client_(client),
        copies_events_(client->CopiesEvents()),
        limits_(limits),
        memory_(memory) {}
  ~WatchStream();

  // Returns whether no events wait to be sent.
  bool IsIdle() const { return queue_bytes_ == 0; }
  // Returns whether the stream takes more events, provided that they fit into the memory.
  bool HasRoom() const;
  // Returns whether enough has been sent to go on with watches that found no room.
  bool IsDrained() const;
  // Returns whether responses without events wait to be sent.
  bool HasUnsentAnswers() const { return answers_ > 0; }
  // Returns how much memory the stream needs for `events`, besides the pieces that it shares.
  size_t OwnBytes(const Watch& watch, const EncodedEvents& events) const;
  // Queues the events of `revision`, which must have been kept. Counts OwnBytes in `half`.
  void AddEvents(const Watch& watch, int64_t revision, const EncodedEvents& events,
                 EventMemory::Half half);
  // Queues events that are read from the store when they are sent. Returns false if they are too
  // large for one response, and the watch allows no fragments.
  bool AddMeasured(const Watch& watch, std::shared_ptr<const MeasuredEvents> events);
  // Returns whether the next response has to wait for the memory to read its chunks into.
  bool LacksChunkMemory() const;
  // Queues a response without events. Its order among the events is kept.
  void Answer(etcdserverpb::WatchResponse response);
  // Begins to send the next response, if there is one and none is on its way. It holds several
  // revisions only as long as the connection has to copy at most `copied_bytes_max` of them.
  void SendNext(const FillHeader& fill_header, size_t copied_bytes_max);
  // Takes the client's next request, unless one is being taken or many answers wait.
  void ReadNext();

  void OnWritten();
  void OnRequest() { reading_ = false; }

  uint64_t number() const { return number_; }
  WatchClient* client() const { return client_; }

  // Used by the hub.
  std::unordered_map<int64_t, Watch> watches;  // by id
  std::vector<Watch*> blocked;                 // until there is room
  int64_t next_id = 0;                         // for watches whose id the server chooses
  Holder holder;
  bool requires_leader = false;
  bool touched = false;  // the hub looks at it at the end of the turn
  bool closed = false;
  bool awaits_chunk_memory = false;
  // How often to report progress, and when next. 0: no watch wants it.
  std::chrono::milliseconds progress_interval{0};
  std::chrono::steady_clock::time_point progress_due;

 private:
  // Holds a response without events, a piece of the events of one revision, or all of a large one.
  struct Item {
    enum class Ends : uint8_t { kNothing, kFragment, kRevision };
    struct Large {
      std::shared_ptr<const MeasuredEvents> events;
      bool in_fragments = false;
      size_t fragments_sent = 0;
    };

    std::unique_ptr<etcdserverpb::WatchResponse> answer;
    std::unique_ptr<Large> large;
    SharedEvents piece;
    int64_t watch_id = 0;
    int64_t revision = 0;
    size_t charge = 0;  // counted in `half` until the piece is written
    EventMemory::Half half = EventMemory::Half::kSmall;
    Ends ends = Ends::kNothing;
  };

  bool GetsFragments(const Watch& watch, const EncodedEvents& events) const {
    return watch.may_fragment && events.bytes >= limits_->fragment_bytes;
  }
  // Moves the next response's events from the queue into `pieces`, and returns the rest of it.
  etcdserverpb::WatchResponse TakeEvents(size_t copied_bytes_max,
                                         std::vector<SharedEvents>* pieces);
  etcdserverpb::WatchResponse TakeLarge(EncodedMessage* message);
  size_t ChunkCharge() const;

  const uint64_t number_;
  WatchClient* const client_;
  const bool copies_events_;
  const WatchLimits* const limits_;
  EventMemory* const memory_;
  std::deque<Item> queue_;
  size_t queue_bytes_ = 0;  // bytes of events, including those being sent
  size_t answers_ = 0;      // responses without events in the queue
  size_t writing_bytes_ = 0;
  std::array<size_t, 2> writing_charges_{};  // for each half of the memory
  bool writing_ = false;
  bool reading_ = false;
};

// Orders pairs of a key and a stream or watch. Equal keys are ordered by the numbers of the streams
// and watches, because their addresses differ from run to run.
struct ByKeyAndNumber {
  using is_transparent = void;

  template <typename Key, typename T>
  bool operator()(const std::pair<Key, T*>& a, const std::pair<Key, T*>& b) const {
    return a.first != b.first ? a.first < b.first : NumberOf(*a.second) < NumberOf(*b.second);
  }
  template <typename Key, typename T>
  bool operator()(const std::pair<Key, T*>& a, const Key& key) const {
    return a.first < key;
  }
  static uint64_t NumberOf(const WatchStream& stream) { return stream.number(); }
  static std::pair<uint64_t, int64_t> NumberOf(const Watch& watch) {
    return {watch.stream->number(), watch.id};
  }
};

}  // namespace raftkv::server
