#include "torture/reports/store_meter.h"

#include <sys/stat.h>

#include <array>

namespace raftkv::torture {
namespace {

bool LineHas(std::string_view line, std::string_view words) { return line.contains(words); }

}  // namespace

void LogFollower::Drain(const std::function<void(std::string_view)>& on_line) {
  std::array<char, 16384> buffer;
  std::clearerr(file_.get());
  while (const size_t size = std::fread(buffer.data(), 1, buffer.size(), file_.get())) {
    unfinished_.append(buffer.data(), size);
    size_t start = 0;
    for (size_t end; (end = unfinished_.find('\n', start)) != std::string::npos; start = end + 1) {
      on_line(std::string_view(unfinished_).substr(start, end - start));
    }
    unfinished_.erase(0, start);
  }
}

void LogFollower::Read(const std::function<void(std::string_view)>& on_line) {
  // Opened first, so that nothing is added to the old file after its last reading.
  std::unique_ptr<std::FILE, Closer> current(std::fopen(path_.c_str(), "re"));
  if (file_) Drain(on_line);
  if (!current) return;
  struct stat was{};
  struct stat is{};
  if (file_ && fstat(fileno(file_.get()), &was) == 0 && fstat(fileno(current.get()), &is) == 0 &&
      was.st_ino == is.st_ino) {
    return;
  }
  file_ = std::move(current);
  unfinished_.clear();
  Drain(on_line);
}

StoreMeter::StoreMeter(const std::vector<std::string>& directories) {
  for (const std::string& directory : directories) {
    nodes_.push_back({LogFollower(directory + "/data/db/LOG"), LogFollower(directory + ".log")});
  }
  Read();
  flushes_ = merges_ = blob_files_ = snapshots_ = 0;
}

StoreActivity StoreMeter::Read() {
  bool knows_files = true;
  bool knows_snapshots = true;
  for (NodeLogs& node : nodes_) {
    node.rocksdb.Read([&](std::string_view line) {
      // The column family of the keys is "kv", and "kv.7" or the like after a snapshot.
      if (!LineHas(line, "] [kv] ") && !LineHas(line, "] [kv.")) return;
      if (LineHas(line, "Level-0 flush table") && LineHas(line, " bytes OK")) ++flushes_;
      if (LineHas(line, "compacted to: ") && LineHas(line, ") OK, records in")) ++merges_;
      if (LineHas(line, "Generated blob file")) ++blob_files_;
    });
    node.own.Read([&](std::string_view line) {
      if (LineHas(line, "starting raftkvd version=")) node.logs_info = true;
      if (LineHas(line, "installing a snapshot index=")) ++snapshots_;
    });
    knows_files = knows_files && node.rocksdb.has_found_file();
    knows_snapshots = knows_snapshots && node.logs_info;
  }
  StoreActivity activity;
  if (knows_files) activity = {flushes_, merges_, blob_files_};
  if (knows_snapshots) activity.snapshots = snapshots_;
  return activity;
}

}  // namespace raftkv::torture
