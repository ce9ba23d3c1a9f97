// Serves gRPC calls on a server's connections, using an event loop.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_set>

#include "common/shares/holder.h"
#include "rpc/byte_stream.h"
#include "rpc/connection.h"
#include "rpc/event_loop.h"
#include "server/admission/rooms/buffer_room.h"
#include "tls/certificate.h"

namespace raftkv::rpc {

// Identifies the client of a connection. Calls may keep this object longer than the connection
// lives.
struct Caller {
  uint64_t connection = 0;       // numbers the process's connections, from 1
  std::string address;           // such as 127.0.0.1:50712
  std::string certificate_name;  // the common name in its certificate, or ""
  tls::X509Ptr certificate;      // null: it has shown none
  bool is_tls = false;
  std::shared_ptr<Slot> slot;  // may be null
  // What the service keeps about this client. Only the loop's thread may use it.
  mutable std::shared_ptr<void> service_state;
  // Whose share of the memory its buffers use. The service sets it, on the loop's thread.
  mutable Holder holder;
};

class Server {
 public:
  // Makes the stream for a new call. Runs on the loop's thread.
  using Accept = std::function<Stream*(const std::shared_ptr<const Caller>& caller)>;

  struct Options {
    size_t message_bytes_max = 0;  // the limit for one message from a client
    // If true, connections that have made a call go first when the loop is overloaded.
    bool is_urgent = false;
    // If not 0, idle connections are expendable, and a new one replaces one beyond this many.
    size_t connections_max = 0;
    int32_t stream_window = kStreamWindow;  // see Connection::Options
    // The servers of one port share this, and it must outlive them. Null: the server is alone.
    BufferRoom* room = nullptr;
  };

  // Serves calls on `loop`, which must outlive this object.
  Server(EventLoop* loop, const Options& options, Accept accept);
  // Shuts down, if that was not done.
  ~Server();

  // Serves a connection that was accepted elsewhere. Thread-safe.
  void Take(Accepted accepted);

  // Returns about how many connections it has. Thread-safe.
  size_t connections();
  const Traffic& traffic() const { return traffic_; }
  const BufferRoom& room() const { return *room_; }

  // Refuses new calls, waits until `deadline` for those in progress, and closes all connections.
  // The loop must be running. Do not call this on the loop's thread. Idempotent.
  void Shutdown(std::chrono::system_clock::time_point deadline);

 private:
  class Client;

  void Add(Accepted accepted);
  void Remove(Client* client);
  void CountBuffered(size_t before, size_t after);
  void RemoveLargestIfFull();
  bool MakeRoomFor(const Accepted& accepted);
  void CountDown();  // Decrements open_ and wakes Shutdown.

  EventLoop* const loop_;
  const Options options_;
  const Accept accept_;
  BufferRoom own_room_;
  BufferRoom* const room_ = options_.room != nullptr ? options_.room : &own_room_;
  Traffic traffic_;

  // Used by the loop's thread only.
  std::unordered_set<Client*> clients_;
  size_t buffered_bytes_ = 0;  // the sum over all clients, as of their last Flush
  bool refuses_ = false;

  std::mutex mutex_;
  std::condition_variable changed_;
  // The number of connections, including those that the loop has not taken yet, plus the tasks that
  // the loop has still to run.
  size_t open_ = 0;
};

}  // namespace raftkv::rpc
