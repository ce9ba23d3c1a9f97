#include "server/admission/wire_fields.h"

#include <cstdint>

namespace raftkv::server {
namespace {

std::optional<uint64_t> TakeWireVarint(std::string_view* bytes, size_t size_max) {
  uint64_t value = 0;
  for (size_t i = 0; i < size_max && i < bytes->size(); ++i) {
    const auto byte = static_cast<uint8_t>((*bytes)[i]);
    value |= uint64_t{byte & 0x7fU} << (7 * i);
    if (byte >= 0x80) continue;
    bytes->remove_prefix(i + 1);
    return value;
  }
  return std::nullopt;
}

// Returns about the size of an empty message's object, with the pointer to it.
size_t EmptyMessageBytes(const google::protobuf::Descriptor* type) {
  size_t bytes = 32;
  for (int i = 0; i < type->field_count(); ++i) {
    const google::protobuf::FieldDescriptor* const field = type->field(i);
    bytes += field->is_repeated() ? 24 : field->containing_oneof() != nullptr ? 2 : 6;
  }
  return bytes;
}

std::optional<size_t> OverheadAtDepth(std::string_view message,
                                      const google::protobuf::Descriptor* type, int depth) {
  using Described = google::protobuf::FieldDescriptor;
  constexpr int kProtobufDepthMax = 100;
  constexpr size_t kStringBytes = 40;
  // These two include the room that a growing list leaves behind and keeps ahead.
  constexpr size_t kListedNumberBytes = 16;
  constexpr size_t kUnknownFieldBytes = 72;
  if (depth > kProtobufDepthMax) return std::nullopt;
  size_t overhead = 0;
  int open_groups = 0;
  while (!message.empty()) {
    const std::optional<WireField> field = TakeWireField(&message);
    if (!field) return std::nullopt;
    if (field->type == WireField::kGroupStart) ++open_groups;
    if (field->type == WireField::kGroupEnd && --open_groups < 0) return std::nullopt;
    const Described* known = open_groups > 0 ? nullptr : type->FindFieldByNumber(field->number);
    const bool has_bytes = known != nullptr && field->type == WireField::kBytes;
    if (has_bytes && known->cpp_type() == Described::CPPTYPE_MESSAGE) {
      const auto inner = OverheadAtDepth(field->bytes, known->message_type(), depth + 1);
      if (!inner) return std::nullopt;
      overhead += EmptyMessageBytes(known->message_type()) + *inner;
    } else if (has_bytes && known->cpp_type() == Described::CPPTYPE_STRING) {
      overhead += kStringBytes;
    } else if (has_bytes && known->is_repeated()) {
      overhead += field->bytes.size() * kListedNumberBytes;
    } else if (known != nullptr && field->type == WireField::kVarint &&
               Described::IsTypePackable(known->type())) {
      overhead += known->is_repeated() ? kListedNumberBytes : 0;
    } else {
      overhead += kUnknownFieldBytes;
    }
  }
  return overhead;
}

}  // namespace

std::optional<WireField> TakeWireField(std::string_view* message) {
  const auto tag = static_cast<uint32_t>(TakeWireVarint(message, 5).value_or(0));
  if (tag >> 3 == 0 || (tag & 7) > WireField::kFixed32) return std::nullopt;
  const auto type = static_cast<WireField::Type>(tag & 7);
  if (type == WireField::kVarint && !TakeWireVarint(message, 10)) return std::nullopt;
  uint64_t size = type == WireField::kFixed64 ? 8 : type == WireField::kFixed32 ? 4 : 0;
  if (type == WireField::kBytes) size = TakeWireVarint(message, 5).value_or(UINT64_MAX);
  if (size > message->size()) return std::nullopt;
  const WireField field{static_cast<int>(tag >> 3), type, message->substr(0, size)};
  message->remove_prefix(size);
  return field;
}

std::optional<size_t> ParsingOverhead(std::string_view message,
                                      const google::protobuf::Descriptor* type) {
  return OverheadAtDepth(message, type, /*depth=*/0);
}

}  // namespace raftkv::server
