#include "tools/salvage/remains/table_remains.h"

#include <algorithm>

#include "rights.pb.h"
#include "store/engine/kv_kinds.h"
#include "store/records/auth.h"

namespace raftkv::tools::dump {

// A table is open only while the cursor is within its keys.
class TableRemains::Merge : public RecordCursor {
 public:
  Merge(TableRemains* family, KeySpan span) : family_(family), span_(std::move(span)) {}

  StatusOr<const FoundRecord*> Next() override {
    do {
      while (!heap_.empty() && top().key().key == key_) RAFTKV_RETURN_IF_ERROR(Step());
      RAFTKV_RETURN_IF_ERROR(OpenTables());
      if (heap_.empty() || top().key().key >= span_.to) return nullptr;
      key_ = top().key().key;
    } while (top().key().type == InternalKey::kDeletion);
    record_ = {key_, top().value(),
               family_->MayBeHidden(top()) ? Trust::kMaybeStale : Trust::kCurrent};
    if (top().key().type == InternalKey::kBlobReference) {
      RAFTKV_RETURN_IF_ERROR(family_->blobs_.Read(top().value(), &blob_));
      record_.value = blob_;
    }
    return &record_;
  }

  const TableCursor& top() const { return *heap_.front(); }

 private:
  static bool IsLater(const std::unique_ptr<TableCursor>& a,
                      const std::unique_ptr<TableCursor>& b) {
    const int order = a->key().key.compare(b->key().key);
    return order != 0 ? order > 0 : a->key().sequence < b->key().sequence;
  }

  Status Step() {
    std::ranges::pop_heap(heap_, IsLater);
    RAFTKV_ASSIGN_OR_RETURN(const bool has_record, heap_.back()->Next());
    KeepLastIf(has_record);
    return Status::Ok();
  }

  Status OpenTables() {
    for (; opened_ < family_->tables_.size(); ++opened_) {
      const DamagedTable& table = *family_->tables_[opened_];
      if (table.smallest >= span_.to || (!heap_.empty() && table.smallest > top().key().key)) break;
      if (table.blocks.empty() || table.largest < span_.from) continue;
      heap_.push_back(std::make_unique<TableCursor>(&table));
      RAFTKV_ASSIGN_OR_RETURN(const bool has_record, heap_.back()->Seek(span_.from));
      KeepLastIf(has_record);
    }
    return Status::Ok();
  }

  void KeepLastIf(bool has_record) {
    if (!has_record) return heap_.pop_back();
    std::ranges::push_heap(heap_, IsLater);
  }

  TableRemains* const family_;
  const KeySpan span_;
  size_t opened_ = 0;
  std::vector<std::unique_ptr<TableCursor>> heap_;
  std::string key_;
  std::string blob_;
  FoundRecord record_;
};

TableRemains::TableRemains(Tables tables, const std::string& db_path, std::string scratch)
    : tables_(std::move(tables)), blobs_(db_path), scratch_(std::move(scratch)) {
  std::ranges::sort(tables_, {}, &DamagedTable::smallest);
  for (const auto& table : tables_) {
    if (!table->gaps.empty()) damaged_.emplace_back(table.get(), table->gaps);
  }
  CollectGaps();
}

void TableRemains::CollectGaps() {
  gaps = {};
  for (const auto& [table, own] : damaged_) {
    for (const KeySpan& gap : own.spans()) AddGap(gap);
  }
}

bool TableRemains::MayBeHidden(const TableCursor& record) const {
  if (!gaps.Contains(record.key().key)) return false;
  return std::ranges::any_of(damaged_, [&record](const auto& each) {
    const auto& [table, own] = each;
    const bool is_below = record.table().is_described() && table->level > record.table().level;
    return !is_below && table->largest_sequence >= record.key().sequence &&
           own.Contains(record.key().key);
  });
}

Cursor TableRemains::Read(const KeySpan& span) { return std::make_unique<Merge>(this, span); }

StatusOr<std::vector<Cursor>> TableRemains::ReadVersions() {
  if (!loose_blobs_) {
    loose_blobs_ = std::make_unique<SortedRemains>(scratch_);
    if (HasGapIn(store::kDataKind) || HasGapIn(store::kValueKind)) {
      RAFTKV_RETURN_IF_ERROR(blobs_.FindVersionsIn(gaps, loose_blobs_.get()));
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(std::vector<Cursor> cursors, StateRemains::ReadVersions());
  cursors.push_back(Read(KeySpan::OfKind(store::kValueKind)));
  cursors.push_back(loose_blobs_->Read({}));
  return cursors;
}

std::string TableRemains::DamagedFileIn(const KeySpan& span) const {
  for (const auto& [table, own] : damaged_) {
    if (own.Overlaps(span)) return table->name;
  }
  return "";
}

uint64_t TableRemains::flushed() const {
  uint64_t sequence = 0;
  for (const auto& table : tables_) {
    if (!table->blocks.empty()) sequence = std::max(sequence, table->largest_sequence);
  }
  return sequence;
}

// Every change of users or roles writes the head. Only in level 0 do sequence numbers tell the order
// of different keys, because the last level resets them.
Status TableRemains::NarrowGapsInRights() {
  Merge cursor(this, KeySpan::OfKey(store::AuthKey()));
  RAFTKV_ASSIGN_OR_RETURN(const FoundRecord* const record, cursor.Next());
  rights::Head head;
  const bool is_newest = record != nullptr &&
                         store::DecodeAuthRecord(record->key, record->value, &head).ok() &&
                         head.revision() == applied.auth_revision;
  if (!is_newest) return Status::Ok();
  for (auto& [table, own] : damaged_) {
    if (table->level != 0 || table->smallest_sequence <= cursor.top().key().sequence) continue;
    for (const char kind : store::kRightsKinds) {
      // Turning authentication on leaves the auth revision as it is.
      if (kind != store::kAuthKind || head.enabled()) own.Remove(KeySpan::OfKind(kind));
    }
  }
  CollectGaps();
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
