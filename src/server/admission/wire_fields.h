// Looks at an encoded protobuf message without parsing it.
#pragma once

#include <google/protobuf/descriptor.h>

#include <cstddef>
#include <optional>
#include <string_view>

namespace raftkv::server {

struct WireField {
  enum Type { kVarint, kFixed64, kBytes, kGroupStart, kGroupEnd, kFixed32 };

  int number = 0;
  Type type = kVarint;
  std::string_view bytes;  // the contents, unless it is a varint
};

// Removes the first field from `message`. Returns nullopt if it is malformed.
std::optional<WireField> TakeWireField(std::string_view* message);

// Returns about how much memory the parsed message takes beyond its encoded size. That can be fifty
// times as much, because two bytes encode an empty message. Returns nullopt if it is certain that
// the message can't be parsed.
std::optional<size_t> ParsingOverhead(std::string_view message,
                                      const google::protobuf::Descriptor* type);

}  // namespace raftkv::server
