#include "server/auth/tokens.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <algorithm>
#include <utility>

#include "common/coding.h"
#include "common/etcd_errors.h"
#include "common/formats/base64.h"
#include "server/auth/hmac.h"

namespace raftkv::server {
namespace {

constexpr uint8_t kVersion = 1;
constexpr size_t kNonceBytes = 8;
constexpr size_t kSignatureBytes = 32;
// Tokens beyond this number are checked anew each time.
constexpr size_t kKnownMax = 100'000;
constexpr auto kSweepEvery = std::chrono::seconds(10);

// A token holds its user's name, which is kept once more beside it.
size_t RememberedTokenBytes(const std::string& token) { return 128 + 2 * token.size(); }

// No token's content begins with this word, so no signature gives such a key away.
std::string KeyForScope(const store::AuthState& state, std::string_view scope) {
  if (scope.empty() || state.token_key().empty()) return state.token_key();
  return HmacSha256(state.token_key(), std::string("scope ").append(scope));
}

}  // namespace

// The content: u8 version, u64 seconds since 1970, a nonce, varint credential, the user's name.
std::string Tokens::Make(const store::AuthState& state, const store::Caller& caller,
                         Clock::time_point now, std::string_view scope) const {
  std::string content(1, static_cast<char>(kVersion));
  const auto since_1970 = std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch());
  AppendBigEndian64(&content, static_cast<uint64_t>(since_1970.count()));
  char nonce[kNonceBytes] = {};
  RAND_bytes(reinterpret_cast<unsigned char*>(nonce), sizeof(nonce));
  content.append(nonce, sizeof(nonce));
  AppendVarint(&content, caller.credential);
  content += caller.user;
  return ToBase64Url(content + HmacSha256(KeyForScope(state, scope), content));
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
      !ConsumeBigEndian64(&content, &seconds) || !ConsumeBigEndian64(&content, &known.nonce)) {
    return ErrInvalidAuthToken();
  }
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
    known_bytes_ = 0;
    key_ = state.token_key();
  }
  auto it = known_.find(token);
  if (it == known_.end()) {
    RAFTKV_ASSIGN_OR_RETURN(const Known known, Open(key_, token));
    if (HasExpired(known, now)) return ErrInvalidAuthToken();
    Remember(token, known, now);
    it = known_.find(token);
    if (it == known_.end()) return known.caller;  // there was no room
  } else if (HasExpired(it->second, now)) {
    known_bytes_ -= RememberedTokenBytes(token);
    known_.erase(it);
    return ErrInvalidAuthToken();
  }
  it->second.last_used = now;
  return it->second.caller;
}

StatusOr<store::Caller> Tokens::CheckScoped(const store::AuthState& state, const std::string& token,
                                            std::string_view scope, Clock::time_point now) const {
  RAFTKV_ASSIGN_OR_RETURN(const Known known, Open(KeyForScope(state, scope), token));
  if (now - known.last_used > ttl_) return ErrInvalidAuthToken();
  return known.caller;
}

bool Tokens::HasExpired(const Known& known, Clock::time_point now) const {
  if (now - known.last_used <= ttl_) return false;
  const auto use = uses_.find(known.nonce);
  return use == uses_.end() || now - use->second > ttl_;
}

// For each token: u64 nonce, u64 milliseconds since 1970.
std::string Tokens::EncodeUses(Clock::time_point now) {
  std::lock_guard lock(mutex_);
  for (const auto& [token, known] : known_) {
    if (now - known.last_used > ttl_) continue;
    Clock::time_point& last_used = uses_[known.nonce];
    last_used = std::max(last_used, known.last_used);
  }
  std::erase_if(uses_, [&](const auto& use) { return now - use.second > ttl_; });
  std::string encoded;
  for (const auto& [nonce, last_used] : uses_) {
    const auto ms = std::chrono::floor<std::chrono::milliseconds>(last_used.time_since_epoch());
    AppendBigEndian64(&encoded, nonce);
    AppendBigEndian64(&encoded, static_cast<uint64_t>(ms.count()));
  }
  return encoded;
}

bool Tokens::AddUses(std::string_view encoded) {
  constexpr auto kLatest = std::chrono::floor<std::chrono::milliseconds>(Clock::duration::max());
  std::lock_guard lock(mutex_);
  while (!encoded.empty()) {
    uint64_t nonce = 0;
    uint64_t ms = 0;
    if (!ConsumeBigEndian64(&encoded, &nonce) || !ConsumeBigEndian64(&encoded, &ms) ||
        ms > static_cast<uint64_t>(kLatest.count())) {
      return false;
    }
    if (uses_.size() >= kKnownMax && !uses_.contains(nonce)) continue;
    Clock::time_point& last_used = uses_[nonce];
    last_used = std::max(last_used, Clock::time_point(std::chrono::milliseconds(ms)));
  }
  return true;
}

void Tokens::Remember(const std::string& token, const Known& known, Clock::time_point now) {
  const auto is_full = [this] {
    return known_.size() >= kKnownMax || known_bytes_ >= known_bytes_max_;
  };
  if (is_full() && now - last_sweep_ > kSweepEvery) {
    last_sweep_ = now;
    std::erase_if(known_, [&](const auto& entry) {
      const bool has_expired = now - entry.second.last_used > ttl_;
      if (has_expired) known_bytes_ -= RememberedTokenBytes(entry.first);
      return has_expired;
    });
  }
  if (!is_full() && known_.emplace(token, known).second)
    known_bytes_ += RememberedTokenBytes(token);
}

}  // namespace raftkv::server
