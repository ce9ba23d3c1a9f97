#include "server/auth/tokens.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <algorithm>
#include <utility>

#include "common/coding.h"
#include "common/etcd_errors.h"
#include "server/auth/base64url.h"
#include "server/auth/hmac.h"

namespace raftkv::server {
namespace {

constexpr uint8_t kVersion = 1;
constexpr size_t kNonceBytes = 8;
constexpr size_t kSignatureBytes = 32;
// Tokens beyond this number are checked anew each time.
constexpr size_t kKnownMax = 100'000;
constexpr auto kSweepEvery = std::chrono::seconds(10);

}  // namespace

// The content: u8 version, u64 seconds since 1970, a nonce, varint credential, the user's name.
std::string Tokens::Make(const store::AuthState& state, const store::Caller& caller,
                         Clock::time_point now) const {
  std::string content(1, static_cast<char>(kVersion));
  const auto since_1970 = std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch());
  AppendBigEndian64(&content, static_cast<uint64_t>(since_1970.count()));
  char nonce[kNonceBytes] = {};
  RAND_bytes(reinterpret_cast<unsigned char*>(nonce), sizeof(nonce));
  content.append(nonce, sizeof(nonce));
  AppendVarint(&content, caller.credential);
  content += caller.user;
  return ToBase64Url(content + HmacSha256(state.token_key(), content));
}

StatusOr<Tokens::Known> Tokens::Open(const std::string& key, const std::string& token) {
  const std::optional<std::string> bytes = FromBase64Url(token);
  if (key.empty() || !bytes || bytes->size() <= kSignatureBytes) return ErrInvalidAuthToken();
  std::string_view content(bytes->data(), bytes->size() - kSignatureBytes);
  const std::string signature = HmacSha256(key, content);
  if (CRYPTO_memcmp(signature.data(), bytes->data() + content.size(), kSignatureBytes) != 0) {
    return ErrInvalidAuthToken();
  }
  uint8_t version = 0;
  uint64_t seconds = 0;
  Known known;
  if (!ConsumeByte(&content, &version) || version != kVersion ||
      !ConsumeBigEndian64(&content, &seconds) || content.size() < kNonceBytes) {
    return ErrInvalidAuthToken();
  }
  content.remove_prefix(kNonceBytes);
  if (!ConsumeVarint(&content, &known.caller.credential)) return ErrInvalidAuthToken();
  known.caller.user = content;
  known.last_used = Clock::time_point(std::chrono::seconds(seconds));
  return known;
}

StatusOr<store::Caller> Tokens::Check(const store::AuthState& state, const std::string& token,
                                      Clock::time_point now) {
  std::lock_guard lock(mutex_);
  if (key_ != state.token_key()) {
    known_.clear();
    key_ = state.token_key();
  }
  auto it = known_.find(token);
  if (it == known_.end()) {
    RAFTKV_ASSIGN_OR_RETURN(const Known known, Open(key_, token));
    if (now - known.last_used > ttl_) return ErrInvalidAuthToken();
    Remember(token, known, now);
    it = known_.find(token);
    if (it == known_.end()) return known.caller;  // there was no room
  } else if (now - it->second.last_used > ttl_) {
    known_.erase(it);
    return ErrInvalidAuthToken();
  }
  it->second.last_used = now;
  return it->second.caller;
}

void Tokens::Remember(const std::string& token, const Known& known, Clock::time_point now) {
  if (known_.size() >= kKnownMax && now - last_sweep_ > kSweepEvery) {
    last_sweep_ = now;
    std::erase_if(known_, [&](const auto& entry) { return now - entry.second.last_used > ttl_; });
  }
  if (known_.size() < kKnownMax) known_.emplace(token, known);
}

}  // namespace raftkv::server
