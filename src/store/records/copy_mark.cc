#include "store/records/copy_mark.h"

#include "common/coding.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {
namespace {

constexpr std::string_view kReadOnlyFlag = "\x01";

}  // namespace

std::string CopyMarkKey() { return {kCopyKind}; }

std::string EncodeCopyMark(const CopyMark& mark) {
  std::string record;
  BeginRecord(&record);
  AppendVarint(&record, mark.source);
  AppendVarint(&record, static_cast<uint64_t>(mark.revision));
  AppendVarint(&record, mark.parts);
  if (mark.is_read_only) record += kReadOnlyFlag;
  SealRecord(CopyMarkKey(), &record);
  return record;
}

StatusOr<CopyMark> DecodeCopyMark(std::string_view key, std::string_view bytes) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  uint64_t source = 0;
  uint64_t revision = 0;
  uint64_t parts = 0;
  if (!ConsumeVarint(&body, &source) || !ConsumeVarint(&body, &revision) ||
      !ConsumeVarint(&body, &parts) || (!body.empty() && body != kReadOnlyFlag)) {
    return BadRecord(key, "the mark of a migration is malformed");
  }
  return CopyMark{source, static_cast<int64_t>(revision), static_cast<uint32_t>(parts),
                  body == kReadOnlyFlag};
}

std::string CopyPartKey(uint32_t number) {
  std::string key = CopyMarkKey();
  AppendBigEndian32(&key, number);
  return key;
}

}  // namespace raftkv::store
