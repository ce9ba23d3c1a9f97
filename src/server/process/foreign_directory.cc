#include "server/process/foreign_directory.h"

#include <filesystem>
#include <set>

#include "datadir/file_names.h"
#include "datadir/new_directory.h"
#include "datadir/start_record.h"
#include "etcd/origin.h"

namespace raftkv::server {
namespace {

namespace fs = std::filesystem;

// Returns the names in the data directory that are, or lead to, the config file or a log file.
std::set<std::string> OwnEntries(const std::string& data_dir, const ServerOptions& options) {
  std::vector<std::string> files = options.log_outputs.files;
  if (!options.config_file.empty()) files.push_back(options.config_file);
  std::set<std::string> names;
  for (const std::string& file : files) {
    std::error_code ignored;
    const fs::path within = fs::relative(file, data_dir, ignored);
    if (!within.empty()) names.insert(*within.begin());
  }
  // RKE2 keeps the member's name beside the config file.
  if (names.contains("config")) names.insert("name");
  return names;
}

}  // namespace

Status CheckNotForeign(const std::string& data_dir, const ServerOptions& options) {
  // A file or a pipe "db" is no node's.
  std::error_code error;
  if (fs::is_directory(data_dir + "/db", error)) return Status::Ok();
  const StatusOr<datadir::StartRecord> record = datadir::ReadStartRecord(data_dir);
  if (fs::is_regular_file(data_dir + "/" + datadir::kStartRecordFile, error) ||
      (record.ok() && (record->has_name() || record->has_removal() || record->has_restore() ||
                       !record->known_urls().empty()))) {
    return Status::Ok();
  }
  fs::directory_iterator it(data_dir, error);
  if (error) return Status::Ok();  // not there, or unreadable: whoever makes or locks it says so
  const std::set<std::string> own = OwnEntries(data_dir, options);
  for (; it != fs::directory_iterator(); it.increment(error)) {
    const std::string name = it->path().filename().string();
    if (datadir::HoldsNoData(name) || name == etcd::kConvertedMarker || own.contains(name))
      continue;
    return {Code::kFailedPrecondition,
            data_dir + " is not a raftkv data directory, and not empty (it holds '" + name +
                "'); choose an empty or a new directory with --data-dir"};
  }
  return Status::Ok();
}

}  // namespace raftkv::server
