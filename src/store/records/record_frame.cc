#include "store/records/record_frame.h"

#include "common/coding.h"
#include "common/crc32c.h"
#include "store/records/mvcc.h"
#include "store/records/session.h"
#include "store/records/value_record.h"

namespace raftkv::store {
namespace {

uint32_t Checksum(std::string_view key, std::string_view bytes) {
  uint32_t crc = Crc32c(key);
  crc = ExtendCrc32c(crc, bytes.substr(0, 1));
  return ExtendCrc32c(crc, bytes.substr(kRecordHeaderBytes));
}

uint8_t NewestVersionOf(std::string_view key) {
  if (key.size() == 1 && key[0] == kAppliedKind) return kAppliedVersionWithLayout;
  return key.starts_with(kSessionKind) ? kSessionVersionWithUser : kRecordVersion;
}

}  // namespace

Status BadKey(std::string_view key, const char* what) {
  return {Code::kCorruption, "kv: key \"" + Printable(key) + "\" is not a " + what + " key"};
}

Status BadRecord(std::string_view key, const std::string& what) {
  return {Code::kCorruption, "kv: the record under key \"" + Printable(key) + "\" " + what};
}

void BeginRecord(std::string* out) {
  out->clear();
  constexpr char kHeader[kRecordHeaderBytes] = {kRecordVersion};
  out->append(kHeader, sizeof(kHeader));
}

void SealRecord(std::string_view key, std::string* out, std::string_view rest) {
  const uint32_t crc = Checksum(key, *out);
  StoreLittleEndian(out->data() + 1, rest.empty() ? crc : ExtendCrc32c(crc, rest));
}

std::string EncodeRecord(std::string_view key, std::string_view body) {
  std::string out;
  BeginRecord(&out);
  out.append(body);
  SealRecord(key, &out);
  return out;
}

// The version comes first: a record of a newer format may have another checksum.
Status OpenRecord(std::string_view key, std::string_view bytes, std::string_view* body) {
  if (bytes.size() < kRecordHeaderBytes) {
    return BadRecord(key, "is cut off: " + std::to_string(bytes.size()) + " bytes");
  }
  const auto version = static_cast<uint8_t>(bytes[0]);
  const uint8_t newest = NewestVersionOf(key);
  if (version < kRecordVersion || version > newest) {
    if (key.starts_with(kDataKind) && IsStub(bytes) && OpenAnyVersion(key, bytes, body).ok()) {
      return ErrValueMissing(key);
    }
    return BadRecord(key, "has format version " + std::to_string(version) +
                              ", which this program does not know (it knows " +
                              std::to_string(newest) + "); it is damaged or newer");
  }
  return OpenAnyVersion(key, bytes, body);
}

Status OpenAnyVersion(std::string_view key, std::string_view bytes, std::string_view* body) {
  std::string_view header = bytes.substr(1, 4);
  uint32_t stored = 0;
  ConsumeLittleEndian32(&header, &stored);
  if (stored != Checksum(key, bytes)) return BadRecord(key, "is damaged: its checksum is wrong");
  *body = bytes.substr(kRecordHeaderBytes);
  return Status::Ok();
}

}  // namespace raftkv::store
