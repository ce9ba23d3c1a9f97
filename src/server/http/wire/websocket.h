// Speaks the server's side of WebSocket (RFC 6455), with the library wslay. Uses no sockets and no
// threads.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/http/http_answer.h"
#include "server/http/http_request.h"

struct wslay_event_context;

namespace raftkv::server {

// Returns why a request for a WebSocket can't be accepted, or nothing.
std::optional<HttpRefusal> CheckWebSocket(const HttpRequest& request);
// Returns the head of the answer that accepts it.
HttpHead AcceptWebSocket(const HttpRequest& request);

class WebSocket {
 public:
  // A longer message from the client closes the socket.
  explicit WebSocket(size_t message_bytes_max);
  ~WebSocket();
  WebSocket(const WebSocket&) = delete;
  WebSocket& operator=(const WebSocket&) = delete;

  // Takes the client's next bytes, and returns the messages that they complete. Answers a ping, and
  // closes the socket if the client does so or breaks the protocol.
  std::vector<std::string> Read(std::string_view bytes);
  // Returns about how much memory the message takes that is arriving.
  size_t unfinished_bytes() const { return unfinished_bytes_; }
  // Sends a message, or a part of one. Call Flush after the last part, before the next message.
  void Send(std::string_view text, bool ends_message = true);
  void Close();

  // Appends what is to be sent to `out`. Returns false if nothing more will be.
  bool Flush(std::string* out);

 private:
  struct Callbacks;

  const size_t message_bytes_max_;
  wslay_event_context* context_ = nullptr;
  size_t unfinished_bytes_ = 0;
  // What the callbacks work on, during a call of the library.
  std::string_view input_;
  std::vector<std::string> messages_;
  std::string* output_ = nullptr;
  // These three are for a message that is sent in parts.
  std::string part_;
  size_t part_sent_ = 0;
  bool is_within_message_ = false;
  bool has_failed_ = false;
  bool closes_ = false;
};

}  // namespace raftkv::server
