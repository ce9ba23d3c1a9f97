// Holds the watches of one client stream, and the responses that wait to be sent on it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/encoded_message.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "server/watch/event_encoder.h"
#include "server/watch/watch.h"

namespace raftkv::server {

// Connects the hub to one client's stream. Calls must not block.
class WatchClient {
 public:
  virtual ~WatchClient() = default;
  // Takes the client's next request. WatchHub::OnRequest follows, once.
  virtual void ReadRequest() = 0;
  // Sends a WatchResponse. WatchHub::OnWritten follows.
  virtual void Write(EncodedMessage message) = 0;
  // Ends the stream. The hub does not use the client any more.
  virtual void Finish(const Status& status) = 0;
};

struct WatchLimits {
  // A stream takes no more events while so many bytes wait to be sent on it.
  size_t stream_bytes_max = 1 << 20;
  // As long as all waiting events take more than this, only streams where nothing waits get more.
  size_t events_bytes_max = 256 << 20;
  // A stream takes no more requests while so many answers wait.
  size_t answers_max = 1000;
  // The approximate size of the parts of a large response, for watches that allow fragments.
  size_t fragment_bytes = 2 << 20;
};

class WatchStream {
 public:
  using FillHeader = std::function<void(etcdserverpb::ResponseHeader*)>;

  // Creates a stream. `number` must grow from stream to stream. The other arguments must outlive
  // the stream.
  WatchStream(uint64_t number, WatchClient* client, const WatchLimits* limits,
              const EventMemory* memory)
      : number_(number), client_(client), limits_(limits), memory_(memory) {}

  // Returns whether the stream takes more events. Always true when nothing waits, however large the
  // events are.
  bool HasRoom() const;
  // Returns whether enough has been sent to go on with watches that found no room.
  bool IsDrained() const { return queue_bytes_ <= limits_->stream_bytes_max / 2; }
  // Returns whether responses without events wait to be sent.
  bool HasUnsentAnswers() const { return answers_ > 0; }
  // Queues events of `revision`.
  void AddEvents(const Watch& watch, int64_t revision, const SharedEvents& events);
  // Queues a response without events. Its order among the events is kept.
  void Answer(etcdserverpb::WatchResponse response);
  // Begins to send the next response, if there is one and none is on its way.
  void SendNext(const FillHeader& fill_header);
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
  bool requires_leader = false;
  bool touched = false;  // the hub looks at it at the end of the turn
  bool closed = false;
  // How often to report progress, and when next. 0: no watch wants it.
  std::chrono::milliseconds progress_interval{0};
  std::chrono::steady_clock::time_point progress_due;

 private:
  struct Response {
    etcdserverpb::WatchResponse message;  // without the events
    std::vector<SharedEvents> events;
    size_t bytes = 0;  // of the events
  };

  const uint64_t number_;
  WatchClient* const client_;
  const WatchLimits* const limits_;
  const EventMemory* const memory_;
  std::deque<Response> queue_;
  size_t queue_bytes_ = 0;  // bytes of events, including those being sent
  size_t answers_ = 0;      // responses without events in the queue
  size_t writing_bytes_ = 0;
  bool writing_ = false;
  bool reading_ = false;
};

}  // namespace raftkv::server
