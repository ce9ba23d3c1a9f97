#include "common/source_path.h"

namespace raftkv {

std::string SourcePath(const std::string& relative) {
  return std::string(RAFTKV_SOURCE_DIR "/").append(relative);
}

std::string BuildPath(const std::string& relative) {
  return std::string(RAFTKV_BINARY_DIR "/").append(relative);
}

}  // namespace raftkv
