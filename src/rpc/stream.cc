// Implements the class Stream of connection.h.
#include <algorithm>
#include <cstring>
#include <utility>

#include "common/etcd_errors.h"
#include "rpc/connection.h"
#include "rpc/unpack.h"
#include "server/admission/rooms/memory_budget.h"

namespace raftkv::rpc {
namespace {

constexpr size_t kPrefixBytes = 5;  // whether the message is compressed, and its size
// A message's buffer grows in large steps, since each step copies it. But the announced size may be a
// lie, so at most this many times what has arrived is reserved.
constexpr size_t kReserveFactor = 4;

}  // namespace

void Stream::BeginCall() {
  if (!headers_.has_grpc_content_type) {
    takes_rest_ = is_plain_ = TakesPlainRequest();
    if (is_plain_) return;
    // Other clients than gRPC's would take the usual status, 200, for a success.
    http_status_ = 415;
    Finish(kInvalidArgumentCode, "this path is for gRPC: content-type must be application/grpc");
  } else if (!headers_.is_post) {
    http_status_ = 405;
    Finish(kInternalCode, "the method of a gRPC call must be POST", {{"allow", "POST"}});
  } else if (headers_.encoding == Encoding::kUnknown) {
    Finish(kUnimplementedCode, "this grpc-encoding is not supported; use gzip, deflate or none");
  } else {
    OnHeaders();
  }
}

void Stream::Read(std::string_view data) {
  if (is_plain_) {
    if (is_finished()) return;
    if (!connection_->IsFullWith(connection_->received_bytes_) &&
        (kept_bytes_ <= MemoryBudget::kSmallBytes || connection_->HasRoomFor(data.size()))) {
      return OnMessage(std::string(data));
    }
    http_status_ = 429;
    takes_rest_ = false;
    return Finish(kResourceExhaustedCode, "the requests on this connection take too much memory");
  }
  OnBytes();
  while (!data.empty() && !is_finished()) {
    if (prefix_bytes_ < kPrefixBytes) {
      const size_t taken = std::min(kPrefixBytes - prefix_bytes_, data.size());
      std::memcpy(prefix_ + prefix_bytes_, data.data(), taken);
      prefix_bytes_ += taken;
      data.remove_prefix(taken);
      if (prefix_bytes_ < kPrefixBytes) return;
      message_bytes_ =
          static_cast<uint32_t>(prefix_[1]) << 24 | prefix_[2] << 16 | prefix_[3] << 8 | prefix_[4];
      const size_t max = connection_->options_.message_bytes_max;
      if (message_bytes_ > max) {
        Refuse(kResourceExhaustedCode, "received message larger than max (" +
                                           std::to_string(message_bytes_) + " vs. " +
                                           std::to_string(max) + ")");
        return;
      }
    }
    // The message itself does not count here, so that one of any allowed size can arrive.
    if (connection_->IsFullWith(connection_->received_bytes_ - arriving_.size())) {
      Refuse(kResourceExhaustedCode, "the messages on this connection take too much memory");
      return;
    }
    const size_t taken = std::min(message_bytes_ - arriving_.size(), data.size());
    if (message_bytes_ > MemoryBudget::kSmallBytes && !connection_->HasRoomFor(taken)) {
      connection_->received_bytes_ -= std::exchange(arriving_, std::string()).size();
      Refuse(kResourceExhaustedCode, ErrTooManyRequests().message());
      return;
    }
    if (const size_t arrived = arriving_.size() + taken; arrived > arriving_.capacity()) {
      arriving_.reserve(std::min<size_t>(message_bytes_, arrived * kReserveFactor));
    }
    arriving_ += data.substr(0, taken);
    connection_->received_bytes_ += taken;
    data.remove_prefix(taken);
    if (arriving_.size() < message_bytes_) return;
    connection_->received_bytes_ -= message_bytes_;
    if (Traffic* traffic = connection_->options_.traffic) traffic->received.Add(message_bytes_);
    prefix_bytes_ = 0;
    if (prefix_[0] == 0) {
      OnMessage(std::exchange(arriving_, std::string()));
    } else if (prefix_[0] == 1) {
      ReadCompressed(std::exchange(arriving_, std::string()));
    } else {
      arriving_ = std::string();
      Refuse(kInternalCode, "the compressed flag of a message is neither 0 nor 1");
    }
  }
}

void Stream::ReadCompressed(std::string_view packed) {
  const size_t max = std::min(connection_->options_.message_bytes_max, connection_->unpack_budget_);
  StatusOr<std::string> message = Unpack(packed, headers_.encoding, max);
  connection_->unpack_budget_ -= message.ok() ? message->size() : max;
  if (message.ok()) {
    if (message->size() > MemoryBudget::kSmallBytes && !connection_->HasRoomFor(message->size()))
      return Refuse(kResourceExhaustedCode, ErrTooManyRequests().message());
    OnMessage(*std::move(message));
    return;
  }
  const bool is_too_large = message.status().code() == Code::kResourceExhausted;
  Refuse(is_too_large ? kResourceExhaustedCode : kInternalCode, message.status().message());
}

void Stream::CountKept(ptrdiff_t bytes) {
  if (connection_ == nullptr) return;
  kept_bytes_ += bytes;
  connection_->received_bytes_ += bytes;
}

bool Stream::is_finished() const {
  return is_ended_ && connection_->options_.side == Connection::Side::kServer;
}

void Stream::Refuse(int code, const std::string& message) {
  if (connection_->options_.side == Connection::Side::kServer) {
    // Only the head of a plain request can be refused here, because it is too long.
    if (!headers_.has_grpc_content_type && !is_ended_) http_status_ = 431;
    Finish(code, message);
  } else {
    Cancel();
  }
}

void Stream::AddPrefix(size_t size) {
  if (Traffic* traffic = connection_->options_.traffic) traffic->sent.Add(size);
  const char prefix[kPrefixBytes] = {0, static_cast<char>(size >> 24),
                                     static_cast<char>(size >> 16), static_cast<char>(size >> 8),
                                     static_cast<char>(size)};
  unsent_.Add({prefix, kPrefixBytes});
}

void Stream::BeginMessage(size_t size) {
  if (connection_ == nullptr || is_ended_) return;
  AddPrefix(size);
  owed_bytes_ = size;
  if (!is_exempt_) connection_->unsent_bytes_ += kPrefixBytes;
  Resume();
}

void Stream::ContinueMessage(const SharedBytes& bytes) {
  if (connection_ == nullptr || is_ended_) return;
  unsent_.Add(bytes);
  owed_bytes_ -= bytes->size();
  if (!is_exempt_) connection_->unsent_bytes_ += bytes->size();
  is_ended_ = ends_after_message_ && owed_bytes_ == 0;
  Resume();
}

void Stream::Send(const EncodedMessage& message) {
  if (connection_ == nullptr || is_ended_) return;
  RAFTKV_CHECK(message.deferred.empty() && owed_bytes_ == 0, "a message would lack some bytes");
  const size_t unsent = unsent_.size();
  AddPrefix(message.size());
  unsent_.Add(message.head);
  for (const auto& bytes : message.rest) {
    const size_t others_share = is_exempt_ ? 0 : bytes->size() - bytes->size() / bytes.use_count();
    others_share_ += others_share;
    connection_->others_share_ += others_share;
    unsent_.Add(bytes);
  }
  if (!is_exempt_) connection_->unsent_bytes_ += unsent_.size() - unsent;
  Resume();
}

void Stream::SendHead(int http_status, const Fields& fields) {
  if (connection_ == nullptr || std::exchange(has_headers_, true)) return;
  connection_->RespondPlainly(this, http_status, fields);
  connection_->WantToSend();
}

void Stream::SendContinue() {
  if (connection_ != nullptr) connection_->RespondToContinue(*this);
}

void Stream::SendBody(std::string bytes) {
  if (connection_ == nullptr || is_ended_) return;
  if (!is_exempt_) connection_->unsent_bytes_ += bytes.size();
  unsent_.Add(std::make_shared<const std::string>(std::move(bytes)));
  Resume();
}

void Stream::Finish(int code, std::string_view message, const Fields& trailers) {
  if (connection_ == nullptr || is_ended_) return;
  code_ = code;
  code_message_ = message;
  trailers_ = trailers;
  ends_after_message_ = code == kOkCode && owed_bytes_ > 0;
  if (!ends_after_message_) EndMessages();
}

void Stream::EndMessages() {
  if (connection_ == nullptr || is_ended_) return;
  is_ended_ = true;
  Resume();
}

void Stream::Resume() {
  if (connection_->options_.side == Connection::Side::kServer && !has_headers_) {
    has_headers_ = true;
    connection_->Respond(this);
  } else if (std::exchange(is_deferred_, false)) {
    nghttp2_session_resume_data(connection_->session_, id_);
  }
  connection_->WantToSend();
}

void Stream::RefuseRest() {
  takes_rest_ = false;
  if (connection_ == nullptr) return;
  if (nghttp2_session_get_stream_local_close(connection_->session_, id_) != 1) return;
  nghttp2_submit_rst_stream(connection_->session_, NGHTTP2_FLAG_NONE, id_, NGHTTP2_NO_ERROR);
  connection_->WantToSend();
}

void Stream::Cancel() {
  if (connection_ == nullptr) return;
  nghttp2_submit_rst_stream(connection_->session_, NGHTTP2_FLAG_NONE, id_, NGHTTP2_CANCEL);
  // If the socket is not read, the reset can't leave, so free the messages now. nghttp2 may have
  // begun a frame, for which enough must stay. One byte more keeps that from looking like the end.
  if (is_exempt_ && unsent_.size() > Connection::kFrameMax + 1) {
    ByteQueue kept;
    while (kept.size() <= Connection::kFrameMax) {
      const std::string_view bytes =
          unsent_.Front().substr(0, Connection::kFrameMax + 1 - kept.size());
      kept.Add(bytes);
      unsent_.Pop(bytes.size());
    }
    unsent_ = std::move(kept);
  }
  connection_->WantToSend();
}

void Stream::HoldMessages(bool hold) {
  is_held_ = hold;
  if (hold || held_bytes_ == 0 || connection_ == nullptr) return;
  nghttp2_session_consume_stream(connection_->session_, id_, std::exchange(held_bytes_, 0));
  connection_->WantToSend();
}

}  // namespace raftkv::rpc
