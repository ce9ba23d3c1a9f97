#include "tools/dump/remains/damaged_manifest.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string_view>

#include "store/engine/engine_options.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_check.h"
#include "tools/dump/remains/chunked_file.h"
#include "tools/dump/remains/table_block.h"

namespace raftkv::tools::dump {
namespace {

constexpr std::string_view kManifestPrefix = "MANIFEST-";

// Applies one record. RocksDB's db/version_edit.h has the format.
class EditReader {
 public:
  explicit EditReader(std::string_view record) : rest_(record) {}

  // Returns false if the record is malformed.
  bool Apply(std::map<uint64_t, std::string>* families, DamagedManifest* manifest) {
    while (is_valid_ && !rest_.empty()) ReadField(manifest);
    if (!added_family_.empty()) (*families)[family_] = added_family_;
    const std::string& name = (*families)[family_];
    for (auto& [number, table] : added_) {
      table.family = name;
      manifest->tables[number] = table;
      manifest->removed_tables.erase(number);
    }
    if (drops_family_) {
      std::erase_if(manifest->tables, [&](const auto& each) {
        if (each.second.family == name) manifest->removed_tables.insert(each.first);
        return each.second.family == name;
      });
      manifest->blob_values.clear();  // the new family has none yet
    }
    return is_valid_;
  }

 private:
  enum Field : uint64_t {
    kComparator = 1,
    kWal = 2,
    kNextFile = 3,
    kLastSequence = 4,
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

  void ReadField(DamagedManifest* manifest) {
    switch (const uint64_t field = Number()) {
      case kWal:
        manifest->newest_wal = std::max(manifest->newest_wal, Number());
        break;
      case kNextFile:
      case kLastSequence:
      case kPreviousWal:
      case kOldestWal:
      case kLastFamily:
      case kAtomicGroup:
        Number();
        break;
      case kRemovedTable:
        Number();  // its level
        manifest->tables.erase(*manifest->removed_tables.insert(Number()).first);
        break;
      case kAddedTable:
        ReadTable();
        break;
      case kFamily:
        family_ = Number();
        break;
      case kAddedFamily:
        added_family_ = String();
        break;
      case kDroppedFamily:
        drops_family_ = true;
        break;
      case kAddedBlobs:
      case kBlobGarbage:
        ReadBlobs(field == kAddedBlobs, manifest);
        break;
      default:
        is_valid_ = is_valid_ && (field == kComparator || (field & kSkippable) != 0);
        String();
    }
  }

  void ReadTable() {
    const auto level = static_cast<int>(Number());
    ListedTable& table = added_[Number()];
    table.level = level;
    table.bytes = Number();
    table.smallest = InternalKey::Of(String()).key;
    table.largest = InternalKey::Of(String()).key;
    table.smallest_sequence = Number();
    table.largest_sequence = Number();
    SkipOptionalFields(/*end=*/1);
  }

  void ReadBlobs(bool are_added, DamagedManifest* manifest) {
    int64_t& values = manifest->blob_values[Number()];
    values += static_cast<int64_t>(Number()) * (are_added ? 1 : -1);
    Number();  // their bytes
    if (are_added) {
      String();  // the method and the value of the file's checksum
      String();
    }
    SkipOptionalFields(/*end=*/0);
  }

  void SkipOptionalFields(uint64_t end) {
    while (Number() != end && is_valid_) String();
  }

  uint64_t Number() {
    uint64_t number = 0;
    is_valid_ = is_valid_ && ConsumeVarint(&rest_, &number);
    return number;
  }

  std::string_view String() {
    std::string_view bytes;
    is_valid_ = is_valid_ && ConsumeLengthPrefixed(&rest_, &bytes);
    return bytes;
  }

  std::string_view rest_;
  bool is_valid_ = true;
  uint64_t family_ = 0;
  std::string added_family_;
  bool drops_family_ = false;
  std::map<uint64_t, ListedTable> added_;
};

// Returns the MANIFEST that CURRENT names, or else the newest.
std::string ChooseManifest(const std::string& db_path, DamagedManifest* manifest) {
  std::string current;
  std::getline(std::ifstream(db_path + "/CURRENT"), current);
  std::string chosen;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(db_path, error)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with(kManifestPrefix)) continue;
    const uint64_t number = store::FileNumber(name.substr(kManifestPrefix.size()), "");
    if (name != current && number <= manifest->number) continue;
    manifest->number = number;
    chosen = name;
    if (name == current) return chosen;
  }
  if (!chosen.empty())
    manifest->note =
        "CURRENT is missing or damaged; " + chosen + " is the newest MANIFEST there is";
  return chosen;
}

}  // namespace

StatusOr<DamagedManifest> ReadDamagedManifest(const std::string& db_path) {
  DamagedManifest manifest;
  const std::string name = ChooseManifest(db_path, &manifest);
  if (name.empty()) {
    manifest.damage = "there is no MANIFEST";
    return manifest;
  }
  std::map<uint64_t, std::string> families;
  bool has_met_damage = false;
  bool is_whole = true;
  RAFTKV_RETURN_IF_ERROR(ReadChunkedFile(
      db_path + "/" + name,
      [&](std::string_view record) {
        is_whole = EditReader(record).Apply(&families, &manifest) && is_whole;
        return Status::Ok();
      },
      [&](uint64_t) { has_met_damage = true; }));
  // CheckManifest, which needs CURRENT, tells damage from a last write that a crash has cut off.
  if (has_met_damage && (!manifest.note.empty() || !store::CheckManifest(db_path).ok()))
    is_whole = false;
  const bool has_state = std::ranges::any_of(
      families, [](const auto& each) { return store::ParseKvFamilyName(each.second).has_value(); });
  if (!is_whole || !has_state) manifest.damage = name + " is damaged";
  return manifest;
}

}  // namespace raftkv::tools::dump
