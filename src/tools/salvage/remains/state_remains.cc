#include "tools/salvage/remains/state_remains.h"

#include "store/records/mvcc.h"
#include "store/records/record_frame.h"

namespace raftkv::tools::dump {
namespace {

class SorterCursor : public RecordCursor {
 public:
  SorterCursor(etcd::RecordSorter* sorter, const KeySpan& span)
      : reader_(sorter, span.from), end_(span.to) {}

  StatusOr<const FoundRecord*> Next() override {
    RAFTKV_ASSIGN_OR_RETURN(const auto* const next, reader_.Next());
    if (next == nullptr || next->key >= end_) return nullptr;
    record_ = {next->key, next->value.substr(1), static_cast<Trust>(next->value.front())};
    return &record_;
  }

 private:
  etcd::RecordSorter::Reader reader_;
  const std::string end_;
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
  value_.assign(1, static_cast<char>(record.trust)).append(record.value);
  return sorter_.Add(record.key, value_);
}

Cursor SortedRemains::Read(const KeySpan& span) {
  return std::make_unique<SorterCursor>(&sorter_, span);
}

}  // namespace raftkv::tools::dump
