#include "store/mvcc/whole_records.h"

#include <algorithm>

#include "store/engine/iterator.h"
#include "store/records/mvcc.h"
#include "store/records/value_record.h"

namespace raftkv::store {

WholeRecords::WholeRecords(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv,
                           rocksdb::ReadOptions options) {
  options.total_order_seek = true;
  behind_values_ = OpenIterator(db, kv, options);
  const rocksdb::Slice* const end = options.iterate_upper_bound;
  if (end == nullptr || end->compare(values_begin_) > 0) {
    options.iterate_upper_bound = &values_begin_slice_;
  }
  before_values_ = OpenIterator(db, kv, options);
  options.iterate_upper_bound = &values_end_slice_;
  values_ = OpenIterator(db, kv, options);
  current_ = before_values_.get();
}

void WholeRecords::Seek(std::string_view key) {
  status_ = rocksdb::Status::OK();
  if (key < values_begin_) {
    current_ = before_values_.get();
    current_->Seek(key);
  } else {
    current_ = behind_values_.get();
    current_->Seek(std::max<std::string_view>(key, values_end_));
  }
  Arrive();
}

void WholeRecords::Next() {
  current_->Next();
  Arrive();
}

void WholeRecords::Arrive() {
  if (current_ == before_values_.get() && !current_->Valid() && current_->status().ok()) {
    current_ = behind_values_.get();
    current_->Seek(values_end_);
  }
  if (!current_->Valid()) return;
  value_ = current_->value().ToStringView();
  if (key().starts_with(kDataKind)) {
    if (IsStub(value_)) JoinValue();
  } else if (key() == AppliedKey()) {
    StatusOr<AppliedRecord> applied = DecodeAppliedRecord(value_);
    if (!applied.ok() || applied->layout == ValueLayout::kInline) return;
    applied->layout = ValueLayout::kInline;
    applied_ = EncodeAppliedRecord(*applied);
    value_ = applied_;
  }
}

// Stubs and values are in the same order, so a step usually finds the value.
void WholeRecords::JoinValue() {
  const std::string value_key = ValueKeyOf(key());
  const auto is_found = [&] { return values_->Valid() && values_->key() == value_key; };
  if (values_->Valid() && values_->key().compare(value_key) < 0) values_->Next();
  if (!is_found()) values_->Seek(value_key);
  status_ = values_->status();
  if (is_found()) value_ = values_->value().ToStringView();
}

}  // namespace raftkv::store
