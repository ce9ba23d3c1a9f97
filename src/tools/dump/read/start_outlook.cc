#include "tools/dump/read/start_outlook.h"

#include <filesystem>

#include "datadir/markers.h"

namespace raftkv::tools::dump {

StatusOr<datadir::Recovered> ForeseeStart(const std::string& path, store::Engine* engine) {
  std::error_code error;
  if (std::filesystem::exists(path + "/" + datadir::kRemovedMarker, error)) {
    return Status(Code::kFailedPrecondition,
                  "this member was removed from its cluster; to join again, it needs an empty "
                  "directory and has to be added as a new member");
  }
  return datadir::Recover(engine, {path});
}

}  // namespace raftkv::tools::dump
