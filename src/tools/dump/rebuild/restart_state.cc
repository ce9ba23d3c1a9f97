#include "tools/dump/rebuild/restart_state.h"

#include <fmt/core.h>

#include <filesystem>

#include "tools/dump/child.h"
#include "tools/dump/facts.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/rebuild/rebuild.h"

namespace raftkv::tools::dump {
namespace {

// Nobody expects a summary to fill a disk.
Status CheckRoomForCopy(const NodeDirectory& directory, const ScratchDirectory& scratch) {
  std::error_code error;
  uintmax_t bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(directory.db_path(), error)) {
    if (file.path().extension() == ".sst" || file.path().extension() == ".blob") {
      std::filesystem::create_hard_link(file, scratch.path() / file.path().filename(), error);
      if (!error) continue;  // so the copy will be a link too
    }
    const uintmax_t size = file.file_size(error);
    if (!error) bytes += size;
  }
  if (bytes <= std::filesystem::space(scratch.path(), error).available / 2) return Status::Ok();
  return {Code::kFailedPrecondition,
          "there is too little room for a copy; give --scratch-dir on the node's file system"};
}

StatusOr<Json> CountServed(const RebuiltState& state) {
  const store::AppliedRecord applied = state.kv().applied();
  Status damage;
  const auto damaged = [&](const Status& found) { damage = found; };
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t keys,
                          CountLiveKeys(state.engine(), applied.revision, damaged));
  RAFTKV_RETURN_IF_ERROR(damage);
  return Json{{"live_keys", keys},
              {"revision", applied.revision},
              {"leases", applied.leases},
              {"replayed", state.replayed()}};
}

StatusOr<Json> ReplayAndCount(const std::string& path, const ScratchDirectory& scratch) {
  RAFTKV_ASSIGN_OR_RETURN(const auto directory, NodeDirectory::Open(path));
  store::Engine* const stored = directory->engine();
  RAFTKV_ASSIGN_OR_RETURN(const LogBounds log, ReadLogBounds(stored, ReadLogMeta(stored)));
  RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord flushed, ReadAppliedOrInitial(stored));
  if (log.last <= flushed.position.index) return Json();
  RAFTKV_RETURN_IF_ERROR(CheckRoomForCopy(*directory, scratch));
  const RebuildOptions options{.target = {Target::Kind::kCertain}};
  RAFTKV_ASSIGN_OR_RETURN(const auto state, RebuiltState::Make(*directory, scratch, options));
  RAFTKV_ASSIGN_OR_RETURN(Json restart, CountServed(*state));
  if (state->kv().applied().position.index < log.last) {
    RAFTKV_RETURN_IF_ERROR(state->ApplyRest(*directory));
    RAFTKV_ASSIGN_OR_RETURN(restart["whole_log"], CountServed(*state));
  }
  return restart;
}

std::string ServedText(const Json& served) {
  return fmt::format("{} keys and {} leases at revision {}", served["live_keys"].dump(),
                     served["leases"].dump(), served["revision"].dump());
}

}  // namespace

StatusOr<Json> ForeseeRestart(const std::string& path, const ScratchDirectory& scratch) {
  return CallInChildForJson([&] { return ReplayAndCount(path, scratch); });
}

void AppendRestart(const Json& restart, std::string* out) {
  if (restart.contains("unknown")) {
    return AppendLine("a restart serves", "unknown: " + restart["unknown"].get<std::string>(), out);
  }
  const auto replayed = restart["replayed"].get<uint64_t>();
  AppendLine("a restart serves", ServedText(restart), out);
  if (restart.contains("whole_log")) {
    const Json& whole = restart["whole_log"];
    AppendLine("or",
               fmt::format("{}, if the cluster has committed the log's last {} entries too",
                           ServedText(whole), whole["replayed"].get<uint64_t>() - replayed),
               out);
  }
  if (replayed == 0) return;
  AppendLine("not flushed",
             fmt::format("{} committed entries, which the counts below leave out", replayed), out);
}

}  // namespace raftkv::tools::dump
