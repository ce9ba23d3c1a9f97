#include "tools/ctl/activity/report_formats.h"

#include <fmt/core.h>

#include <utility>

#include "common/formats/base64.h"
#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "common/usage/prefix_end.h"
#include "tools/support/text.h"
#include "tools/support/usage_text.h"

namespace raftkv::tools::ctl {
namespace {

using google::protobuf::FieldDescriptor;

std::string SlowKeysText(const raftkvpb::SlowRequest& slow) {
  const std::string key = KeyLabel(slow.key()) + (slow.is_key_cut() ? "..." : "");
  if (slow.range_end().empty()) return key;
  return key + (slow.range_end() == PrefixEnd(slow.key()) ? " (prefix)"
                                                          : " to " + KeyLabel(slow.range_end()));
}

}  // namespace

nlohmann::ordered_json FieldJson(const google::protobuf::Message& message,
                                 const FieldDescriptor* field, int index) {
  using Reflection = google::protobuf::Reflection;
  const Reflection& reflection = *message.GetReflection();
  const auto get = [&](auto single, auto repeated) {
    return index < 0 ? (reflection.*single)(message, field)
                     : (reflection.*repeated)(message, field, index);
  };
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return get(&Reflection::GetInt32, &Reflection::GetRepeatedInt32);
    case FieldDescriptor::CPPTYPE_INT64:
      return get(&Reflection::GetInt64, &Reflection::GetRepeatedInt64);
    case FieldDescriptor::CPPTYPE_UINT32:
      return get(&Reflection::GetUInt32, &Reflection::GetRepeatedUInt32);
    case FieldDescriptor::CPPTYPE_UINT64:
      return get(&Reflection::GetUInt64, &Reflection::GetRepeatedUInt64);
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return get(&Reflection::GetDouble, &Reflection::GetRepeatedDouble);
    case FieldDescriptor::CPPTYPE_FLOAT:
      return get(&Reflection::GetFloat, &Reflection::GetRepeatedFloat);
    case FieldDescriptor::CPPTYPE_BOOL:
      return get(&Reflection::GetBool, &Reflection::GetRepeatedBool);
    case FieldDescriptor::CPPTYPE_ENUM:
      return std::string(get(&Reflection::GetEnum, &Reflection::GetRepeatedEnum)->name());
    case FieldDescriptor::CPPTYPE_STRING: {
      const std::string text = get(&Reflection::GetString, &Reflection::GetRepeatedString);
      return field->type() == FieldDescriptor::TYPE_BYTES ? ToBase64(text) : text;
    }
    case FieldDescriptor::CPPTYPE_MESSAGE:
      break;
  }
  return MessageJson(index < 0 ? reflection.GetMessage(message, field)
                               : reflection.GetRepeatedMessage(message, field, index));
}

nlohmann::ordered_json MessageJson(const google::protobuf::Message& message) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  auto json = nlohmann::ordered_json::object();
  for (int number = 0; number < message.GetDescriptor()->field_count(); ++number) {
    const FieldDescriptor* const field = message.GetDescriptor()->field(number);
    const std::string name(field->name());
    if (!field->is_repeated()) {
      if (field->has_presence() && !reflection.HasField(message, field)) continue;
      json[name] = FieldJson(message, field);
      if (field->type() == FieldDescriptor::TYPE_BYTES)
        json[name + "_text"] = KeyLabel(reflection.GetString(message, field));
      continue;
    }
    nlohmann::ordered_json& all = json[name];
    all = field->is_map() ? nlohmann::ordered_json::object() : nlohmann::ordered_json::array();
    for (int index = 0; index < reflection.FieldSize(message, field); ++index) {
      nlohmann::ordered_json element = FieldJson(message, field, index);
      if (field->is_map()) {
        all[element.value("key", "")] = element["value"];
      } else {
        all.push_back(std::move(element));
      }
    }
  }
  return json;
}

std::string ClientText(const raftkvpb::ClientName& client) {
  const std::string& name = client.user().empty() ? client.certificate() : client.user();
  return EscapeControls((name.empty() ? "" : name + "@") + client.address());
}

std::string SlowRequestText(const std::string& member, const raftkvpb::SlowRequest& slow) {
  return fmt::format("{}  {}  {:.0f} ms  {} {}\n    from {}, {} in, {} out, {}\n    {}",
                     FormatMoment(slow.time_ms()), member, slow.took_ms(),
                     EscapeControls(slow.method()), SlowKeysText(slow), ClientText(slow.client()),
                     HumanBytes(slow.request_bytes()), HumanBytes(slow.answer_bytes()),
                     EscapeControls(slow.result()), EscapeControls(slow.summary()));
}

}  // namespace raftkv::tools::ctl
