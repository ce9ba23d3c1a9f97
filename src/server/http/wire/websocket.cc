#include "server/http/wire/websocket.h"

#include <openssl/sha.h>
#include <wslay/wslay.h>

#include <array>
#include <cstdint>
#include <utility>

#include "common/check.h"
#include "common/formats/base64.h"

namespace raftkv::server {

std::optional<HttpRefusal> CheckWebSocket(const HttpRequest& request) {
  const std::string* const version = request.Header("sec-websocket-version");
  if (version != nullptr && *version == "13" && request.Header("sec-websocket-key") != nullptr) {
    return std::nullopt;
  }
  return HttpRefusal{
      400, "invalid_argument",
      "a WebSocket needs the headers Sec-WebSocket-Version: 13 and Sec-WebSocket-Key"};
}

HttpHead AcceptWebSocket(const HttpRequest& request) {
  const std::string key =
      *request.Header("sec-websocket-key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(key.data()), key.size(), digest.data());
  HttpHead head{101, "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: " +
                         ToBase64({reinterpret_cast<const char*>(digest.data()), digest.size()}) +
                         "\r\n"};
  // A browser gives up unless one of the protocols that it has offered is named.
  const std::string* const protocols = request.Header("sec-websocket-protocol");
  if (protocols != nullptr && protocols->starts_with("Bearer")) {
    head.fields += "Sec-WebSocket-Protocol: Bearer\r\n";
  }
  return head;
}

struct WebSocket::Callbacks {
  static ssize_t Receive(wslay_event_context* context, uint8_t* buffer, size_t size, int,
                         void* self) {
    std::string_view& input = static_cast<WebSocket*>(self)->input_;
    // A message in tiny frames takes far more than its length.
    if (const auto* socket = static_cast<WebSocket*>(self);
        socket->unfinished_bytes_ > 2 * socket->message_bytes_max_ + (64 << 10)) {
      wslay_event_set_error(context, WSLAY_ERR_CALLBACK_FAILURE);
      return -1;
    }
    if (input.empty()) {
      wslay_event_set_error(context, WSLAY_ERR_WOULDBLOCK);
      return -1;
    }
    const size_t copied = input.copy(reinterpret_cast<char*>(buffer), size);
    input.remove_prefix(copied);
    return static_cast<ssize_t>(copied);
  }

  static ssize_t Send(wslay_event_context*, const uint8_t* bytes, size_t size, int, void* self) {
    static_cast<WebSocket*>(self)->output_->append(reinterpret_cast<const char*>(bytes), size);
    return static_cast<ssize_t>(size);
  }

  static ssize_t ReadPart(wslay_event_context*, uint8_t* buffer, size_t size,
                          const wslay_event_msg_source*, int* is_end, void* self) {
    auto* const socket = static_cast<WebSocket*>(self);
    const size_t copied =
        socket->part_.copy(reinterpret_cast<char*>(buffer), size, socket->part_sent_);
    socket->part_sent_ += copied;
    if (socket->part_sent_ == socket->part_.size()) {
      std::string().swap(socket->part_);
      socket->part_sent_ = 0;
      *is_end = socket->is_within_message_ ? 0 : 1;
    }
    return static_cast<ssize_t>(copied);
  }

  static void OnFrame(wslay_event_context*, const wslay_event_on_frame_recv_start_arg* frame,
                      void* self) {
    constexpr size_t kBytesPerFrame = 128;  // the library allocates for each
    if (wslay_is_ctrl_frame(frame->opcode) != 0) return;
    static_cast<WebSocket*>(self)->unfinished_bytes_ += frame->payload_length + kBytesPerFrame;
  }

  static void OnMessage(wslay_event_context*, const wslay_event_on_msg_recv_arg* message,
                        void* self) {
    if (wslay_is_ctrl_frame(message->opcode) != 0) return;
    static_cast<WebSocket*>(self)->unfinished_bytes_ = 0;
    if (message->msg_length == 0) return;
    static_cast<WebSocket*>(self)->messages_.emplace_back(
        reinterpret_cast<const char*>(message->msg), message->msg_length);
  }
};

WebSocket::WebSocket(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {
  const wslay_event_callbacks callbacks{.recv_callback = Callbacks::Receive,
                                        .send_callback = Callbacks::Send,
                                        .on_frame_recv_start_callback = Callbacks::OnFrame,
                                        .on_msg_recv_callback = Callbacks::OnMessage};
  RAFTKV_CHECK(wslay_event_context_server_init(&context_, &callbacks, this) == 0, "out of memory");
  wslay_event_config_set_max_recv_msg_length(context_, message_bytes_max);
}

WebSocket::~WebSocket() { wslay_event_context_free(context_); }

std::vector<std::string> WebSocket::Read(std::string_view bytes) {
  input_ = bytes;
  // The library may return before it has asked for all of the input.
  do {
    has_failed_ = has_failed_ || wslay_event_recv(context_) != 0;
  } while (!has_failed_ && !input_.empty() && wslay_event_want_read(context_) != 0);
  input_ = {};
  return std::exchange(messages_, {});
}

void WebSocket::Send(std::string_view text, bool ends_message) {
  const bool begins_message = !std::exchange(is_within_message_, !ends_message);
  if (!begins_message || !ends_message) {
    part_ += text;
    const wslay_event_fragmented_msg parts{WSLAY_TEXT_FRAME, {}, Callbacks::ReadPart};
    if (begins_message) (void)wslay_event_queue_fragmented_msg(context_, &parts);
    return;
  }
  const wslay_event_msg message{WSLAY_TEXT_FRAME, reinterpret_cast<const uint8_t*>(text.data()),
                                text.size()};
  (void)wslay_event_queue_msg(context_, &message);  // fails only once the socket is being closed
}

void WebSocket::Close() { closes_ = true; }

bool WebSocket::Flush(std::string* out) {
  output_ = out;
  has_failed_ = wslay_event_send(context_) != 0 || has_failed_;
  // Only now, because the library would let the closing frame overtake the messages.
  if (closes_ && wslay_event_queue_close(context_, WSLAY_CODE_NORMAL_CLOSURE, nullptr, 0) == 0) {
    has_failed_ = wslay_event_send(context_) != 0 || has_failed_;
  }
  output_ = nullptr;
  return !has_failed_ && wslay_event_get_close_sent(context_) == 0;
}

}  // namespace raftkv::server
