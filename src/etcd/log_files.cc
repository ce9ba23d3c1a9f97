#include "etcd/log_files.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>

#include <charconv>

#include "common/coding.h"
#include "common/crc32c.h"
#include "etcd/input_file.h"

namespace raftkv::etcd {
namespace {

// Each checksum continues the one before. So after damage, the first record can't be checked, but it
// has the checksum with which the next one can.
class DamagedLogScan {
 public:
  DamagedLogScan(const std::function<Status(const pb::WalRecord&)>& visit,
                 const std::function<void(const std::string&)>& on_damage)
      : visit_(visit), on_damage_(on_damage) {}

  Status Read(const InputFile& file) {
    window_.clear();
    for (uint64_t offset = 0; offset < file.size();) {
      RAFTKV_ASSIGN_OR_RETURN(std::string_view bytes, BytesAt(file, offset, kWordBytes));
      const Frame frame = DecodeFrame(bytes);
      const uint64_t size = frame.size + frame.padding;
      // Each record begins with its field `type`.
      bool is_framed = size > 0 && size % kWordBytes == 0 && size <= kWalRecordBytesMax;
      if (is_framed) {
        RAFTKV_ASSIGN_OR_RETURN(bytes, BytesAt(file, offset + kWordBytes, 1));
        is_framed = bytes == "\x08" || damage_.empty();
      }
      if (!is_framed) {
        NoteDamage(file, offset, /*may_be_torn=*/size == 0);
        offset += kWordBytes;
        continue;
      }
      RAFTKV_ASSIGN_OR_RETURN(bytes, BytesAt(file, offset + kWordBytes, size));
      const bool is_parsed = record_.ParseFromArray(bytes.data(), static_cast<int>(frame.size));
      const bool is_zeroed = HasEmptySector(bytes, offset + kWordBytes);
      if (is_parsed && IsIntact(file, offset)) {
        if (!damage_.empty()) on_damage_(std::exchange(damage_, ""));
        RAFTKV_RETURN_IF_ERROR(visit_(record_));
      } else {
        const bool is_cut_off =
            offset + kWordBytes + size > file.size() && file.size() < kSegmentBytes;
        NoteDamage(file, offset, is_zeroed && damage_.empty() && !is_cut_off);
      }
      // Its bytes are a user's, so they are searched only if the frame itself may be wrong.
      offset += kWordBytes + (is_parsed || (is_zeroed && !HasFrames(bytes)) ? size : 0);
    }
    return Status::Ok();
  }

  void Finish(const InputFile& last) {
    // etcd's own repair cuts a file after a record, and a failed copy after a sector.
    if (damage_.empty() && last.size() < kSegmentBytes && last.size() % kSectorBytes == 0)
      on_damage_(last.name() + " is cut off");
    if (!damage_.empty() && !may_be_torn_) on_damage_(damage_);
  }

 private:
  // Returns whether a record begins within `bytes`.
  static bool HasFrames(std::string_view bytes) {
    for (; bytes.size() > kWordBytes; bytes.remove_prefix(kWordBytes)) {
      const Frame frame = DecodeFrame(bytes);
      if (frame.size > 0 && frame.size < bytes.size() && bytes[kWordBytes] == '\x08') return true;
    }
    return false;
  }

  bool IsIntact(const InputFile& file, uint64_t offset) {
    const std::optional<uint32_t> before = std::exchange(crc_, record_.crc());
    if (record_.type() != pb::WalRecord::CRC)
      return before && ExtendCrc32c(*before, record_.data()) == crc_;
    if (before == crc_ && may_be_torn_) damage_.clear();  // the file before ended in unused space
    if (before && before != crc_ && damage_.empty())
      damage_ = "records are missing before " + file.name();
    return offset == 0;
  }

  void NoteDamage(const InputFile& file, uint64_t offset, bool may_be_torn) {
    may_be_torn_ = may_be_torn && (damage_.empty() || may_be_torn_);
    if (damage_.empty()) damage_ = file.name() + " is damaged at offset " + std::to_string(offset);
  }

  StatusOr<std::string_view> BytesAt(const InputFile& file, uint64_t offset, uint64_t size) {
    if (offset < window_at_ || offset + size > window_at_ + window_.size()) {
      window_at_ = offset;
      RAFTKV_RETURN_IF_ERROR(file.Read(offset, std::max<uint64_t>(size, 1 << 20), &window_));
    }
    return std::string_view(window_).substr(offset - window_at_, size);
  }

  const std::function<Status(const pb::WalRecord&)>& visit_;
  const std::function<void(const std::string&)>& on_damage_;
  std::string window_;
  uint64_t window_at_ = 0;
  pb::WalRecord record_;
  std::optional<uint32_t> crc_;
  std::string damage_;  // since the last intact record
  bool may_be_torn_ = false;
};

}  // namespace

StatusOr<std::map<uint64_t, std::string>> FindSegments(const std::string& directory) {
  constexpr size_t kDigits = 16;
  std::map<uint64_t, std::string> files;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    const std::string name = entry.path().filename();
    uint64_t sequence = 0;
    if (name.size() == 2 * kDigits + 5 && name.ends_with(".wal") &&
        std::from_chars(name.data(), name.data() + kDigits, sequence, 16).ptr == &name[kDigits]) {
      files[sequence] = entry.path();
    }
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    return Status(Code::kIoError, "can't read " + directory + ": " + error.message());
  }
  if (files.empty()) return Status(Code::kNotFound, "there is no log of etcd in " + directory);
  return files;
}

Frame DecodeFrame(std::string_view word) {
  uint64_t bits = 0;
  ConsumeLittleEndian64(&word, &bits);
  return {bits & ((uint64_t{1} << 56) - 1), bits >> 63 == 0 ? 0 : (bits >> 56) & 7};
}

bool HasEmptySector(std::string_view bytes, uint64_t offset) {
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, kSectorBytes - offset % kSectorBytes);
    if (IsZeros(part)) return true;
    bytes.remove_prefix(part.size());
    offset += part.size();
  }
  return false;
}

Status ScanDamagedLog(const std::string& directory,
                      const std::function<Status(const pb::WalRecord&)>& visit,
                      const std::function<void(const std::string&)>& on_damage) {
  RAFTKV_ASSIGN_OR_RETURN(const auto segments, FindSegments(directory));
  DamagedLogScan scan(visit, on_damage);
  for (const auto& [sequence, path] : segments) {
    RAFTKV_ASSIGN_OR_RETURN(const auto file, InputFile::Open(path));
    file->ReadDamageAsZeros();
    RAFTKV_RETURN_IF_ERROR(scan.Read(*file));
    if (sequence == segments.rbegin()->first) scan.Finish(*file);
  }
  return Status::Ok();
}

}  // namespace raftkv::etcd
