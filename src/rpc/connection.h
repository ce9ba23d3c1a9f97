// Carries gRPC calls on one HTTP/2 connection, for the client's side and the server's.
//
// gRPC's own library needs several times as many instructions for a small call
// (docs/internals/architecture.md), and it copies and checks headers in ways that a hostile client can use. So
// the calls and streams that are frequent do without it. nghttp2 implements HTTP/2; this adds what
// gRPC puts on top of it (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
//
// Nothing here is thread-safe. All functions return at once.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/encoded_message.h"
#include "rpc/byte_queue.h"
#include "rpc/byte_stream.h"
#include "rpc/call_headers.h"
#include "rpc/goaway_filter.h"
#include "rpc/traffic.h"

namespace raftkv::rpc {

class Connection;

// Holds metadata, or other header fields.
using Fields = std::vector<std::pair<std::string, std::string>>;

// gRPC's status codes, as far as this library needs them.
inline constexpr int kOkCode = 0;
inline constexpr int kInvalidArgumentCode = 3;
inline constexpr int kResourceExhaustedCode = 8;
inline constexpr int kUnimplementedCode = 12;
inline constexpr int kInternalCode = 13;
inline constexpr int kUnavailableCode = 14;

inline constexpr int32_t kStreamWindow = 1 << 20;

// Sends and receives the messages of one call. A connection uses a stream until OnClosed, and does
// not own it.
class Stream {
 public:
  virtual ~Stream() = default;

  // Sends a message after the earlier ones. Ignored after the end of the stream. The message must be
  // in memory.
  void Send(const EncodedMessage& message);
  // These two send a message whose bytes come later. Until all have come, Finish with OK waits for
  // them, and Finish with an error cuts the message off.
  void BeginMessage(size_t size);
  void ContinueMessage(const SharedBytes& bytes);
  // Ends the call after the messages that wait to be sent; servers only. `message` explains an
  // error; `trailers` are sent with it. No more incoming messages are reported.
  void Finish(int code, std::string_view message = {}, const Fields& trailers = {});
  // Tells the server that no more messages follow, or ends the body of a plain answer.
  void EndMessages();
  // Ends the call at once. OnClosed follows.
  void Cancel();

  // Resets the stream of a plain request that is still arriving, once its response has been sent.
  void RefuseRest();
  // These two answer a plain request (see TakesPlainRequest). The names of `fields` are in lower
  // case. EndMessages ends the answer.
  void SendHead(int http_status, const Fields& fields);
  void SendBody(std::string bytes);
  // Tells a client that waits for it to send the body.
  void SendContinue();

  // Keeps the other side from sending much more, or lets it go on.
  void HoldMessages(bool hold);
  // Counts memory that the call keeps, such as messages it has not handled, towards the
  // connection's limit. A negative number gives it back, and so does the end of the call.
  void CountKept(ptrdiff_t bytes);
  // Keeps the messages that this call sends from counting towards the limits of the connection and
  // the server, because the caller limits them itself. Call it before the first Send.
  void ExemptUnsent() { is_exempt_ = true; }
  // Returns how many bytes of messages wait to be sent.
  size_t unsent_bytes() const { return unsent_.size() + owed_bytes_; }
  // Returns the stream's connection, or null after OnClosed.
  Connection* connection() const { return connection_; }

 protected:
  // The following functions report events. They run within Connection::Receive or Connection::Send.

  // Reports a header field, or one of the trailers.
  virtual void OnField(std::string_view name, std::string_view value) = 0;
  // Reports a request that is not gRPC, in place of OnHeaders. If this returns true, the stream
  // carries plain HTTP, and OnMessage gets the pieces of the body. If not, the request gets 415.
  virtual bool TakesPlainRequest() { return false; }
  // Reports that all header fields have come; on a server, the call has begun.
  virtual void OnHeaders() {}
  // Reports that bytes of messages have arrived, before OnMessage if they complete one.
  virtual void OnBytes() {}
  virtual void OnMessage(std::string message) = 0;
  // Reports that the other side sends no more messages. On a client, all trailers have come.
  virtual void OnMessagesEnd() = 0;
  // Reports that all messages have left for the socket.
  virtual void OnSent() {}
  // Reports that the stream is closed. This is the last event, and the function may destroy the
  // stream.
  virtual void OnClosed() = 0;

 private:
  friend class Connection;

  // Refuses a request that is not gRPC, or has an unknown encoding. Otherwise calls OnHeaders.
  void BeginCall();
  // Splits `data` into messages.
  void Read(std::string_view data);
  void ReadCompressed(std::string_view packed);
  void Refuse(int code, const std::string& message);
  // Returns whether a server has ended the call. It takes no more messages then.
  bool is_finished() const;
  void AddPrefix(size_t size);
  // Makes the connection send what was added.
  void Resume();

  Connection* connection_ = nullptr;
  int32_t id_ = 0;
  Stream* previous_ = nullptr;  // in the connection's list
  Stream* next_ = nullptr;

  CallHeaders headers_;
  // The message that is arriving: its prefix, then its bytes.
  std::string arriving_;
  size_t prefix_bytes_ = 0;
  uint32_t message_bytes_ = 0;
  unsigned char prefix_[5] = {};

  ByteQueue unsent_;
  size_t owed_bytes_ = 0;  // that ContinueMessage has yet to bring
  bool ends_after_message_ = false;

  int http_status_ = 200;
  int code_ = kOkCode;
  std::string code_message_;
  Fields trailers_;
  bool has_headers_ = false;     // a server has sent its headers
  bool is_ended_ = false;        // nothing may be added to unsent_
  bool is_deferred_ = false;     // nghttp2 waits for more
  bool is_half_closed_ = false;  // the other side sends no more
  bool is_held_ = false;
  bool is_plain_ = false;  // carries HTTP without gRPC
  // The rest of the request is read and dropped if the response comes first. Otherwise the stream
  // is reset, and then curl loses the response.
  bool takes_rest_ = false;
  bool is_exempt_ = false;
  size_t kept_bytes_ = 0;
  size_t others_share_ = 0;  // the part of unsent_ that counts for other calls sharing it
  size_t held_bytes_ = 0;    // bytes received but not yet reported to the sender as read
};

class Connection {
 public:
  enum class Side { kClient, kServer };
  struct Options {
    Side side = Side::kServer;
    uint32_t calls_max = 20'000;          // the most calls that a client may have open
    size_t message_bytes_max = 4 << 20;   // the limit for one incoming message
    size_t header_bytes_max = 256 << 10;  // the limit for the headers of one call
    // How much the other side may send ahead on one call. A round trip carries about half of it.
    int32_t stream_window = kStreamWindow;
    // HTTP/2 settings that are sent besides the usual ones. The other side ignores those that it
    // does not know.
    std::vector<nghttp2_settings_entry> settings;
    // Makes the stream for a call that arrives; servers only. Null refuses the call.
    std::function<Stream*()> accept;
    // Asks the owner to call Send soon, when there is output outside Receive. May be null.
    std::function<void()> wants_to_send;
    // Says whether the process can spare so much more memory for a large message. May be null.
    std::function<bool(size_t bytes)> has_room_for;
    // Says whether the headers and messages of all calls are too much with this size. They pile up when
    // the other side is slow to send or to read. New calls are then refused. Calls that send more are
    // ended only if what was received is too much alone. May be null.
    std::function<bool(size_t bytes)> is_full_with;
    Traffic* traffic = nullptr;  // may be null
  };

  Connection(std::unique_ptr<ByteStream> bytes, Options options);
  // Closes all streams.
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Reads and handles what has arrived. Returns false when the connection is over.
  bool Receive();
  // Sends as much as the socket takes, up to about 1 MiB. Returns false when the connection is over.
  bool Send();
  // Says whether the connection may keep large buffers for its next messages, as it does at first.
  void KeepBuffers(bool keeps) { keeps_buffers_ = keeps; }
  // Asks the server to read this connection ahead of others when it is overloaded (EventLoop::Favor).
  void Favor() { is_favored_ = true; }
  bool is_favored() const { return is_favored_; }
  // Returns what to wait for at the socket, as epoll's events. Then call Receive, and Send.
  uint32_t events() const;

  // Begins a call; clients only. `host` is the server's address, as in the URL. Returns false if
  // the connection takes no more calls. OnClosed follows if the connection ends before the call
  // does.
  bool Call(Stream* stream, std::string_view path, std::string_view host, const Fields& metadata);

  // Asks the other side for a sign of life.
  void Ping();
  // Returns whether the last Ping is still unanswered.
  bool waits_for_ping() const { return waits_for_ping_; }

  // Refuses new calls. The connection is over once all calls have ended; servers only.
  void RefuseCalls();

  // Returns whether the other side has begun to speak HTTP/2.
  bool has_begun() const { return has_begun_; }
  const ByteStream& bytes() const { return *bytes_; }
  bool HasRoomFor(size_t bytes) const {
    return !options_.has_room_for || options_.has_room_for(bytes);
  }
  size_t streams() const { return streams_; }
  // Returns the memory that headers and messages take. A buffer that N calls send counts 1/N.
  size_t buffered_bytes() const { return received_bytes_ + unsent_bytes_ - others_share_; }

 private:
  friend class Stream;
  // Holds the functions that nghttp2 calls (see connection.cc).
  struct Callbacks;
  static constexpr uint32_t kFrameMax = 256 << 10;  // the largest DATA frame

  // Returns whether a call must be refused because the connection would hold `bytes`.
  bool IsFullWith(size_t bytes) const {
    return options_.is_full_with && options_.is_full_with(bytes);
  }
  void Add(Stream* stream, int32_t id);
  void Close(Stream* stream);
  void WantToSend();
  void Respond(Stream* stream);
  void RespondToContinue(const Stream& stream);
  void RespondPlainly(Stream* stream, int http_status, const Fields& fields);
  void SubmitTrailers(const Stream& stream, bool has_headers);

  const Options options_;
  const std::unique_ptr<ByteStream> bytes_;
  GoawayFilter goaway_filter_;
  nghttp2_session* session_ = nullptr;
  Stream* first_ = nullptr;
  size_t streams_ = 0;
  size_t header_bytes_ = 0;  // the size of the headers that are arriving
  size_t received_bytes_ = 0;
  size_t unsent_bytes_ = 0;   // of the streams that are not exempt
  size_t others_share_ = 0;   // the sum of Stream::others_share_ over all streams
  size_t unpack_budget_ = 0;  // bytes that this call of Receive may still unpack
  bool has_begun_ = false;
  bool waits_for_ping_ = false;
  ByteQueue output_;
  bool is_blocked_ = false;
  bool is_favored_ = false;
  bool keeps_buffers_ = true;
  bool is_busy_ = false;  // within Receive or Send
};

}  // namespace raftkv::rpc
