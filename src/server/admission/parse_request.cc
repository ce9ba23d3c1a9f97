#include "server/admission/parse_request.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>

namespace raftkv::server {
namespace {

// The depth of the recursion is limited by that of protobuf's parser.
bool HasMistypedField(const google::protobuf::Message& message) {
  const google::protobuf::Descriptor* const type = message.GetDescriptor();
  const google::protobuf::Reflection* const reflection = message.GetReflection();
  const google::protobuf::UnknownFieldSet& skipped = reflection->GetUnknownFields(message);
  for (int i = 0; i < skipped.field_count(); ++i) {
    if (type->FindFieldByNumber(skipped.field(i).number()) != nullptr) return true;
  }
  for (int i = 0; i < type->field_count(); ++i) {
    const google::protobuf::FieldDescriptor* const field = type->field(i);
    if (field->type() != google::protobuf::FieldDescriptor::TYPE_MESSAGE) continue;
    if (field->is_repeated()) {
      for (int n = reflection->FieldSize(message, field) - 1; n >= 0; --n) {
        if (HasMistypedField(reflection->GetRepeatedMessage(message, field, n))) return true;
      }
    } else if (reflection->HasField(message, field) &&
               HasMistypedField(reflection->GetMessage(message, field))) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool ParseGrpcRequest(std::string_view bytes, google::protobuf::Message* request) {
  return request->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
         !HasMistypedField(*request);
}

}  // namespace raftkv::server
