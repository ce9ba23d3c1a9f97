#include "rpc/connection.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "common/check.h"
#include "common/log.h"
#include "common/log_pause.h"
#include "rpc/event_loop.h"

namespace raftkv::rpc {
namespace {

// What is prepared for the socket at a time.
constexpr size_t kOutputMax = 256 << 10;
// After sending so much, the thread turns to other work, even if the other side reads as fast.
constexpr size_t kSentAtOnceMax = 1 << 20;
// How much the other side may send ahead on all calls together, at least.
constexpr int32_t kConnectionWindow = 16 << 20;
// A client may cancel so many calls at once, and so many a second. Others are cut off, since each
// call that was begun costs the server some work (CVE-2023-44487).
constexpr uint64_t kResetsAtOnce = 10'000;
constexpr uint64_t kResetsPerSecond = 1'000;
// Into how many more frames the headers of a call may be split.
constexpr size_t kContinuationsMax = 32;

nghttp2_nv Field(std::string_view name, std::string_view value, bool is_kept = false) {
  const uint8_t flags =
      is_kept ? NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE : NGHTTP2_NV_FLAG_NONE;
  return {reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
          reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(), value.size(),
          flags};
}

}  // namespace

// --- What nghttp2 calls -----------------------------------------------------------------------

struct Connection::Callbacks {
  static Connection* Of(void* connection) { return static_cast<Connection*>(connection); }
  static Stream* Find(nghttp2_session* session, int32_t id) {
    return static_cast<Stream*>(nghttp2_session_get_stream_user_data(session, id));
  }

  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
    Connection* const connection = Of(self);
    connection->header_bytes_ = 0;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    const bool is_full =
        connection->IsFullWith(connection->received_bytes_ + connection->unsent_bytes_);
    Stream* const stream = is_full ? nullptr : connection->options_.accept();
    if (stream == nullptr) {
      return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                       NGHTTP2_REFUSED_STREAM);
    }
    connection->Add(stream, frame->hd.stream_id);
    return nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, stream);
  }

  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name,
                      size_t name_size, const uint8_t* value, size_t value_size, uint8_t,
                      void* self) {
    Connection* const connection = Of(self);
    // What HTTP/2 counts (RFC 9113, 6.5.2).
    connection->header_bytes_ += name_size + value_size + 32;
    Stream* const stream = Find(session, frame->hd.stream_id);
    if (stream == nullptr || connection->header_bytes_ > connection->options_.header_bytes_max) {
      return 0;
    }
    const std::string_view name_text(reinterpret_cast<const char*>(name), name_size);
    const std::string_view value_text(reinterpret_cast<const char*>(value), value_size);
    if (frame->headers.cat != NGHTTP2_HCAT_HEADERS) stream->headers_.Read(name_text, value_text);
    stream->OnField(name_text, value_text);
    return 0;
  }

  static int OnFrame(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
    Of(self)->has_begun_ = true;
    if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) {
      Of(self)->waits_for_ping_ = false;
    }
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    Stream* const stream = Find(session, frame->hd.stream_id);
    if (stream == nullptr) return 0;
    if (frame->hd.type == NGHTTP2_HEADERS) {
      stream->CountKept(static_cast<ptrdiff_t>(
          std::min(Of(self)->header_bytes_, Of(self)->options_.header_bytes_max)));
      if (Of(self)->header_bytes_ > Of(self)->options_.header_bytes_max) {
        stream->Refuse(kResourceExhaustedCode, "the call's metadata is too long");
      } else if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        stream->BeginCall();
      } else if (frame->headers.cat != NGHTTP2_HCAT_HEADERS) {
        stream->OnHeaders();
      }
    }
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
      stream->is_half_closed_ = true;
      if (stream->prefix_bytes_ != 0) {
        stream->Refuse(kInternalCode, "the call ended within a message");
      }
      if (!stream->is_finished()) stream->OnMessagesEnd();
    }
    return 0;
  }

  static int OnData(nghttp2_session* session, uint8_t, int32_t id, const uint8_t* data, size_t size,
                    void*) {
    nghttp2_session_consume_connection(session, size);
    Stream* const stream = Find(session, id);
    if (stream != nullptr && stream->is_held_) {
      stream->held_bytes_ += size;
    } else {
      nghttp2_session_consume_stream(session, id, size);
    }
    if (stream != nullptr) stream->Read({reinterpret_cast<const char*>(data), size});
    return 0;
  }

  static int OnClose(nghttp2_session* session, int32_t id, uint32_t, void* self) {
    if (Stream* const stream = Find(session, id)) Of(self)->Close(stream);
    return 0;
  }

  static int OnFrameSent(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR) {
      LogEnd(frame->goaway.error_code);
    }
    // A server that has answered needs no more of the request (RFC 9113, 8.1).
    if (Of(self)->options_.side != Side::kServer ||
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0 ||
        (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)) {
      return 0;
    }
    const Stream* const stream = Find(session, frame->hd.stream_id);
    if (stream == nullptr || stream->is_half_closed_ || stream->takes_rest_) return 0;
    return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                     NGHTTP2_NO_ERROR);
  }

  // Says why a connection ends, since the other side may not.
  static void LogEnd(uint32_t error) {
    static LogPause log_pause;
    if (!log_pause.Over()) return;
    // A field of more than 64 KiB has no other error.
    LogWarning("ended an HTTP/2 connection: {}", error == NGHTTP2_COMPRESSION_ERROR
                                                     ? "a call's metadata is damaged or too long"
                                                     : nghttp2_http2_strerror(error));
  }

  static ssize_t FrameSize(nghttp2_session*, uint8_t, int32_t, int32_t session_window,
                           int32_t stream_window, uint32_t frame_max, void* self) {
    // nghttp2 enlarges its buffer to any size above the usual one, and never shrinks it.
    constexpr uint32_t kUsualFrameBytes = 16 << 10;
    if (!Of(self)->keeps_buffers_) frame_max = kUsualFrameBytes;
    return std::min(
        {session_window, stream_window, static_cast<int32_t>(std::min(frame_max, kFrameMax))});
  }

  // Says how much can be sent. SendMessages then sends it.
  static ssize_t HasMessages(nghttp2_session*, int32_t, uint8_t*, size_t size, uint32_t* flags,
                             nghttp2_data_source* source, void* self) {
    auto* const stream = static_cast<Stream*>(source->ptr);
    const size_t unsent = stream->unsent_.size();
    if (unsent == 0 && !stream->is_ended_) {
      stream->is_deferred_ = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (unsent <= size && stream->is_ended_) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (Of(self)->options_.side == Side::kServer && !stream->is_plain_) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        Of(self)->SubmitTrailers(*stream, /*has_headers=*/true);
      }
    }
    return static_cast<ssize_t>(std::min(unsent, size));
  }

  static int SendMessages(nghttp2_session*, nghttp2_frame*, const uint8_t* frame_header,
                          size_t size, nghttp2_data_source* source, void* self) {
    constexpr size_t kFrameHeaderBytes = 9;
    Connection* const connection = Of(self);
    if (connection->output_.size() >= kOutputMax) return NGHTTP2_ERR_WOULDBLOCK;
    connection->output_.Add({reinterpret_cast<const char*>(frame_header), kFrameHeaderBytes});
    auto* const stream = static_cast<Stream*>(source->ptr);
    stream->unsent_.MoveTo(size, &connection->output_, connection->bytes_->gathers());
    if (!connection->keeps_buffers_) stream->unsent_.FreeSpare();
    if (!stream->is_exempt_) connection->unsent_bytes_ -= size;
    const size_t others_share = std::min(size, stream->others_share_);
    stream->others_share_ -= others_share;
    connection->others_share_ -= others_share;
    if (size > 0 && stream->unsent_.empty()) stream->OnSent();
    return 0;
  }

  static nghttp2_session_callbacks* Make() {
    nghttp2_session_callbacks* callbacks = nullptr;
    RAFTKV_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0, "out of memory");
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, OnBeginHeaders);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, OnHeader);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, OnFrame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, OnData);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, OnClose);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, OnFrameSent);
    nghttp2_session_callbacks_set_data_source_read_length_callback(callbacks, FrameSize);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, SendMessages);
    return callbacks;
  }
  static nghttp2_option* MakeOptions() {
    nghttp2_option* options = nullptr;
    RAFTKV_CHECK(nghttp2_option_new(&options) == 0, "out of memory");
    // See HoldMessages.
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    // Clients need not keep to HTTP's rules: etcd's own of version 3.5.0 sends a host name with
    // characters that none has. Streams check the few fields that they use.
    nghttp2_option_set_no_http_messaging(options, 1);
    nghttp2_option_set_stream_reset_rate_limit(options, kResetsAtOnce, kResetsPerSecond);
    nghttp2_option_set_max_continuations(options, kContinuationsMax);
    // Until the server says how many calls it takes at a time.
    nghttp2_option_set_peer_max_concurrent_streams(options, 1 << 20);
    return options;
  }
};

// --- Connections ------------------------------------------------------------------------------

Connection::Connection(std::unique_ptr<ByteStream> bytes, Options options)
    : options_(std::move(options)), bytes_(std::move(bytes)) {
  // Never freed: all connections use them.
  static nghttp2_session_callbacks* const callbacks = Callbacks::Make();
  static nghttp2_option* const session_options = Callbacks::MakeOptions();
  const int made = options_.side == Side::kServer
                       ? nghttp2_session_server_new2(&session_, callbacks, this, session_options)
                       : nghttp2_session_client_new2(&session_, callbacks, this, session_options);
  RAFTKV_CHECK(made == 0, "out of memory");
  std::vector<nghttp2_settings_entry> settings = options_.settings;
  settings.push_back(
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, static_cast<uint32_t>(options_.stream_window)});
  settings.push_back({NGHTTP2_SETTINGS_MAX_FRAME_SIZE, kFrameMax});
  settings.push_back(
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, static_cast<uint32_t>(options_.header_bytes_max)});
  if (options_.side == Side::kClient) {
    settings.push_back({NGHTTP2_SETTINGS_ENABLE_PUSH, 0});
  } else {
    settings.push_back({NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, options_.calls_max});
  }
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0,
                                        std::max(kConnectionWindow, options_.stream_window));
}

Connection::~Connection() {
  is_busy_ = true;
  while (first_ != nullptr) Close(first_);
  nghttp2_session_del(session_);
}

void Connection::Add(Stream* stream, int32_t id) {
  stream->connection_ = this;
  stream->id_ = id;
  stream->next_ = first_;
  if (first_ != nullptr) first_->previous_ = stream;
  first_ = stream;
  ++streams_;
}

void Connection::Close(Stream* stream) {
  (stream->previous_ == nullptr ? first_ : stream->previous_->next_) = stream->next_;
  if (stream->next_ != nullptr) stream->next_->previous_ = stream->previous_;
  --streams_;
  received_bytes_ -= stream->arriving_.size() + stream->kept_bytes_;
  if (!stream->is_exempt_) unsent_bytes_ -= stream->unsent_.size();
  others_share_ -= stream->others_share_;
  stream->connection_ = nullptr;
  stream->OnClosed();
}

void Connection::WantToSend() {
  if (!is_busy_ && options_.wants_to_send) options_.wants_to_send();
}

bool Connection::Receive() {
  // Larger than what one call of ByteStream::Read needs, and touched only as far as it is filled.
  thread_local std::array<char, 64 << 10> buffer;
  // Clients that send much must not keep others waiting.
  constexpr int kReadsMax = 2;
  // Nor may those whose few bytes unpack to very many.
  constexpr size_t kUnpackedMax = 8 << 20;
  unpack_budget_ = kUnpackedMax;
  is_busy_ = true;
  bool is_open = true;
  for (int i = 0; is_open && i < kReadsMax; ++i) {
    const std::optional<size_t> size = bytes_->Read(buffer.data(), buffer.size());
    if (!size || *size == 0) {
      is_open = size.has_value();
      break;
    }
    if (options_.side == Side::kServer) goaway_filter_.Apply({buffer.data(), *size});
    is_open = nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(buffer.data()),
                                       *size) >= 0;
    if (*size < buffer.size()) break;
  }
  is_busy_ = false;
  return is_open;
}

bool Connection::Send() {
  // The client begins the TLS handshake.
  if (options_.side == Side::kServer && !bytes_->is_open()) return true;
  is_busy_ = true;
  is_blocked_ = false;
  bool is_open = true;
  size_t sent_bytes = 0;
  while (is_open && !is_blocked_) {
    while (output_.size() < kOutputMax) {
      const uint8_t* data = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_, &data);
      if (size <= 0) {
        is_open = size == 0;
        break;
      }
      output_.Add({reinterpret_cast<const char*>(data), static_cast<size_t>(size)});
    }
    if (output_.empty()) break;
    // The socket is still writable, so the event loop comes back in its next round.
    is_blocked_ = sent_bytes >= kSentAtOnceMax;
    sent_bytes += output_.size();
    while (is_open && !is_blocked_ && !output_.empty()) {
      const std::optional<size_t> sent = bytes_->WriteFrom(output_);
      is_open = sent.has_value();
      is_blocked_ = sent == 0;
      if (is_open) output_.Pop(*sent);
    }
  }
  is_busy_ = false;
  if (!keeps_buffers_) output_.FreeSpare();
  if (!is_open) return false;
  return is_blocked_ || nghttp2_session_want_read(session_) != 0 ||
         nghttp2_session_want_write(session_) != 0;
}

uint32_t Connection::events() const {
  // With TLS, it may be necessary to read before more can be written, and the other way round.
  return ToEpoll(bytes_->EventsToRead() | (is_blocked_ ? bytes_->EventsToWrite() : 0));
}

bool Connection::Call(Stream* stream, std::string_view path, std::string_view host,
                      const Fields& metadata) {
  // Without this, nghttp2 would take the call, and cut it off as soon as it is to be sent.
  if (nghttp2_session_check_request_allowed(session_) == 0) return false;
  std::vector<nghttp2_nv> fields = {Field(":method", "POST", true),
                                    Field(":scheme", "http", true),
                                    Field(":path", path),
                                    Field(":authority", host),
                                    Field("te", "trailers", true),
                                    Field("content-type", "application/grpc", true),
                                    Field("user-agent", "raftkv", true)};
  for (const auto& [name, value] : metadata) fields.push_back(Field(name, value));
  nghttp2_data_provider messages{{.ptr = stream}, Callbacks::HasMessages};
  const int32_t id =
      nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &messages, stream);
  if (id < 0) return false;
  Add(stream, id);
  WantToSend();
  return true;
}

// Begins the answer to a call. Its messages follow as they are sent.
void Connection::Respond(Stream* stream) {
  static const nghttp2_nv headers[] = {Field(":status", "200", true),
                                       Field("content-type", "application/grpc", true),
                                       Field("grpc-accept-encoding", kAcceptedEncodings, true)};
  if (stream->is_ended_ && stream->unsent_.empty()) {
    SubmitTrailers(*stream, /*has_headers=*/false);
    return;
  }
  const nghttp2_data_provider messages{{.ptr = stream}, Callbacks::HasMessages};
  // Only a client that compresses needs to be told the encodings.
  const size_t count = std::size(headers) - (stream->headers_.encoding == Encoding::kIdentity);
  nghttp2_submit_response(session_, stream->id_, headers, count, &messages);
}

void Connection::RespondToContinue(const Stream& stream) {
  static const nghttp2_nv status = Field(":status", "100", true);
  nghttp2_submit_headers(session_, NGHTTP2_FLAG_NONE, stream.id_, nullptr, &status, 1, nullptr);
}

void Connection::RespondPlainly(Stream* stream, int http_status, const Fields& fields) {
  const std::string status = std::to_string(http_status);
  std::vector<nghttp2_nv> all = {Field(":status", status)};
  for (const auto& [name, value] : fields) all.push_back(Field(name, value));
  const nghttp2_data_provider body{{.ptr = stream}, Callbacks::HasMessages};
  nghttp2_submit_response(session_, stream->id_, all.data(), all.size(), &body);
}

// Ends the answer. If no header fields have been sent, because there is no message, they come with
// the trailers.
void Connection::SubmitTrailers(const Stream& stream, bool has_headers) {
  static const nghttp2_nv ok = Field("grpc-status", "0", true);
  if (has_headers && stream.code_ == kOkCode && stream.trailers_.empty()) {
    nghttp2_submit_trailer(session_, stream.id_, &ok, 1);
    return;
  }
  std::vector<nghttp2_nv> fields;
  const std::string http_status = std::to_string(stream.http_status_);
  if (!has_headers) {
    fields = {Field(":status", http_status), Field("content-type", "application/grpc", true)};
    if (stream.headers_.encoding != Encoding::kIdentity) {
      fields.push_back(Field("grpc-accept-encoding", kAcceptedEncodings, true));
    }
  }
  const std::string code = std::to_string(stream.code_);
  fields.push_back(Field("grpc-status", code));
  const std::string message = EncodeStatusMessage(stream.code_message_);
  if (!message.empty()) fields.push_back(Field("grpc-message", message));
  for (const auto& [name, value] : stream.trailers_) fields.push_back(Field(name, value));
  if (has_headers) {
    nghttp2_submit_trailer(session_, stream.id_, fields.data(), fields.size());
  } else {
    nghttp2_submit_response(session_, stream.id_, fields.data(), fields.size(), nullptr);
  }
}

void Connection::Ping() {
  waits_for_ping_ = true;
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
  WantToSend();
}

void Connection::RefuseCalls() {
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE,
                        nghttp2_session_get_last_proc_stream_id(session_), NGHTTP2_NO_ERROR,
                        nullptr, 0);
  WantToSend();
}

}  // namespace raftkv::rpc
