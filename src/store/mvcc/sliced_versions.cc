#include "store/mvcc/sliced_versions.h"

#include <functional>

#include "store/live/live_piece.h"
#include "store/mvcc/key_cursor.h"
#include "store/records/value_record.h"
#include "store/slices/state_write.h"

namespace raftkv::store {

SlicedVersions::Reader::Reader(const SlicedVersions& versions, std::string_view begin,
                               std::string_view end, int64_t at)
    : records_(versions.slices_->RunsOf(kDataKind), DataPrefix(begin)), end_(end), at_(at) {}

const KeyVersion* SlicedVersions::Reader::Next() {
  while (const RunRecord* record = records_.Next()) {
    Revision mod;
    CheckStateWritten(DecodeDataKey(record->key, &key_, &mod));
    if (!IsBelowEnd(key_, end_)) break;
    if (mod.main > at_ || returned_key_ == key_) continue;
    returned_key_ = key_;
    CheckStateWritten(DecodeVersion(record->key, record->value, mod, &version_));
    version_.key = key_;
    return &version_;
  }
  return nullptr;
}

size_t SlicedVersions::BitOf(std::string_view key) {
  return std::hash<std::string_view>()(key) % kFilterBits;
}

void SlicedVersions::Note(std::string_view key) {
  if (filter_.empty()) filter_.resize(kFilterBits);
  filter_[BitOf(key)] = true;
}

std::optional<KeyVersion> SlicedVersions::Find(std::string_view key, int64_t at,
                                               std::string* value) const {
  if (!MayHave(key)) return std::nullopt;
  const std::string end = std::string(key) + '\0';
  Reader reader(*this, key, end, at);
  const KeyVersion* const found = reader.Next();
  if (found == nullptr) return std::nullopt;
  KeyVersion version = *found;
  version.key = key;
  version.value = value->assign(version.value);
  return version;
}

bool SlicedVersions::LoadValue(KeyVersion* version, std::string* value) const {
  if (!MayHave(version->key)) return false;
  const std::string data_key = DataKey(version->key, version->mod);
  const std::string value_key = ValueKeyOf(data_key);
  RunReader reader(slices_->RunsOf(kValueKind), value_key);
  const RunRecord* const record = reader.Next();
  if (record == nullptr || record->key != value_key) return false;
  const auto decoded = DecodeApartValue(data_key, record->value, version->apart_bytes);
  CheckStateWritten(decoded.status());
  version->value = value->assign(*decoded);
  version->apart_bytes = 0;
  return true;
}

}  // namespace raftkv::store
