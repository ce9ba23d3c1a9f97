#include "store/files/manifest_edit.h"

#include <string>
#include <utility>

#include "common/coding.h"

namespace raftkv::store {
namespace {

class EditDecoder {
 public:
  explicit EditDecoder(std::string_view record) : rest_(record) {}

  ManifestEdit Decode() && {
    while (edit_.is_whole && !rest_.empty()) ReadField();
    return std::move(edit_);
  }

 private:
  enum Field : uint64_t {
    kComparator = 1,
    kWal = 2,
    kNextFile = 3,
    kLastSequence = 4,
    kMergeCursor = 5,
    kRemovedTable = 6,
    kPreviousWal = 9,
    kOldestWal = 10,
    kAddedTable = 103,
    kFamily = 200,
    kAddedFamily = 201,
    kDroppedFamily = 202,
    kLastFamily = 203,
    kAtomicGroup = 300,
    kAddedBlobs = 400,
    kBlobGarbage = 401,
    kSkippable = 1 << 13,  // a bit of fields that begin with their length
  };

  void ReadField() {
    switch (const uint64_t field = Number()) {
      case kWal:
        edit_.wal = Number();
        break;
      case kOldestWal:
        edit_.oldest_wal = Number();
        break;
      case kNextFile:
        edit_.next_file = Number();
        break;
      case kLastSequence:
      case kPreviousWal:
      case kLastFamily:
      case kAtomicGroup:
        Number();
        break;
      case kMergeCursor:
        Number();  // its level
        String();
        break;
      case kRemovedTable:
        Number();  // its level
        edit_.removed_tables.push_back(Number());
        break;
      case kAddedTable:
        edit_.added_tables.push_back({.level = static_cast<int>(Number()),
                                      .number = Number(),
                                      .bytes = Number(),
                                      .smallest = String(),
                                      .largest = String(),
                                      .smallest_sequence = Number(),
                                      .largest_sequence = Number()});
        SkipOptionalFields(/*end=*/1);
        break;
      case kFamily:
        edit_.family = Number();
        break;
      case kAddedFamily:
        edit_.added_family = String();
        break;
      case kDroppedFamily:
        edit_.drops_family = true;
        break;
      case kAddedBlobs:
      case kBlobGarbage:
        ReadBlobs(field == kAddedBlobs);
        break;
      default:
        if (field != kComparator && (field & kSkippable) == 0) edit_.is_whole = false;
        String();
    }
  }

  void ReadBlobs(bool are_added) {
    edit_.blobs.push_back(
        {.file = Number(), .values = static_cast<int64_t>(are_added ? Number() : -Number())});
    Number();  // their bytes
    if (are_added) {
      String();  // the method and the value of the file's checksum
      String();
    }
    SkipOptionalFields(/*end=*/0);
  }

  void SkipOptionalFields(uint64_t end) {
    while (Number() != end && edit_.is_whole) String();
  }

  uint64_t Number() {
    uint64_t number = 0;
    edit_.is_whole = edit_.is_whole && ConsumeVarint(&rest_, &number);
    return number;
  }

  std::string_view String() {
    std::string_view bytes;
    edit_.is_whole = edit_.is_whole && ConsumeLengthPrefixed(&rest_, &bytes);
    return bytes;
  }

  std::string_view rest_;
  ManifestEdit edit_;
};

}  // namespace

ManifestEdit DecodeManifestEdit(std::string_view record) { return EditDecoder(record).Decode(); }

void WalkEdits(const ManifestFile& manifest, const std::function<void(const ManifestEdit&)>& take) {
  std::string record;
  (void)WalkChunks(manifest, [&](const WalChunk& chunk) {
    if (chunk.type == WalChunkType::kFull || chunk.type == WalChunkType::kFirst) record.clear();
    record.append(chunk.payload);
    if (chunk.type == WalChunkType::kFull || chunk.type == WalChunkType::kLast) {
      take(DecodeManifestEdit(record));
    }
  });
}

}  // namespace raftkv::store
