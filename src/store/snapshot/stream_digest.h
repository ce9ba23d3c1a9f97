// Computes the digest that shows whether a snapshot has arrived whole.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "store/snapshot/sha256.h"

struct XXH3_state_s;

namespace raftkv::store {

enum class DigestKind : uint8_t {
  // What files hold.
  kSha256,
  // XXH3's 128 bits, big-endian, and then zeros. It finds accidental damage at far less cost.
  // It is only for transfers, and is never stored.
  kQuick,
};

// Not thread-safe.
class StreamDigest {
 public:
  explicit StreamDigest(DigestKind kind = DigestKind::kSha256);

  void Update(std::string_view bytes);
  // Returns the digest of everything so far and of `more`. Both kinds have kSha256Bytes.
  std::string Digest(std::string_view more = {}) const;

 private:
  struct Free {
    void operator()(XXH3_state_s* state) const;
  };
  using QuickState = std::unique_ptr<XXH3_state_s, Free>;
  static QuickState NewQuickState();

  QuickState quick_;  // null: sha256_ is used
  Sha256 sha256_;
};

}  // namespace raftkv::store
