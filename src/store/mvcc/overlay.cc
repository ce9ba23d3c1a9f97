#include "store/mvcc/overlay.h"

namespace raftkv::store {

const KeyVersion* Overlay::Versions::At(int64_t at) const {
  if (newest.mod.main <= at) return &newest;
  for (auto it = older.rbegin(); it != older.rend(); ++it) {
    if (it->mod.main <= at) return &*it;
  }
  return nullptr;
}

void Overlay::Add(const KeyVersion& version) {
  // The keys of a range come in order, and the hint saves their search.
  const size_t keys_before = versions_.size();
  const auto it = versions_.try_emplace(versions_.end(), version.key);
  if (versions_.size() == keys_before) it->second.older.push_back(it->second.newest);
  it->second.newest = version;
  bytes_ += VersionBytes(version.key) + version.value.size();
}

std::string_view Overlay::Keep(std::string_view bytes) {
  if (bytes.empty()) return {};
  char* const copy = static_cast<char*>(memory_.allocate(bytes.size(), 1));
  return {copy, bytes.copy(copy, bytes.size())};
}

void Overlay::Clear() {
  versions_.clear();
  memory_.release();
  bytes_ = 0;
}

const Overlay::Versions* Overlay::Find(std::string_view key) const {
  auto it = versions_.find(key);
  return it == versions_.end() ? nullptr : &it->second;
}

}  // namespace raftkv::store
