// Finds where each HTTP/1 request on a connection begins and ends, and refuses what could be read
// in two ways. Uses no sockets and no threads.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/activity/client_connection.h"
#include "server/api/request_context.h"
#include "server/auth/credentials.h"

namespace raftkv::server {

// Returns `text` with its ASCII letters in lower case.
std::string Lower(std::string_view text);

// Holds what the server knows of a client from its connection, not from what it sends.
struct HttpOrigin {
  std::string address;           // as rpc::AddressOf returns it
  std::string certificate_name;  // the common name in its certificate; empty: none
  bool is_tls = false;
  uint64_t connection = 0;  // its number
  std::shared_ptr<ClientConnection> client;

  // Returns whose share a request uses until its user is known.
  Holder holder() const { return client != nullptr ? client->holder() : Holder(); }
};

struct HttpRequest {
  std::string method;
  std::string target;  // path and query, as they came
  // The headers in the order they came. Names are in lower case, and values are trimmed.
  std::vector<std::pair<std::string, std::string>> headers;
  std::string body;
  bool keep_alive = false;  // the client may send another request on the connection
  bool is_http_1_0 = false;
  bool wants_websocket = false;
  HttpOrigin origin;
  // Becomes true when the client has gone.
  std::shared_ptr<const std::atomic<bool>> client_left;
  std::shared_ptr<WritePlace> write_place;  // as in RequestContext

  // Returns the value of the first header with this name (in lower case), or nullptr if there is
  // none.
  const std::string* Header(std::string_view name) const;
};

// Returns what the client has sent to say who it is: the token in the header Authorization or
// Grpc-Metadata-Token, and the name in its certificate. A browser can't set those headers for a
// WebSocket, so there the token may also be offered as a protocol: "Bearer, TOKEN".
Credentials CredentialsOf(const HttpRequest& request);
// Returns the context of a call for this client, with its connection and credentials.
RequestContext CallerOf(const HttpRequest& request);

// Tells a client why its request is refused.
struct HttpRefusal {
  int status = 0;    // the HTTP status code
  std::string code;  // stable, for programs
  std::string message;
};

// Reads one request. Takes the bytes as they come, in pieces of any size.
class HttpRequestReader {
 public:
  enum class State {
    kHead,     // the request line or headers are not complete
    kBody,     // the head is complete, the body is not
    kWhole,    // request() is complete
    kRefused,  // refusal() says why; nothing more can be read from the connection
  };

  // The limit for the request line and headers together, in bytes. It is large because browsers
  // send the cookies of every program that ever served a page on this machine.
  static constexpr size_t kHeadMax = 64 << 10;

  // Creates a reader that refuses a body of more than `body_max` bytes.
  explicit HttpRequestReader(size_t body_max, HttpOrigin origin = {}) : body_max_(body_max) {
    request_.origin = std::move(origin);
  }

  // Consumes the bytes of this request from the front of `input`, and returns their number. Pass
  // the rest again, followed by any new bytes. Returns early when the head is complete, so that the
  // caller can refuse the request before its body. Call it again to read the body.
  size_t Read(std::string_view input);

  // These two take the place of Read for a request of HTTP/2, and apply the same rules.
  void ReadHttp2Head(const std::vector<std::pair<std::string, std::string>>& fields);
  void ReadHttp2Body(std::string_view piece, bool is_end);

  State state() const { return state_; }
  const HttpRequest& request() const { return request_; }
  HttpRequest TakeRequest() { return std::move(request_); }
  const HttpRefusal& refusal() const { return refusal_; }
  // Returns whether the request line has been read.
  bool started() const { return part_ != Part::kRequestLine; }
  // Returns the least size that the body will have.
  uint64_t announced_body_bytes() const { return request_.body.size() + bytes_left_; }
  // Returns whether the client waits for "100 Continue" before it sends the body.
  bool expects_continue() const { return expects_continue_; }

 private:
  // Names the part of the request that comes next.
  enum class Part { kRequestLine, kHeaders, kBytes, kChunkSize, kChunkEnd, kTrailers };

  void ReadLine(std::string_view line);
  void ReadRequestLine(std::string_view line);
  void ReadHeader(std::string_view line);
  void ReadChunkSize(std::string_view line);
  void EndHead();
  void Refuse(int status, std::string code, std::string message);
  void RefuseMalformed(std::string message);
  void RefuseLargeHead();
  void RefuseLargeBody();

  size_t body_max_;
  State state_ = State::kHead;
  Part part_ = Part::kRequestLine;
  size_t lines_size_ = 0;    // bytes read of the head, later of the trailers
  uint64_t bytes_left_ = 0;  // bytes still to read of the body or the chunk
  bool chunked_ = false;
  bool expects_continue_ = false;
  HttpRequest request_;
  HttpRefusal refusal_;
};

}  // namespace raftkv::server
