#include "tools/dump/remains/state_remains.h"

#include "store/files/rocksdb_status.h"
#include "store/records/mvcc.h"
#include "store/records/record_frame.h"

namespace raftkv::tools::dump {
namespace {

class SorterCursor : public RecordCursor {
 public:
  // Without a sorter there are no records.
  SorterCursor(etcd::RecordSorter* sorter, KeySpan span)
      : sorter_(sorter), span_(std::move(span)) {}

  StatusOr<const FoundRecord*> Next() override {
    if (sorter_ == nullptr) return nullptr;
    if (it_) {
      it_->Next();
    } else {
      RAFTKV_ASSIGN_OR_RETURN(it_, sorter_->NewIterator());
      it_->Seek(span_.from);
    }
    if (!it_->Valid() || it_->key().ToStringView() >= span_.to) {
      RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(it_->status(), "reading sorted records"));
      return nullptr;
    }
    const std::string_view value = it_->value().ToStringView();
    record_ = {it_->key().ToStringView(), value.substr(1), static_cast<Trust>(value.front())};
    return &record_;
  }

 private:
  etcd::RecordSorter* const sorter_;
  const KeySpan span_;
  std::unique_ptr<rocksdb::Iterator> it_;
  FoundRecord record_;
};

}  // namespace

Status RecordCursor::ForEach(const std::function<Status(const FoundRecord&)>& visit) {
  for (;;) {
    RAFTKV_ASSIGN_OR_RETURN(const FoundRecord* const record, Next());
    if (record == nullptr) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(visit(*record));
  }
}

StatusOr<std::vector<Cursor>> StateRemains::ReadVersions() {
  std::vector<Cursor> cursors;
  cursors.push_back(Read(KeySpan::OfKind(store::kDataKind)));
  return cursors;
}

void StateRemains::AddGap(const KeySpan& gap) {
  gaps.Add(gap);
  gap_starts.insert(gap.from);
}

StatusOr<bool> StateRemains::ReadApplied() {
  const Cursor cursor = Read(KeySpan::OfKey(store::AppliedKey()));
  RAFTKV_ASSIGN_OR_RETURN(const FoundRecord* const record, cursor->Next());
  if (record == nullptr) return false;
  const StatusOr<store::AppliedRecord> decoded = store::DecodeAppliedRecord(record->value);
  std::string_view body;
  if (!decoded.ok() && record->value.size() >= store::kRecordHeaderBytes &&
      store::OpenAnyVersion(record->key, record->value, &body).ok()) {
    return Status(Code::kFailedPrecondition,
                  decoded.status().message() + "; use a newer raftkv-dump");
  }
  has_applied = decoded.ok();
  if (has_applied) applied = *decoded;
  return has_applied && record->trust == Trust::kCurrent;
}

Status SortedRemains::Add(const FoundRecord& record) {
  is_empty_ = false;
  std::string value(1, static_cast<char>(record.trust));
  value.append(record.value);
  return sorter_.Add(std::string(record.key), std::move(value));
}

Cursor SortedRemains::Read(const KeySpan& span) {
  return std::make_unique<SorterCursor>(is_empty_ ? nullptr : &sorter_, span);
}

}  // namespace raftkv::tools::dump
