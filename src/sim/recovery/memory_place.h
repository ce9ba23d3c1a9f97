// Keeps the files of a backup in memory, and lets its owner make calls fail.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backup/place/place.h"

namespace raftkv::sim {

// Not thread-safe, because the simulator has one thread.
class MemoryPlace final : public backup::Place {
 public:
  struct Hooks {
    // Runs before a file is read or a folder is listed. An error fails that call.
    std::function<Status()> before_read;
    // Gets each finished upload. The file appears only when Put is called, now or later.
    std::function<Status(const std::string& path, const std::string& bytes)> finish;
    std::function<void(const std::string& path)> on_removed = nullptr;
  };

  explicit MemoryPlace(Hooks hooks) : hooks_(std::move(hooks)) {}

  void Put(const std::string& path, const std::string& bytes) { files_[path] = bytes; }
  std::map<std::string, std::string> TakeAll() { return std::exchange(files_, {}); }

  std::string name() const override { return "memory"; }
  Status Prepare() override { return Status::Ok(); }
  StatusOr<std::unique_ptr<backup::Upload>> Begin(const std::string& path,
                                                  uint64_t bytes_expected) override;
  Status Read(const std::string& path, const backup::TakeBytes& take) override;
  StatusOr<std::vector<backup::StoredFile>> List(const std::string& folder,
                                                 const std::string& after) override;
  StatusOr<std::vector<std::string>> Folders() override;
  Status Remove(const std::string& path) override;
  // Uploads leave nothing behind, and no call waits.
  Status RemoveUnfinished(const std::string&) override { return Status::Ok(); }
  void Cancel() override {}

 private:
  const Hooks hooks_;
  std::map<std::string, std::string> files_;
};

}  // namespace raftkv::sim
