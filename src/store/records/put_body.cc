#include "store/records/put_body.h"

#include "common/coding.h"

namespace raftkv::store {
namespace {

using etcdserverpb::PutRequest;

// In protobuf's encoding a field begins with its number times 8, plus its type: 0 for a number, 2
// for bytes.
bool ConsumeBytesField(std::string_view* in, int number, std::string_view* bytes) {
  uint8_t tag = 0;
  return ConsumeByte(in, &tag) && tag == number * 8 + 2 && ConsumeLengthPrefixed(in, bytes);
}

bool HasOnlyNumbers(std::string_view fields) {
  while (!fields.empty()) {
    uint64_t tag = 0;
    uint64_t number = 0;
    if (!ConsumeVarint(&fields, &tag) || tag % 8 != 0 || !ConsumeVarint(&fields, &number)) {
      return false;
    }
  }
  return true;
}

bool Parse(std::string_view fields, PutRequest* request) {
  return request->ParseFromArray(fields.data(), static_cast<int>(fields.size()));
}

}  // namespace

// Protobuf has no public way to leave a field where it is. It writes the key, the value and then
// numbers, so only that order is handled here, and any other is left to it.
std::optional<std::string_view> ParsePutBody(std::string_view body, PutRequest* request) {
  std::string_view rest = body;
  std::string_view key;
  std::string_view value;
  if (ConsumeBytesField(&rest, PutRequest::kKeyFieldNumber, &key) &&
      ConsumeBytesField(&rest, PutRequest::kValueFieldNumber, &value) && HasOnlyNumbers(rest) &&
      Parse(rest, request)) {
    request->set_key(key.data(), key.size());
    return value;
  }
  if (!Parse(body, request)) return std::nullopt;
  return request->value();
}

}  // namespace raftkv::store
