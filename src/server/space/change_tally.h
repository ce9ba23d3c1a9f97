// Counts changes of keys by prefix, and keeps a random sample of each count, in bounded memory.
//
// All changes are counted, because a sample would miss the one delete that undoes many puts. Only their
// sizes are sampled, because each costs a read.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "store/records/mvcc.h"

namespace raftkv::server {

// Returns the length of the next longer prefix of `key` that ends with a slash, or else of the key.
inline size_t NextFolderEnd(std::string_view key, size_t length) {
  const size_t slash = key.find('/', length + 1);
  return slash == std::string_view::npos ? key.size() : slash + 1;
}

// Not thread-safe.
class ChangeTally {
 public:
  static constexpr size_t kKeyBytesMax = 128;  // longer keys count under their beginnings
  static constexpr size_t kSamplesMax = 256;

  enum Kind { kCreation, kRewrite, kDeletion };
  struct Count {
    uint64_t changes = 0;
    std::vector<store::Revision> samples;  // in random order
  };
  using Row = std::array<Count, 3>;  // by Kind
  using Rows = std::map<std::string, Row, std::less<>>;

  void Add(store::Revision revision, const store::RevisionRecord& change);

  const Rows& rows() const { return rows_; }

 private:
  Row& RowFor(std::string_view key);

  Rows rows_;
  std::minstd_rand random_;  // NOLINT(cert-msc32-c,cert-msc51-cpp): equal data gives equal answers
};

}  // namespace raftkv::server
