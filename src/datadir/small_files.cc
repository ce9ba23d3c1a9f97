#include "datadir/small_files.h"

#include <filesystem>

#include "store/files/rocksdb_status.h"

namespace raftkv::datadir {

bool PathExists(const std::string& path, rocksdb::Env* env) {
  return !EnvOrDefault(env)->FileExists(path).IsNotFound();
}

std::optional<std::string> ReadSmallFile(const std::string& data_dir, const char* name,
                                         rocksdb::Env* env) {
  const std::string path = data_dir + "/" + name;
  // Opening a pipe would wait for ever.
  std::error_code error;
  if (env == nullptr && !std::filesystem::is_regular_file(path, error)) return std::nullopt;
  std::string content;
  if (!rocksdb::ReadFileToString(EnvOrDefault(env), path, &content).ok()) return std::nullopt;
  return content;
}

Status WriteSmallFile(const std::string& data_dir, const char* name, const std::string& content,
                      rocksdb::Env* env) {
  if (ReadSmallFile(data_dir, name, env) == content) return Status::Ok();
  return store::ReplaceFile(data_dir + "/" + name, content, env);
}

Status RemoveSmallFile(const std::string& data_dir, const char* name, rocksdb::Env* env) {
  const std::string path = data_dir + "/" + name;
  if (!PathExists(path, env)) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(
      store::FromRocksDb(EnvOrDefault(env)->DeleteFile(path), "can't remove " + path));
  return store::SyncDirectory(data_dir, env);
}

}  // namespace raftkv::datadir
