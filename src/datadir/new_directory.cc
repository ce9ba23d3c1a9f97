#include "datadir/new_directory.h"

#include <sys/stat.h>

#include <algorithm>

#include "common/events/event_file.h"
#include "datadir/file_names.h"
#include "store/files/engine_files.h"

namespace raftkv::datadir {

Status MakePrivateDirectory(const std::string& path) {
  // This syncs the new directory. If a power failure lost it, the node would forget its votes.
  if (const Status made = store::MakeDirectories(path); !made.ok()) {
    return made.WithMessage(made.message() + "; choose a --data-dir this user may write");
  }
  // Only the owner can do this, and a container's volume often has another.
  chmod(path.c_str(), 0700);
  return Status::Ok();
}

bool HoldsNoData(std::string_view name) {
  // What a start leaves that has waited or was cut short, and what a file system has in its root.
  constexpr std::string_view kNames[] = {
      "raftkv.lock",  "first-start",  "first-start.new", "start-record.new", "db.bootstrap",
      "given-id.new", "restored.new", "lost+found",      kSelfSignedFolder,  kRestoringFolder,
      kRequestFile,   "request.new",  kResponseFile,     "response.new"};
  return std::ranges::count(kNames, name) > 0 || IsJournalFile(name);
}

}  // namespace raftkv::datadir
