#include "tools/dump/read/start_outlook.h"

#include "datadir/start_record.h"

namespace raftkv::tools::dump {

StatusOr<datadir::Recovered> ForeseeStart(const std::string& path, store::Engine* engine) {
  if (const auto record = datadir::ReadStartRecord(path); record.ok() && record->has_removal()) {
    return Status(Code::kFailedPrecondition,
                  "this member was removed from its cluster; to join again, it needs an empty "
                  "directory and has to be added as a new member");
  }
  return datadir::Recover(engine, {path});
}

}  // namespace raftkv::tools::dump
