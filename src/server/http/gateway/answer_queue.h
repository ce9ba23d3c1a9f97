// Turns the answers and the end of a call into pieces of an HTTP answer, one at a time.
#pragma once

#include <condition_variable>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "common/encoded_message.h"
#include "common/status.h"
#include "server/http/http_handler.h"

namespace raftkv::server {

// The call and the connection hold it, and each may end first. Thread-safe.
class AnswerQueue : public std::enable_shared_from_this<AnswerQueue> {
 public:
  // `in_lines`: any number of messages may come.
  AnswerQueue(HttpStream::OnPiece on_piece, bool in_lines)
      : on_piece_(std::move(on_piece)), in_lines_(in_lines) {}

  // Adds a piece that is only a head.
  void Begin(HttpHead head);
  // `is_quick` is as in HttpStream::OnPiece.
  void Add(std::function<std::string()> to_json, bool is_quick);
  // Adds a piece that is made elsewhere, such as the whole answer of a call with one response.
  void Push(std::function<HttpAnswer()> make, bool is_quick);
  // Adds a WatchResponse with deferred events. It is never the first message of its stream.
  void AddLarge(EncodedMessage events);
  // Does nothing for an OK status if the one answer that there was has said it all.
  void End(const Status& status);

  // Says that the client has taken a piece.
  void Next();
  void Leave();
  // Waits until all pieces were taken. Returns false when the client has gone.
  bool WaitUntilTaken();

 private:
  struct Waiting {
    std::function<HttpAnswer()> make;
    bool is_quick;
  };

  void SendNext();
  HttpAnswer Piece(std::string body, HttpAnswer::End end);

  std::mutex mutex_;
  std::condition_variable taken_;
  HttpStream::OnPiece on_piece_;  // null: the client has gone
  std::list<Waiting> pieces_;
  bool sending_ = false;
  const bool in_lines_;
  bool has_head_ = false;  // used by the pieces only, which are made one after the other
};

}  // namespace raftkv::server
