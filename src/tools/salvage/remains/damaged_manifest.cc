#include "tools/salvage/remains/damaged_manifest.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string_view>

#include "store/engine/engine_options.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_check.h"
#include "store/files/manifest_edit.h"
#include "tools/salvage/remains/chunked_file.h"
#include "tools/salvage/remains/table_block.h"

namespace raftkv::tools::dump {
namespace {

constexpr std::string_view kManifestPrefix = "MANIFEST-";

void ApplyEdit(const store::ManifestEdit& edit, std::map<uint64_t, std::string>* families,
               DamagedManifest* manifest) {
  std::string& family = (*families)[edit.family];
  if (!edit.added_family.empty()) family = edit.added_family;
  manifest->newest_wal = std::max(manifest->newest_wal, edit.wal);
  for (const auto& [file, values] : edit.blobs) manifest->blob_values[file] += values;
  for (const uint64_t number : edit.removed_tables) {
    manifest->tables.erase(number);
    manifest->removed_tables.insert(number);
  }
  for (const store::ManifestEdit::Table& table : edit.added_tables) {
    manifest->tables[table.number] = {.name = "",
                                      .family = family,
                                      .level = table.level,
                                      .bytes = table.bytes,
                                      .smallest = std::string(InternalKey::Of(table.smallest).key),
                                      .largest = std::string(InternalKey::Of(table.largest).key),
                                      .smallest_sequence = table.smallest_sequence,
                                      .largest_sequence = table.largest_sequence};
    manifest->removed_tables.erase(table.number);
  }
  if (!edit.drops_family) return;
  std::erase_if(manifest->tables, [&](const auto& each) {
    if (each.second.family == family) manifest->removed_tables.insert(each.first);
    return each.second.family == family;
  });
  manifest->blob_values.clear();  // the new family has none yet
}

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
        const store::ManifestEdit edit = store::DecodeManifestEdit(record);
        ApplyEdit(edit, &families, &manifest);
        is_whole = is_whole && edit.is_whole;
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
