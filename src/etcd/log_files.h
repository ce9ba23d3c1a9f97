// Finds the files of etcd's write-ahead log, and the records in them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "common/status.h"
#include "etcd_files.pb.h"

namespace raftkv::etcd {

inline constexpr uint64_t kWordBytes = 8;
inline constexpr uint64_t kSectorBytes = 512;
// etcd allocates this much for each file. Only the write that fills it makes it longer.
inline constexpr uint64_t kSegmentBytes = 64'000'000;
inline constexpr uint64_t kWalRecordBytesMax = 128 << 20;

inline bool IsZeros(std::string_view bytes) {
  return bytes.find_first_not_of('\0') == std::string_view::npos;
}

// Returns the paths of the files SEQUENCE-INDEX.wal by their sequence number, or kNotFound.
StatusOr<std::map<uint64_t, std::string>> FindSegments(const std::string& directory);

// The word before each record.
struct Frame {
  uint64_t size = 0;
  uint64_t padding = 0;
};
Frame DecodeFrame(std::string_view word);

// A write that a crash has cut off leaves sectors as they were allocated. `bytes` are at `offset`.
bool HasEmptySector(std::string_view bytes, uint64_t offset);

// Visits every record whose checksum is right, in the order of writing. Calls `on_damage` where some
// are lost, but not for a last write that was cut off.
Status ScanDamagedLog(const std::string& directory,
                      const std::function<Status(const pb::WalRecord&)>& visit,
                      const std::function<void(const std::string&)>& on_damage);

}  // namespace raftkv::etcd
