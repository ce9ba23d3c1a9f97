#include "sim/recovery/memory_place.h"

namespace raftkv::sim {
namespace {

class MemoryUpload final : public backup::Upload {
 public:
  MemoryUpload(const MemoryPlace::Hooks* hooks, std::string path)
      : hooks_(hooks), path_(std::move(path)) {}

  Status Write(std::string_view bytes) override {
    bytes_ += bytes;
    return Status::Ok();
  }
  Status Finish() override { return hooks_->finish(path_, bytes_); }

 private:
  const MemoryPlace::Hooks* const hooks_;
  const std::string path_;
  std::string bytes_;
};

}  // namespace

StatusOr<std::unique_ptr<backup::Upload>> MemoryPlace::Begin(const std::string& path, uint64_t) {
  return std::unique_ptr<backup::Upload>(std::make_unique<MemoryUpload>(&hooks_, path));
}

Status MemoryPlace::Read(const std::string& path, const backup::TakeBytes& take) {
  RAFTKV_RETURN_IF_ERROR(hooks_.before_read());
  const auto file = files_.find(path);
  if (file == files_.end()) return {Code::kNotFound, path + " is missing"};
  // `take` may wait, and the file may be deleted meanwhile.
  return take(std::string(file->second));
}

StatusOr<std::vector<backup::StoredFile>> MemoryPlace::List(const std::string& folder,
                                                            const std::string& after) {
  RAFTKV_RETURN_IF_ERROR(hooks_.before_read());
  const std::string prefix = folder + "/";
  std::vector<backup::StoredFile> found;
  for (auto file = files_.upper_bound(prefix + after);
       file != files_.end() && file->first.starts_with(prefix); ++file) {
    const std::string file_name = file->first.substr(prefix.size());
    if (!file_name.contains('/')) found.push_back({file_name, file->second.size()});
  }
  return found;
}

StatusOr<std::vector<std::string>> MemoryPlace::Folders() {
  RAFTKV_RETURN_IF_ERROR(hooks_.before_read());
  std::vector<std::string> folders;
  for (const auto& [path, bytes] : files_) {
    const std::string folder = path.substr(0, path.find('/'));
    if (folders.empty() || folders.back() != folder) folders.push_back(folder);
  }
  return folders;
}

Status MemoryPlace::Remove(const std::string& path) {
  if (files_.erase(path) > 0 && hooks_.on_removed) hooks_.on_removed(path);
  return Status::Ok();
}

}  // namespace raftkv::sim
