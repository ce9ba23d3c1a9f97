// Passes the pieces that a call produces to an HttpStream's server, one at a time.
#pragma once

#include <condition_variable>
#include <functional>
#include <list>
#include <mutex>
#include <utility>

#include "server/http/http_handler.h"

namespace raftkv::server {

// The call and the connection hold it, and each may end first. Thread-safe.
class PieceQueue {
 public:
  // Makes a piece, on another thread, and perhaps after the call and the connection have ended. The
  // first piece needs a head.
  using Make = std::function<HttpAnswer(bool is_first)>;

  explicit PieceQueue(HttpStream::OnPiece on_piece) : on_piece_(std::move(on_piece)) {}

  // `is_quick` is as in HttpStream::OnPiece.
  void Push(Make make, bool is_quick);

  // Says that the client has taken a piece.
  void Next();
  void Leave();
  // Waits until all pieces were taken. Returns false when the client has gone.
  bool WaitUntilTaken();

 private:
  struct Waiting {
    Make make;
    bool is_quick;
  };

  void SendNext();

  std::mutex mutex_;
  std::condition_variable taken_;
  HttpStream::OnPiece on_piece_;  // null: the client has gone
  std::list<Waiting> pieces_;
  bool sending_ = false;
  bool is_first_ = true;
};

}  // namespace raftkv::server
