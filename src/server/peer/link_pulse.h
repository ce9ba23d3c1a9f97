// Tells a dead connection to a peer from a slow one.
//
// A ping can't do that, because it waits behind all that was sent before. Nor can TCP, if a proxy
// acknowledges the bytes. So the peer sends receipts while bytes arrive, also within a message, and
// only silence counts. A stream that gRPC's library reads gets none, and is judged by pings alone.
#pragma once

#include <chrono>
#include <optional>

namespace raftkv::server {

class LinkPulse {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Bytes that arrive get a receipt, unless the last one is younger than this.
  static constexpr std::chrono::milliseconds kReceiptPause{500};
  static constexpr std::chrono::seconds kSilenceMax{5};

  void OnSent(Time now) {
    if (last_receipt_ && now - *last_receipt_ >= kReceiptPause) Await(now);
  }
  void OnPing(Time now) {
    awaits_pong_ = true;
    Await(now);
  }
  void OnPong() {
    awaits_pong_ = false;
    awaited_since_.reset();
  }
  void OnReceipt(Time now) {
    last_receipt_ = now;
    awaited_since_.reset();
    if (awaits_pong_) Await(now);
  }

  bool awaits_pong() const { return awaits_pong_; }
  bool gets_receipts() const { return last_receipt_.has_value(); }
  // Returns since when a receipt is missing. A late pong alone proves nothing.
  std::optional<Time> stalled_since() const {
    return last_receipt_ ? awaited_since_ : std::nullopt;
  }
  bool IsDead(Time now) const { return awaited_since_ && now - *awaited_since_ >= kSilenceMax; }

 private:
  void Await(Time now) {
    if (!awaited_since_) awaited_since_ = now;
  }

  std::optional<Time> last_receipt_;
  std::optional<Time> awaited_since_;  // the peer owes a sign of life
  bool awaits_pong_ = false;
};

}  // namespace raftkv::server
