#include "decode/wire.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <string>

#include "common/formats/base64.h"

namespace raftkv::decode {
namespace {

enum WireType { kVarint = 0, kFixed64 = 1, kWithLength = 2, kFixed32 = 5 };

bool ReadValue(uint32_t type, std::string_view all, google::protobuf::io::CodedInputStream* in,
               WireValue* value) {
  if (type == kVarint) return in->ReadVarint64(&value->number);
  if (type == kFixed64) return in->ReadLittleEndian64(&value->number);
  if (uint32_t number = 0; type == kFixed32 && in->ReadLittleEndian32(&number)) {
    value->number = number;
    return true;
  }
  int length = 0;
  if (type != kWithLength || !in->ReadVarintSizeAsInt(&length)) return false;
  value->has_bytes = true;
  value->bytes = all.substr(in->CurrentPosition(), length);
  return in->Skip(length);
}

Tree Guess(const WireValue& value, int depth, Budget* budget) {
  if (!value.has_bytes) return static_cast<int64_t>(value.number);
  const bool is_text = IsPlainText(value.bytes);
  // A line feed is also the tag of a string in field 1.
  if (!is_text || value.bytes.starts_with('\n')) {
    if (const auto inner = ReadWire(value.bytes, depth, budget)) {
      return ByNumber(*inner, depth, budget);
    }
  }
  return is_text ? std::string(value.bytes) : "base64:" + ToBase64(value.bytes);
}

}  // namespace

std::optional<WireMessage> ReadWire(std::string_view bytes, int depth, Budget* budget) {
  const int size = static_cast<int>(bytes.size());
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()), size);
  WireMessage message;
  while (in.CurrentPosition() < size) {
    const uint32_t tag = in.ReadTag();
    WireValue value;
    if (tag >> 3 == 0 || !ReadValue(tag & 7, bytes, &in, &value) || !budget->Take(depth)) {
      return std::nullopt;
    }
    message[tag >> 3].push_back(value);
  }
  return message;
}

WireValue LastValue(const WireMessage& fields, uint32_t number) {
  const auto found = fields.find(number);
  return found == fields.end() ? WireValue() : found->second.back();
}

Tree ByNumber(const WireMessage& message, int depth, Budget* budget) {
  Tree tree = Tree::object();
  for (const auto& [number, values] : message) {
    Tree list = Tree::array();
    for (const WireValue& value : values) list.push_back(Guess(value, depth + 1, budget));
    tree[std::to_string(number)] = std::move(values.size() == 1 ? list[0] : list);
  }
  return tree;
}

bool IsPlainText(std::string_view bytes) {
  const auto is_control = [](unsigned char c) {
    return c < ' ' && c != '\n' && c != '\r' && c != '\t';
  };
  return std::ranges::none_of(bytes, is_control) && IsUtf8(bytes);
}

}  // namespace raftkv::decode
