#include "decode/described.h"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/text_format.h>
#include <google/protobuf/unknown_field_set.h>

#include <vector>

#include "common/formats/base64.h"
#include "common/text.h"
#include "decode/wire.h"

namespace raftkv::decode {
namespace {

namespace pb = google::protobuf;

Tree Reflect(const pb::Message& message, int depth, Budget* budget);

// `index` is -1 unless the field is repeated.
Tree ReflectValue(const pb::Message& message, const pb::FieldDescriptor* field, int index,
                  int depth, Budget* budget) {
  const pb::Reflection& access = *message.GetReflection();
  if (field->message_type() != nullptr) {
    return Reflect(index < 0 ? access.GetMessage(message, field)
                             : access.GetRepeatedMessage(message, field, index),
                   depth + 1, budget);
  }
  std::string text;
  if (field->cpp_type() == pb::FieldDescriptor::CPPTYPE_STRING) {
    text = index < 0 ? access.GetString(message, field)
                     : access.GetRepeatedString(message, field, index);
    return field->type() == pb::FieldDescriptor::TYPE_BYTES ? ToBase64(text) : AsUtf8(text);
  }
  pb::TextFormat::PrintFieldValueToString(message, field, index, &text);
  // The names of an enum, "inf" and "nan" stay text.
  return Tree::accept(text) ? Tree::parse(text) : Tree(text);
}

// Protobuf's own JSON would drop unknown fields, and so hide that the type is the wrong one.
Tree Reflect(const pb::Message& message, int depth, Budget* budget) {
  const pb::Reflection& access = *message.GetReflection();
  std::string unknown;
  (void)access.GetUnknownFields(message).SerializeToString(&unknown);
  const std::optional<WireMessage> wire = ReadWire(unknown, depth, budget);
  Tree tree = wire ? ByNumber(*wire, depth, budget) : Tree{{"?", "base64:" + ToBase64(unknown)}};
  std::vector<const pb::FieldDescriptor*> fields;
  access.ListFields(message, &fields);
  for (const pb::FieldDescriptor* field : fields) {
    Tree& slot = tree[std::string(field->name())];
    const int count = field->is_repeated() ? access.FieldSize(message, field) : 1;
    for (int i = 0; i < count && budget->Take(depth); ++i) {
      if (field->is_map()) {
        const pb::Message& pair = access.GetRepeatedMessage(message, field, i);
        const Tree key = ReflectValue(pair, field->message_type()->map_key(), -1, depth, budget);
        slot[key.is_string() ? key.get<std::string>() : key.dump()] =
            ReflectValue(pair, field->message_type()->map_value(), -1, depth + 1, budget);
      } else if (field->is_repeated()) {
        slot.push_back(ReflectValue(message, field, i, depth, budget));
      } else {
        slot = ReflectValue(message, field, -1, depth, budget);
      }
    }
  }
  return tree;
}

}  // namespace

StatusOr<std::unique_ptr<DescribedType>> DescribedType::Find(const std::string& set,
                                                             std::string name) {
  const Status unusable = InvalidArgument(
      "it is no complete descriptor set; make one with 'protoc --include_imports "
      "--descriptor_set_out=FILE'");
  pb::FileDescriptorSet parsed;
  if (!parsed.ParseFromString(set) || parsed.file().empty()) return unusable;
  auto type = std::make_unique<DescribedType>();
  for (const pb::FileDescriptorProto& file : parsed.file()) {
    if (!type->files_.Add(file)) return unusable;
  }
  std::vector<std::string> names;
  for (const pb::FileDescriptorProto& file : parsed.file()) {
    const pb::FileDescriptor* const built = type->pool_.FindFileByName(file.name());
    if (built == nullptr) return unusable;
    for (int i = 0; i < built->message_type_count(); ++i) {
      names.emplace_back(built->message_type(i)->full_name());
    }
  }
  if (name.empty() && names.size() == 1) name = names.front();
  const pb::Descriptor* const descriptor = type->pool_.FindMessageTypeByName(name);
  if (descriptor == nullptr) {
    return InvalidArgument("choose one of its messages with --message: " + Join(names, ", "));
  }
  type->prototype_ = type->factory_.GetPrototype(descriptor);
  return type;
}

std::optional<Tree> DescribedType::Read(std::string_view bytes, Budget* budget) const {
  const std::unique_ptr<pb::Message> message(prototype_->New());
  if (!message->ParsePartialFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return std::nullopt;
  }
  return Reflect(*message, 1, budget);
}

}  // namespace raftkv::decode
