// Reads protobuf without a schema. Unlike UnknownFieldSet, it does not copy the bytes at each level.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "decode/tree.h"

namespace raftkv::decode {

struct WireValue {
  bool has_bytes = false;  // or else a number
  uint64_t number = 0;
  std::string_view bytes;
};

// The values of each field, by its number.
using WireMessage = std::map<uint32_t, std::vector<WireValue>>;

// Returns nothing if `bytes` are no message, or the budget is spent. The result points into `bytes`.
std::optional<WireMessage> ReadWire(std::string_view bytes, int depth, Budget* budget);

// Returns an empty value if the field is absent.
WireValue LastValue(const WireMessage& fields, uint32_t number);

// Names the fields by their numbers, and guesses which bytes are text and which are messages.
Tree ByNumber(const WireMessage& message, int depth, Budget* budget);

// Returns whether `bytes` are UTF-8 without other ASCII controls than tabs and line ends.
bool IsPlainText(std::string_view bytes);

}  // namespace raftkv::decode
