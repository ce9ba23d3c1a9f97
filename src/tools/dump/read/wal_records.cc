#include "tools/dump/read/wal_records.h"

#include <algorithm>
#include <iterator>

#include <fmt/core.h>

#include "common/coding.h"

namespace raftkv::tools::dump {
namespace {

// Says how a batch holds a kind of update. The tag that stands before it is as RocksDB's
// db/dbformat.h numbers it.
struct UpdateFormat {
  WalUpdateKind kind;
  std::string_view name;
  uint8_t tag;         // in the default column family
  uint8_t family_tag;  // the id of another one follows
  bool has_value;
};

constexpr UpdateFormat kUpdateFormats[] = {
    {WalUpdateKind::kPut, "put", 0x1, 0x5, true},
    {WalUpdateKind::kDelete, "delete", 0x0, 0x4, false},
    {WalUpdateKind::kSingleDelete, "single-delete", 0x7, 0x8, false},
    {WalUpdateKind::kDeleteRange, "delete-range", 0xf, 0xe, true},
    {WalUpdateKind::kMerge, "merge", 0x2, 0x6, true},
};

// Marks that change nothing.
constexpr uint8_t kLogDataTag = 0x3;
constexpr uint8_t kNoopTag = 0xd;

Status BadBatch(const std::string& why) {
  return {Code::kCorruption, "its checksum is right, but " + why};
}

// RocksDB can't be asked what is in a batch. It does not report every update that is not raftkv's
// (of a transaction, say): it asserts that they are taken, and that they are well-formed.
Status DecodeBatch(std::string_view rest, WalRecord* record) {
  uint32_t count = 0;
  if (!ConsumeLittleEndian64(&rest, &record->sequence) || !ConsumeLittleEndian32(&rest, &count)) {
    return BadBatch("it is too short for a write batch");
  }
  const auto cut_off = [] { return BadBatch("it is no write batch: an update is cut off"); };
  for (uint8_t tag = 0; ConsumeByte(&rest, &tag);) {
    if (tag == kNoopTag) continue;
    if (tag == kLogDataTag) {
      std::string_view data;
      if (!ConsumeLengthPrefixed(&rest, &data)) return cut_off();
      continue;
    }
    const auto* const format = std::ranges::find_if(
        kUpdateFormats,
        [tag](const UpdateFormat& each) { return tag == each.tag || tag == each.family_tag; });
    if (format == std::end(kUpdateFormats)) {
      return BadBatch(
          fmt::format("it holds an update of kind {}, which raftkv does not write", tag));
    }
    WalUpdate update{.kind = format->kind};
    uint64_t family = 0;
    if ((tag == format->family_tag && !ConsumeVarint(&rest, &family)) ||
        !ConsumeLengthPrefixed(&rest, &update.key) ||
        (format->has_value && !ConsumeLengthPrefixed(&rest, &update.value))) {
      return cut_off();
    }
    update.family = static_cast<uint32_t>(family);
    record->updates.push_back(update);
  }
  if (record->updates.size() == count) return Status::Ok();
  return BadBatch("it is no write batch: Corruption: WriteBatch has wrong count");
}

}  // namespace

std::string_view WalUpdateKindName(WalUpdateKind kind) {
  return std::ranges::find(kUpdateFormats, kind, &UpdateFormat::kind)->name;
}

WalRecord ReadBatch(std::string_view batch) {
  WalRecord record{.bytes = batch.size()};
  record.status = DecodeBatch(batch, &record);
  return record;
}

StatusOr<store::WalFileScan> ForEachWalRecord(const store::WalFile& file,
                                              const std::function<void(const WalRecord&)>& each) {
  return store::ScanWalFile(file.path, file.number, [&](uint64_t offset, std::string_view payload) {
    WalRecord record = ReadBatch(payload);
    record.offset = offset;
    each(record);
  });
}

}  // namespace raftkv::tools::dump
