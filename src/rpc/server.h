// The connections of a server for gRPC calls, on an event loop.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_set>

#include "rpc/byte_stream.h"
#include "rpc/connection.h"
#include "rpc/event_loop.h"
#include "tls/certificate.h"

namespace raftkv::rpc {

// Who has connected. Calls may keep it longer than the connection lives.
struct Caller {
  std::string address;           // such as 127.0.0.1:50712
  std::string certificate_name;  // the common name in its certificate, or ""
  tls::X509Ptr certificate;      // null: it has shown none
};

class Server {
 public:
  // Makes the stream for a new call. Runs on the loop's thread.
  using Accept = std::function<Stream*(const std::shared_ptr<const Caller>& caller)>;

  struct Options {
    size_t message_bytes_max = 0;  // of a client's message
    // When all connections together buffer more than this, the one that buffers most is closed.
    size_t buffered_bytes_max = size_t{2} << 30;
    // Connections that have made a call go first when the loop is overloaded.
    bool is_urgent = false;
  };

  // `loop` must outlive this object.
  Server(EventLoop* loop, ByteStreams streams, const Options& options, Accept accept);
  // Shuts down, if that was not done.
  ~Server();

  // Serves a connection that was accepted elsewhere, and takes ownership of its socket. Thread-safe.
  void Take(int socket, bool is_tls);

  // Refuses new calls, waits until `deadline` for those in progress, and closes all connections.
  // The loop must run; not to be called on its thread. Idempotent.
  void Shutdown(std::chrono::system_clock::time_point deadline);

 private:
  class Client;

  void Add(int socket, bool is_tls);
  void Remove(Client* client);
  void RemoveLargestIfFull();
  void CountDown();  // of open_

  EventLoop* const loop_;
  const Options options_;
  const Accept accept_;

  // Used by the loop's thread only.
  ByteStreams streams_;
  std::unordered_set<Client*> clients_;
  size_t buffered_bytes_ = 0;  // of all clients, as of their last Flush
  bool refuses_ = false;

  std::mutex mutex_;
  std::condition_variable changed_;
  // Connections, also those that the loop has not taken yet, and tasks that it has still to run.
  size_t open_ = 0;
};

}  // namespace raftkv::rpc
