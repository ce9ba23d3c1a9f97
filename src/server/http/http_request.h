// Finds where each HTTP/1 request on a connection begins and ends, and refuses what could be read
// in two ways. No sockets and no threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/auth/credentials.h"

namespace raftkv::server {

// Returns `text` with its ASCII letters in lower case.
std::string Lower(std::string_view text);

struct HttpRequest {
  std::string method;
  std::string target;  // path and query, as they came
  // In the order they came; names in lower case, values without blanks around them.
  std::vector<std::pair<std::string, std::string>> headers;
  std::string body;
  bool keep_alive = false;  // the client may send another request on the connection
  // Set by the server from the connection, not by what the client sends.
  std::string address;           // of the client
  std::string certificate_name;  // the common name in its certificate; empty: none

  // The value of the first header with this name (in lower case); nullptr when there is none.
  const std::string* Header(std::string_view name) const;
};

// Returns what the client has sent to say who it is: the token in the header Authorization or
// Grpc-Metadata-Token, and the name in its certificate.
Credentials CredentialsOf(const HttpRequest& request);

// Why a request is refused, as the answer says it.
struct HttpRefusal {
  int status = 0;    // of HTTP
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

  // The request line and headers together, in bytes. Browsers send the cookies of every program
  // that ever served a page on this machine.
  static constexpr size_t kHeadMax = 64 << 10;

  // A body of more than `body_max` bytes is refused.
  explicit HttpRequestReader(size_t body_max) : body_max_(body_max) {}

  // Takes what belongs to this request from the front of `input` and returns how many bytes that
  // were; the rest is to be given again, with what comes after it. Returns early when the head is
  // complete, so that the caller can refuse the request before its body: call it again then.
  size_t Read(std::string_view input);

  State state() const { return state_; }
  const HttpRequest& request() const { return request_; }
  HttpRequest TakeRequest() { return std::move(request_); }
  const HttpRefusal& refusal() const { return refusal_; }
  // A part of the request has come.
  bool started() const { return part_ != Part::kRequestLine; }
  // The client waits for "100 Continue" before it sends the body.
  bool expects_continue() const { return expects_continue_; }

 private:
  // What comes next.
  enum class Part { kRequestLine, kHeaders, kBytes, kChunkSize, kChunkEnd, kTrailers };

  void ReadLine(std::string_view line);
  void ReadRequestLine(std::string_view line);
  void ReadHeader(std::string_view line);
  void ReadChunkSize(std::string_view line);
  void EndHead();
  void Refuse(int status, std::string code, std::string message);
  void RefuseMalformed(std::string message);

  size_t body_max_;
  State state_ = State::kHead;
  Part part_ = Part::kRequestLine;
  size_t lines_size_ = 0;    // of the head, later of the trailers
  uint64_t bytes_left_ = 0;  // of the body, or of the chunk
  bool chunked_ = false;
  bool http_1_0_ = false;
  bool expects_continue_ = false;
  HttpRequest request_;
  HttpRefusal refusal_;
};

}  // namespace raftkv::server
