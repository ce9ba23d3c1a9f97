#include "tools/dump/read/manifest.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <tuple>

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include "common/formats/base64.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/files/manifest_check.h"
#include "store/files/open_database.h"
#include "tools/dump/child.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {
namespace {

Json TableJson(const rocksdb::LiveFileMetaData& file) {
  return Json::array({file.relative_filename, file.column_family_name, file.level, file.size,
                      ToBase64(file.smallestkey), ToBase64(file.largestkey)});
}

SstFile TableFromJson(const std::string& db_path, const Json& json) {
  return {.name = json[0].get<std::string>(),
          .path = db_path + "/" + json[0].get<std::string>(),
          .family = json[1].get<std::string>(),
          .level = json[2].get<int>(),
          .listed_bytes = json[3].get<uint64_t>(),
          .smallest = BytesOf(json[4]),
          .largest = BytesOf(json[5])};
}

Json BlobFileJson(const std::string& family, const rocksdb::BlobMetaData& file) {
  return Json::array({std::filesystem::path(file.blob_file_name).filename().string(), family,
                      file.blob_file_size, file.total_blob_count, file.garbage_blob_bytes});
}

BlobFile BlobFileFromJson(const std::string& db_path, const Json& json) {
  return {.name = json[0].get<std::string>(),
          .path = db_path + "/" + json[0].get<std::string>(),
          .listed = true,
          .family = json[1].get<std::string>(),
          .listed_bytes = json[2].get<uint64_t>(),
          .values = json[3].get<uint64_t>(),
          .garbage_bytes = json[4].get<uint64_t>()};
}

// Opens without the WAL, by having RocksDB look for it in a directory where there is none.
StatusOr<Json> ReadLists(const std::string& db_path, const std::string& no_wal_dir) {
  RAFTKV_RETURN_IF_ERROR(store::CheckManifest(db_path));
  store::EngineOptions options;
  options.path = db_path;
  rocksdb::DBOptions db_options = store::DatabaseOptions(options);
  db_options.wal_dir = no_wal_dir;
  // What the list says is wanted even where the tables that it lists are not what it says.
  db_options.paranoid_checks = false;
  const auto failed = [&](const rocksdb::Status& status) {
    return Status(Code::kCorruption, "the list of the database's files, the MANIFEST in " +
                                         db_path + ", can't be used: " + status.ToString());
  };
  std::vector<std::string> names;
  rocksdb::Status status = rocksdb::DB::ListColumnFamilies(db_options, db_path, &names);
  if (!status.ok()) return failed(status);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const std::string& name : names) families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  std::unique_ptr<rocksdb::DB> db;
  status =
      rocksdb::DB::OpenForReadOnly(db_options, db_path, families, &handles, store::OpenInto(&db));
  if (!status.ok()) return failed(status);
  Json ids = Json::array();
  Json blob_files = Json::array();
  for (rocksdb::ColumnFamilyHandle* handle : handles) {
    rocksdb::ColumnFamilyMetaData family;
    db->GetColumnFamilyMetaData(handle, &family);
    for (const rocksdb::BlobMetaData& file : family.blob_files) {
      blob_files.push_back(BlobFileJson(handle->GetName(), file));
    }
    ids.push_back(Json::array({handle->GetID(), handle->GetName()}));
    db->DestroyColumnFamilyHandle(handle);
  }
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  Json tables = Json::array();
  for (const rocksdb::LiveFileMetaData& file : files) tables.push_back(TableJson(file));
  return Json::array({ids, tables, blob_files});
}

}  // namespace

StatusOr<Manifest> ReadManifest(const std::string& db_path) {
  std::error_code error;
  if (!std::filesystem::is_directory(db_path, error)) {
    return Status(Code::kNotFound, "there is no database directory " + db_path);
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::unique_ptr<ScratchDirectory> no_wal,
                          ScratchDirectory::Make(""));
  RAFTKV_ASSIGN_OR_RETURN(const Json json,
                          CallInChildForJson([&] { return ReadLists(db_path, no_wal->path()); }));
  Manifest manifest{.families = json[0].get<std::map<uint32_t, std::string>>()};
  for (const Json& table : json[1]) manifest.tables.push_back(TableFromJson(db_path, table));
  for (const Json& file : json[2]) manifest.blob_files.push_back(BlobFileFromJson(db_path, file));
  std::ranges::sort(manifest.tables, {}, [](const SstFile& file) {
    return std::tie(file.family, file.level, file.smallest, file.name);
  });
  return manifest;
}

std::map<uint32_t, std::string> UsualFamilies() {
  return {{0, rocksdb::kDefaultColumnFamilyName},
          {1, store::kRaftMetaFamily},
          {2, store::kRaftLogFamily},
          {3, store::kKvFamily}};
}

}  // namespace raftkv::tools::dump
