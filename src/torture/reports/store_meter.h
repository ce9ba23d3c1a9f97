// Counts what the stores of raftkv's nodes do, from their logs. Metrics would not do: they begin
// anew with each start, and a kill takes the last counts with it.
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace raftkv::torture {

// Sums over all nodes. A count is absent if a node did not keep the log that tells of it.
struct StoreActivity {
  // Of the keys and values, not of the Raft log.
  std::optional<uint64_t> flushes;
  std::optional<uint64_t> merges;
  std::optional<uint64_t> blob_files;
  std::optional<uint64_t> snapshots;  // that a member got from the leader
};

// Reads a log as it grows. It keeps the file open, and so gets the last lines even after the file
// was rotated or deleted.
class LogFollower {
 public:
  explicit LogFollower(std::string path) : path_(std::move(path)) {}

  // Hands over the whole lines that came since the last call.
  void Read(const std::function<void(std::string_view)>& on_line);
  bool has_found_file() const { return file_ != nullptr; }

 private:
  struct Closer {
    void operator()(std::FILE* file) const { std::fclose(file); }
  };

  void Drain(const std::function<void(std::string_view)>& on_line);

  std::string path_;
  std::unique_ptr<std::FILE, Closer> file_;
  std::string unfinished_;  // the start of a line
};

class StoreMeter {
 public:
  // Counts from now on. `directories` are those of the nodes, as in Node::directory.
  explicit StoreMeter(const std::vector<std::string>& directories);

  // Returns the counts so far. Call it after each fault: a log that comes and goes between two
  // calls is not seen.
  StoreActivity Read();

 private:
  struct NodeLogs {
    LogFollower rocksdb;
    LogFollower own;
    bool logs_info = false;  // the level at which it tells of snapshots
  };

  std::vector<NodeLogs> nodes_;
  uint64_t flushes_ = 0;
  uint64_t merges_ = 0;
  uint64_t blob_files_ = 0;
  uint64_t snapshots_ = 0;
};

}  // namespace raftkv::torture
