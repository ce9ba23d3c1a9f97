#include "server/http/gateway/answer_queue.h"

#include <string_view>

#include "server/http/gateway/long_json.h"
#include "server/http/gateway/messages.h"

namespace raftkv::server {
namespace {

std::string JsonLine(std::string_view field, std::string text) {
  text.insert(0, "{\"" + std::string(field) + "\":").append("}\n");
  return text;
}

}  // namespace

void AnswerQueue::Begin(HttpHead head) {
  Push(
      [this, head = std::move(head)] {
        has_head_ = true;
        return HttpAnswer{.head = head, .end = HttpAnswer::End::kMore};
      },
      /*is_quick=*/true);
}

void AnswerQueue::Add(std::function<std::string()> to_json, bool is_quick) {
  Push(
      [this, to_json = std::move(to_json)] {
        if (!in_lines_) return JsonAnswer(200, to_json());
        return Piece(JsonLine("result", to_json()), HttpAnswer::End::kMore);
      },
      is_quick);
}

void AnswerQueue::AddLarge(EncodedMessage events) {
  Push(
      [events = std::move(events)] {
        return MessageInParts(EventsAsJsonLine(events), [](const Status& status) {
          return HttpAnswer{.body = JsonLine("error", GatewayStreamError(status))};
        });
      },
      /*is_quick=*/false);
}

void AnswerQueue::End(const Status& status) {
  if (status.ok() && !in_lines_) return;
  Push(
      [this, status] {
        if (status.ok()) return Piece("", HttpAnswer::End::kComplete);
        if (!has_head_ || !in_lines_) return GatewayErrorAnswer(status);
        return Piece(JsonLine("error", GatewayStreamError(status)), HttpAnswer::End::kComplete);
      },
      /*is_quick=*/true);
}

HttpAnswer AnswerQueue::Piece(std::string body, HttpAnswer::End end) {
  HttpAnswer piece{.body = std::move(body), .end = end};
  // Without that header, nginx would hold events back until its buffer is full.
  if (!std::exchange(has_head_, true)) {
    piece.head = HttpHead{200, std::string(kJsonFields) + "X-Accel-Buffering: no\r\n"};
  }
  return piece;
}

void AnswerQueue::Next() {
  std::lock_guard lock(mutex_);
  sending_ = false;
  taken_.notify_all();
  SendNext();
}

void AnswerQueue::Leave() {
  std::lock_guard lock(mutex_);
  on_piece_ = nullptr;
  taken_.notify_all();
}

bool AnswerQueue::WaitUntilTaken() {
  std::unique_lock lock(mutex_);
  taken_.wait(lock, [this] { return on_piece_ == nullptr || (pieces_.empty() && !sending_); });
  return on_piece_ != nullptr;
}

void AnswerQueue::Push(std::function<HttpAnswer()> make, bool is_quick) {
  std::lock_guard lock(mutex_);
  pieces_.push_back({std::move(make), is_quick});
  SendNext();
}

// Needs the mutex.
void AnswerQueue::SendNext() {
  if (sending_ || pieces_.empty() || on_piece_ == nullptr) return;
  sending_ = true;
  Waiting& next = pieces_.front();
  // The piece is made on another thread, perhaps after the call and the connection have ended.
  on_piece_([self = shared_from_this(), make = std::move(next.make)] { return make(); },
            next.is_quick);
  pieces_.pop_front();
}

}  // namespace raftkv::server
