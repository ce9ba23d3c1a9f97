#include "tools/dump/read/start_outlook.h"

#include <filesystem>

#include "datadir/markers.h"
#include "datadir/recovery.h"

namespace raftkv::tools::dump {

StatusOr<StartOutlook> ForeseeStart(const std::string& path, store::Engine* engine) {
  std::error_code error;
  if (std::filesystem::exists(path + "/" + datadir::kRemovedMarker, error)) {
    return Status(Code::kFailedPrecondition,
                  "this member was removed from its cluster; to join again, it needs an empty "
                  "directory and has to be added as a new member");
  }
  RAFTKV_ASSIGN_OR_RETURN(const datadir::Recovered found, datadir::Recover(engine, {path}));
  return StartOutlook{found.log, found.kv_store->applied(), found.verdict, found.found_fence,
                      found.ReplayTo()};
}

}  // namespace raftkv::tools::dump
