#include "store/records/value_record.h"

#include <cstdint>

#include "common/coding.h"

namespace raftkv::store {
namespace {

std::string WithKind(char kind, std::string_view key) {
  std::string other(key);
  other.front() = kind;
  return other;
}

}  // namespace

std::string ValueKeyOf(std::string_view data_key) { return WithKind(kValueKind, data_key); }

std::string DataKeyOf(std::string_view value_key) { return WithKind(kDataKind, value_key); }

void EncodeStub(std::string_view data_key, const DataRecord& record, std::string* out) {
  BeginRecord(out);
  out->front() = kStubVersion;
  AppendVarint(out, static_cast<uint64_t>(DataKeyRevision(data_key).main - record.create_revision));
  AppendVarint(out, static_cast<uint64_t>(record.version));
  AppendVarint(out, static_cast<uint64_t>(record.lease));
  AppendVarint(out, record.value.size());
  SealRecord(data_key, out);
}

Status DecodeVersionOrStub(std::string_view data_key, std::string_view bytes, DataRecord* record,
                           size_t* apart_bytes) {
  *apart_bytes = 0;
  if (!IsStub(bytes)) return DecodeDataRecord(data_key, bytes, record);
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenAnyVersion(data_key, bytes, &body));
  uint64_t age = 0;
  uint64_t version = 0;
  uint64_t lease = 0;
  uint64_t size = 0;
  const auto mod = static_cast<uint64_t>(DataKeyRevision(data_key).main);
  if (!ConsumeVarint(&body, &age) || !ConsumeVarint(&body, &version) ||
      !ConsumeVarint(&body, &lease) || !ConsumeVarint(&body, &size) || !body.empty() ||
      age >= mod || size == 0 || size > UINT32_MAX) {
    return BadRecord(data_key, "is malformed");
  }
  *record = {.create_revision = static_cast<int64_t>(mod - age),
             .version = static_cast<int64_t>(version),
             .lease = static_cast<int64_t>(lease)};
  *apart_bytes = size;
  return Status::Ok();
}

StatusOr<std::string_view> DecodeApartValue(std::string_view data_key, std::string_view bytes,
                                            size_t apart_bytes) {
  DataRecord record;
  RAFTKV_RETURN_IF_ERROR(DecodeDataRecord(data_key, bytes, &record));
  if (record.value.size() != apart_bytes) return BadRecord(data_key, "does not match its value");
  return record.value;
}

Status ErrValueMissing(std::string_view data_key) {
  return BadRecord(data_key, "is damaged: its value is missing");
}

}  // namespace raftkv::store
