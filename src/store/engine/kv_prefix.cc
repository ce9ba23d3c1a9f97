#include "store/engine/kv_prefix.h"

#include <cstring>

#include "store/engine/kv_kinds.h"

namespace raftkv::store {
namespace {

class KvPrefixTransform : public rocksdb::SliceTransform {
 public:
  // The name is stored with each filter: a change of what is extracted needs a new one.
  const char* Name() const override { return "raftkv.KvPrefix.2"; }

  rocksdb::Slice Transform(const rocksdb::Slice& key) const override {
    return {key.data(), PrefixSize(key)};
  }

  bool InDomain(const rocksdb::Slice& key) const override { return PrefixSize(key) > 0; }

 private:
  // 0: no prefix.
  static size_t PrefixSize(const rocksdb::Slice& key) {
    if (key.empty()) return 0;
    if (key[0] == kSessionKind) return key.size();
    if (key[0] != kDataKind && key[0] != kValueKind) return 0;
    // The escaped user key ends with 00 01; a zero byte within it is 00 FF.
    // In a stored key, only the revision follows. Look there first: RocksDB asks about the key
    // at which a seek lands, and a search through a huge one would slow down all its neighbours.
    constexpr size_t kSuffixBytes = 12;
    if (key.size() > kSuffixBytes + 2) {
      const size_t end = key.size() - kSuffixBytes;
      if (key[end - 2] == '\0' && key[end - 1] == '\x01') return end;
    }
    for (size_t from = 1; from + 1 < key.size();) {
      const void* zero = std::memchr(key.data() + from, '\0', key.size() - 1 - from);
      if (zero == nullptr) return 0;
      from = static_cast<size_t>(static_cast<const char*>(zero) - key.data()) + 2;
      if (key[from - 1] == '\x01') return from;
    }
    return 0;
  }
};

}  // namespace

const rocksdb::SliceTransform* NewKvPrefixTransform() { return new KvPrefixTransform(); }

}  // namespace raftkv::store
