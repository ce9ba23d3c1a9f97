#include "torture/room.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>

#include "tools/support/text.h"
#include "torture/cluster.h"

namespace raftkv::torture {
namespace {

namespace fs = std::filesystem;

// With less on their disk nodes soon refuse writes (--free-space-reserve-bytes).
constexpr uintmax_t kRoomMin = uintmax_t{512} << 20;

}  // namespace

Status CheckRoom(const std::string& directory) {
  std::error_code error;
  const fs::space_info space = fs::space(directory, error);
  if (error || space.available >= kRoomMin) return Status::Ok();
  return {Code::kResourceExhausted, "the disk with " + directory + " has less than " +
                                        std::to_string(kRoomMin >> 20) +
                                        " MiB left: make room, or choose another with --dir"};
}

Status FitPreload(Options* options, const std::function<void(const std::string&)>& say) {
  std::error_code error;
  const uint64_t free = fs::space(options->directory, error).available;
  const uint64_t spare = free - std::min<uint64_t>(free, kRoomMin);
  uint64_t times = kRoomForPreloadedByte * static_cast<uint64_t>(options->nodes);
  // The full copies, the changes, and a restore.
  if (options->is_raftkv() && !options->no_backup) {
    times += static_cast<uint64_t>(options->seconds / options->FullCopySeconds()) + 4;
  }
  if (error || options->preload_bytes <= spare / times) return Status::Ok();
  const std::string fits = "the disk with " + options->directory + " has room to preload " +
                           tools::HumanBytes(spare / times);
  if (options->is_preload_given) {
    return {Code::kResourceExhausted,
            fits + ": lower --preload-bytes, make room, or choose another with --dir"};
  }
  say(fits + " only");
  options->preload_bytes = spare / times;
  return Status::Ok();
}

}  // namespace raftkv::torture
