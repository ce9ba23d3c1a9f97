#include "store/mvcc/versions_ahead.h"

#include <algorithm>

#include "store/mvcc/key_cursor.h"
#include "store/records/value_record.h"

namespace raftkv::store {
namespace {

// A seek costs as much as several searches for a single version.
constexpr int64_t kVersionsAheadMin = 6;
constexpr int64_t kVersionsAheadMax = 32;

}  // namespace

void VersionsAhead::Begin(int64_t from, int64_t to) {
  to_ = to;
  if (bytes_ < bytes_max_) return;
  std::erase_if(runs_, [&](const auto& entry) {
    const Run& run = entry.second;
    const bool is_useless = run.last < from || run.first > from;
    if (is_useless) bytes_ -= run.bytes;
    return is_useless;
  });
}

const KeyVersion* VersionsAhead::Find(std::string_view key, Revision revision) {
  const auto run = runs_.find(key);
  if (run == runs_.end() || run->second.versions.empty()) return nullptr;
  const std::vector<KeyVersion>& versions = run->second.versions;
  size_t& at = run->second.found;
  while (at > 0 && versions[at].mod < revision) --at;
  while (at + 1 < versions.size() && versions[at].mod > revision) ++at;
  return versions[at].mod == revision ? &versions[at] : nullptr;
}

bool VersionsAhead::IsWorthReading(const KeyVersion& version, Revision previous) const {
  // The last try has not reached back to this version, and another would do no better.
  const auto run = runs_.find(version.key);
  if (run != runs_.end() && version.mod.main >= run->second.first &&
      version.mod.main <= run->second.last)
    return false;
  return bytes_ < bytes_max_ && version.version >= kVersionsAheadMin &&
         version.key.size() + version.value.size() < kApartValueBytes &&
         version.mod.main - previous.main <= (to_ - version.mod.main) / kVersionsAheadMin;
}

void VersionsAhead::Read(rocksdb::Iterator* it, const KeyVersion& version, Revision previous) {
  auto& [key, run] = *runs_.try_emplace(std::string(version.key)).first;
  run.versions.clear();
  run.versions.reserve(kVersionsAheadMax);
  run.values.clear();
  // The key's average pace is steadier than its last pause, but too slow if it has become busier.
  const int64_t pace =
      std::clamp<int64_t>((version.mod.main - version.create_revision) / (version.version - 1), 1,
                          std::max<int64_t>(version.mod.main - previous.main, 1));
  const int64_t wanted = std::min(kVersionsAheadMax - 1, (to_ - version.mod.main) / pace);
  const std::string oldest = DataKey(key, version.mod);
  run.first = version.mod.main;
  run.last = version.mod.main + wanted * pace;
  it->Seek(DataKey(key, LastOf(run.last)));
  for (; it->Valid() && it->key().compare(oldest) <= 0; it->Next()) {
    KeyVersion found{.key = key};
    if (!DecodeVersionAt(*it, DataKeyRevision(it->key().ToStringView()), &found).ok() ||
        found.value_bytes() >= kApartValueBytes || found.apart_bytes != 0) {
      break;
    }
    run.values += found.value;
    run.versions.push_back(found);
    // A step beyond the oldest could pass any number of removed versions.
    if (found.mod == version.mod || run.versions.size() == 2 * kVersionsAheadMax) break;
  }
  run.found = run.versions.size() - 1;
  run.values.shrink_to_fit();
  const char* value = run.values.data();
  for (KeyVersion& kept : run.versions) {
    kept.value = {value, kept.value.size()};
    value += kept.value.size();
  }
  bytes_ -= run.bytes;
  run.bytes = key.size() + run.values.size() + run.versions.capacity() * sizeof(KeyVersion);
  bytes_ += run.bytes;
}

}  // namespace raftkv::store
