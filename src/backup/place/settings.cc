#include "backup/place/settings.h"

#include <cstdio>
#include <cstdlib>

namespace raftkv::backup {

std::string FlagOrVariable(const std::string& flag, std::initializer_list<const char*> variables) {
  if (!flag.empty()) return flag;
  for (const char* variable : variables) {
    const char* value = std::getenv(variable);
    if (value != nullptr && *value != '\0') return value;
  }
  return "";
}

StatusOr<std::string> ReadSettingsFile(const std::string& path, const std::string& what) {
  constexpr size_t kBytesMax = 1 << 20;
  const std::string action = "read " + what + " " + path;
  std::FILE* file = std::fopen(path.c_str(), "rbe");
  if (file == nullptr) return InvalidArgument(SystemError(action).message());
  std::string bytes;
  char block[4096];
  while (const size_t size = std::fread(block, 1, sizeof(block), file)) {
    bytes.append(block, size);
    if (bytes.size() > kBytesMax) break;
  }
  const Status status = std::ferror(file) != 0 ? SystemError(action) : Status::Ok();
  std::fclose(file);
  if (!status.ok()) return InvalidArgument(status.message());
  if (bytes.size() > kBytesMax) {
    return InvalidArgument(what + " " + path + " has more than 1 MiB; name the right file");
  }
  return bytes;
}

}  // namespace raftkv::backup
