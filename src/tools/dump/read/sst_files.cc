#include "tools/dump/read/sst_files.h"

#include <filesystem>
#include <memory>
#include <set>
#include <vector>

#include <fmt/core.h>
#include <rocksdb/iterator.h>
#include <rocksdb/sst_file_reader.h>

#include "common/formats/base64.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/engine/kv_kinds.h"
#include "store/files/blob_file.h"
#include "store/files/wal_file_system.h"
#include "store/records/mvcc.h"
#include "tools/dump/child.h"
#include "tools/dump/read/manifest.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

namespace fs = std::filesystem;

// The first and the last key of a table from `from` up to but not `to` (empty: no bound).
struct KeyRange {
  std::string first;
  std::string last;
};
std::optional<KeyRange> FindKeys(rocksdb::Iterator* it, const std::string& from,
                                 const std::string& to) {
  it->Seek(from);
  if (!it->Valid()) return std::nullopt;
  KeyRange range{std::string(it->key().ToStringView()), ""};
  if (to.empty()) {
    it->SeekToLast();
  } else {
    it->SeekForPrev(to);
  }
  if (!it->Valid()) return std::nullopt;
  range.last = it->key().ToStringView();
  if (range.last < range.first) return std::nullopt;
  return range;
}

// In the child: everything about the file. A damaged block does not hide what was read before:
// "error" is then set.
StatusOr<Json> Examine(const std::string& path, bool verify) {
  rocksdb::Options options;
  options.env = store::DefaultEnv();
  rocksdb::SstFileReader reader(options);
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(reader.Open(path), "opening the table"));
  const auto properties = reader.GetTableProperties();
  Json json{{"family", properties->column_family_name},
            {"entries", properties->num_entries},
            {"deletions", properties->num_deletions},
            {"range_deletions", properties->num_range_deletions}};
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  read.total_order_seek = true;
  const std::unique_ptr<rocksdb::Iterator> it(reader.NewIterator(read));
  if (const auto keys = FindKeys(it.get(), "", "")) {
    json["smallest"] = ToBase64(keys->first);
    json["largest"] = ToBase64(keys->last);
  }
  rocksdb::Status damage = it->status();
  // In the revision index keys are in the order of revisions. No key is the bound itself.
  const std::string revisions(1, store::kRevisionKind);
  const std::string behind(1, store::kRevisionKind + 1);
  if (const auto keys = FindKeys(it.get(), revisions, behind)) {
    store::Revision first;
    store::Revision last;
    if (store::DecodeRevisionKey(keys->first, &first).ok() &&
        store::DecodeRevisionKey(keys->last, &last).ok()) {
      json["revisions"] = Json::array({first.main, last.main});
    }
  }
  if (damage.ok()) damage = it->status();
  if (damage.ok() && verify) damage = reader.VerifyChecksum(read);
  if (!damage.ok()) json["error"] = damage.ToString();
  return json;
}

void SetIndexes(SstFile* file) {
  if (file->family != store::kRaftLogFamily) return;
  const auto first = wal::ParseLogKey(file->smallest);
  const auto last = wal::ParseLogKey(file->largest);
  if (first && last) file->indexes = NumberRange{first->value(), last->value()};
}

void Unpack(const Json& json, SstFile* file) {
  if (file->family.empty()) file->family = json["family"].get<std::string>();
  file->entries = json["entries"].get<uint64_t>();
  file->deletions = json["deletions"].get<uint64_t>();
  file->range_deletions = json["range_deletions"].get<uint64_t>();
  if (file->smallest.empty() && json.contains("smallest")) {
    file->smallest = BytesOf(json["smallest"]);
    file->largest = BytesOf(json["largest"]);
  }
  if (json.contains("revisions") && store::ParseKvFamilyName(file->family)) {
    file->revisions =
        NumberRange{json["revisions"][0].get<uint64_t>(), json["revisions"][1].get<uint64_t>()};
  }
  if (json.contains("error")) {
    file->status = Status(Code::kCorruption, json["error"].get<std::string>());
  }
}

// Appends the other files in the directory whose names end so, by name.
template <typename File>
Status AddUnlisted(const std::string& db_path, std::string_view extension,
                   std::vector<File>* files) {
  std::error_code error;
  std::set<std::string> names;
  for (fs::directory_iterator it(db_path, error), end; !error && it != end; it.increment(error)) {
    if (it->path().extension() == extension) names.insert(it->path().filename());
  }
  if (error) return Status(Code::kIoError, "cannot list " + db_path + ": " + error.message());
  for (const File& listed : *files) names.erase(listed.name);
  for (const std::string& name : names)
    files->push_back({.name = name, .path = fs::path(db_path) / name});
  return Status::Ok();
}

// Returns false, and sets the file's status, if it is missing.
template <typename File>
bool ReadSize(File* file) {
  std::error_code error;
  file->bytes = fs::file_size(file->path, error);
  if (!error) return true;
  file->bytes = 0;
  file->status = Status(Code::kNotFound, "the file can't be found: " + error.message());
  return false;
}

Status WrongSize(uint64_t bytes, uint64_t listed_bytes) {
  return {Code::kCorruption,
          fmt::format("the file has {} bytes, the MANIFEST says {}", bytes, listed_bytes)};
}

}  // namespace

StatusOr<SstListing> ListSstFiles(const std::string& db_path) {
  if (std::error_code error; !fs::is_directory(db_path, error)) {
    return Status(Code::kNotFound, "there is no database directory " + db_path);
  }
  const StatusOr<Manifest> manifest = ReadManifest(db_path);
  SstListing listing{.manifest = manifest.status()};
  if (manifest.ok()) listing = {.files = manifest->tables, .blob_files = manifest->blob_files};
  RAFTKV_RETURN_IF_ERROR(AddUnlisted(db_path, ".sst", &listing.files));
  RAFTKV_RETURN_IF_ERROR(AddUnlisted(db_path, ".blob", &listing.blob_files));
  return listing;
}

void ExamineBlobFile(bool verify, BlobFile* file) {
  if (!ReadSize(file)) return;
  if (file->listed && file->bytes != file->listed_bytes) {
    file->status = WrongSize(file->bytes, file->listed_bytes);
    return;
  }
  if (!verify) return;
  const store::BlobFileScan scan = store::ScanBlobFile(file->path);
  file->status = scan.status;
  if (scan.damaged == 0) return;
  file->status = Status(
      Code::kCorruption,
      fmt::format("{} of {} values are damaged, the first that of the key \"{}\"{}", scan.damaged,
                  scan.values + scan.damaged, store::Printable(scan.first_damaged_key),
                  scan.status.ok() ? "" : ", and " + scan.status.message()));
}

void ExamineSstFile(bool verify, SstFile* file) {
  SetIndexes(file);
  if (!ReadSize(file)) return;
  const StatusOr<Json> found = CallInChildForJson([&] { return Examine(file->path, verify); });
  file->status = found.status();
  if (found.ok()) Unpack(*found, file);
  SetIndexes(file);
  if (file->level && file->bytes != file->listed_bytes) {
    file->status = WrongSize(file->bytes, file->listed_bytes);
  }
}

}  // namespace raftkv::tools::dump
