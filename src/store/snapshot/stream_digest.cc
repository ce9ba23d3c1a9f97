#include "store/snapshot/stream_digest.h"

#include <algorithm>

#include <xxhash.h>

#include "common/check.h"

namespace raftkv::store {

void StreamDigest::Free::operator()(XXH3_state_s* state) const { XXH3_freeState(state); }

// xxHash's other calls fail only for a null pointer.
StreamDigest::QuickState StreamDigest::NewQuickState() {
  QuickState state(XXH3_createState());
  RAFTKV_CHECK(state != nullptr, "no memory for a digest");
  XXH3_128bits_reset(state.get());
  return state;
}

StreamDigest::StreamDigest(DigestKind kind)
    : quick_(kind == DigestKind::kQuick ? NewQuickState() : nullptr) {}

void StreamDigest::Update(std::string_view bytes) {
  if (quick_) {
    XXH3_128bits_update(quick_.get(), bytes.data(), bytes.size());
  } else {
    sha256_.Update(bytes);
  }
}

std::string StreamDigest::Digest(std::string_view more) const {
  if (!quick_) return sha256_.Digest(more);
  const QuickState copy = NewQuickState();
  XXH3_copyState(copy.get(), quick_.get());
  XXH3_128bits_update(copy.get(), more.data(), more.size());
  XXH128_canonical_t canonical;
  XXH128_canonicalFromHash(&canonical, XXH3_128bits_digest(copy.get()));
  std::string digest(kSha256Bytes, '\0');
  std::ranges::copy(canonical.digest, digest.begin());
  return digest;
}

}  // namespace raftkv::store
