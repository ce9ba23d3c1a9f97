#include "store/snapshot/record_tally.h"

#include "store/records/mvcc.h"
#include "store/records/record_kinds.h"

namespace raftkv::store {
namespace {

Status RecordsMissing(const std::string& evidence) {
  return {Code::kCorruption, "snapshot: records are missing: " + evidence +
                                 "; the member that it comes from has damaged data, so take a "
                                 "backup from another one, or use raftkv-dump salvage if all have"};
}

Status CheckCount(const std::string& what, uint64_t found, uint64_t expected) {
  if (found == expected) return Status::Ok();
  return RecordsMissing("there are " + std::to_string(found) + " " + what + " instead of " +
                        std::to_string(expected));
}

}  // namespace

void RecordTally::Add(std::string_view key) {
  ++counts_[static_cast<uint8_t>(key.front())];
  if (key.front() == kRevisionKind) newest_revision_key_ = key;
}

Status RecordTally::Check(const AppliedRecord& applied) const {
  Revision newest;
  if (!newest_revision_key_.empty()) {
    RAFTKV_RETURN_IF_ERROR(DecodeRevisionKey(newest_revision_key_, &newest));
  }
  if (!applied.FitsNewestChange(newest.main)) {
    return RecordsMissing("the store is at revision " + std::to_string(applied.revision) +
                          ", but the newest change is of revision " + std::to_string(newest.main));
  }
  RAFTKV_RETURN_IF_ERROR(
      CheckCount("versions of keys", CountOf(kDataKind), CountOf(kRevisionKind)));
  for (const RecordKind& kind : RecordKinds()) {
    if (kind.count == nullptr) continue;
    RAFTKV_RETURN_IF_ERROR(
        CheckCount(std::string(kind.name), CountOf(kind.letter), applied.*kind.count));
  }
  return Status::Ok();
}

}  // namespace raftkv::store
