#include "server/http/json_request.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <string_view>
#include <vector>

#include "common/etcd_errors.h"
#include "common/formats/saved_text.h"

namespace raftkv::server {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

// The parsers copy each string, and decode it from base64.
constexpr size_t kCopiesOfJsonText = 3;

std::string WithoutCaseAndUnderscores(std::string_view spelt) {
  std::string name(spelt);
  std::erase(name, '_');
  absl::AsciiStrToLower(&name);
  return name;
}

const FieldDescriptor* FindFieldSpeltLike(const Descriptor* type, const std::string& name) {
  const std::string folded = WithoutCaseAndUnderscores(name);
  for (int i = 0; i < type->field_count(); ++i) {
    if (WithoutCaseAndUnderscores(type->field(i)->name()) == folded) return type->field(i);
  }
  return nullptr;
}

// Finds what protobuf's JSON parser would drop or misread without an error. When that parser is
// told to skip unknown fields, it also skips unknown enum names. And it drops a null in a list, and
// the first of two values for one field.
class JsonRequestChecker final : public nlohmann::json::json_sax_t {
 public:
  explicit JsonRequestChecker(const Descriptor* type) : type_(type) {}

  const Status& status() const { return status_; }
  // Returns whether protobuf would skip a name because of its letter case or underscores.
  bool needs_respelling() const { return needs_respelling_; }
  size_t values() const { return values_; }

  // The parser's events. Each returns false to stop it.
  bool null() override {
    if (levels_.empty()) return Refuse("must be a JSON object");
    return !BeginValue() || !levels_.back().is_list || Refuse("can't be null");
  }
  bool boolean(bool value) override { return Scalar(value ? "true" : "false"); }
  bool number_integer(int64_t value) override { return Scalar(std::to_string(value)); }
  bool number_unsigned(uint64_t value) override { return Scalar(std::to_string(value)); }
  bool number_float(double value, const std::string& text) override {
    // From 2^53 on, a double may stand for another number than the one that was written.
    if (std::abs(value) < 0x1p53 && value == std::trunc(value)) {
      return Scalar(std::to_string(static_cast<int64_t>(value)));
    }
    if (!Scalar(text)) return false;
    return Field() == nullptr ||
           Refuse("can't be a fraction, a rounded number or such a large one");
  }
  bool string(std::string& value) override { return Scalar(value); }
  bool binary(binary_t& /*value*/) override { return false; }

  bool start_object(size_t /*size*/) override {
    if (levels_.empty()) return Enter({.type = type_});
    if (!BeginValue()) return Enter({});
    if (Field()->message_type() == nullptr) return Refuse("can't be an object");
    return Enter({.type = Field()->message_type()});
  }
  bool key(std::string& name) override {
    Level& level = levels_.back();
    level.field = nullptr;
    if (level.type == nullptr) return true;
    for (int i = 0; i < level.type->field_count(); ++i) {
      const FieldDescriptor* const field = level.type->field(i);
      if (name == field->name() || name == field->json_name()) {
        level.field = field;
        if (std::ranges::count(level.given, field) > 0) return Refuse("is given twice");
        level.given.push_back(field);
        return true;
      }
    }
    if (const FieldDescriptor* const field = FindFieldSpeltLike(level.type, name)) {
      level.misspelt.push_back(field);
      // Respelling would hide a field that is given twice within it.
      if (field->message_type() != nullptr) level.field = field;
    }
    return true;
  }
  bool end_object() override {
    Level& level = levels_.back();
    for (const FieldDescriptor* field : level.misspelt) {
      // A client may send a field in several spellings, to suit several servers.
      if (std::ranges::count(level.given, field) > 0) continue;
      level.field = field;
      if (std::ranges::count(level.misspelt, field) > 1) return Refuse("is given twice");
      needs_respelling_ = true;
    }
    levels_.pop_back();
    return true;
  }

  bool start_array(size_t /*size*/) override {
    if (levels_.empty()) return Refuse("must be a JSON object");
    if (!BeginValue()) return Enter({.is_list = true});
    if (!Field()->is_repeated() || levels_.back().is_list) return Refuse("can't be a list");
    return Enter({.field = Field(), .is_list = true});
  }
  bool end_array() override {
    levels_.pop_back();
    return true;
  }

  bool parse_error(size_t position, const std::string& /*token*/,
                   const nlohmann::json::exception& /*error*/) override {
    status_ = InvalidArgument("raftkv: the request is not valid JSON, at byte " +
                              std::to_string(position) +
                              "; it needs double quotes around names and strings, no line break in "
                              "a string, and no comma after the last element");
    return false;
  }

 private:
  // An object or a list that has begun and not yet ended.
  struct Level {
    const Descriptor* type = nullptr;        // of an object; null within an unknown field
    const FieldDescriptor* field = nullptr;  // that the next value is for; null if it is unknown
    bool is_list = false;
    size_t values = 0;  // how many have begun
    std::vector<const FieldDescriptor*> given = {};
    std::vector<const FieldDescriptor*> misspelt = {};
  };

  const FieldDescriptor* Field() const { return levels_.back().field; }

  // Counts a value. Returns whether it is for a known field.
  bool BeginValue() {
    ++levels_.back().values;
    ++values_;
    return Field() != nullptr;
  }

  bool Enter(Level level) {
    // Deeper than any request. Protobuf needs time for each level at each element.
    constexpr size_t kDepthMax = 128;
    if (levels_.size() == kDepthMax) {
      status_ = InvalidArgument("raftkv: the request is nested too deeply");
      return false;
    }
    levels_.push_back(std::move(level));
    return true;
  }

  // Checks a string, a number or a boolean. Protobuf itself refuses those that are wrong for other
  // fields than enums, and names the field.
  bool Scalar(const std::string& text) {
    if (levels_.empty()) return Refuse("must be a JSON object");
    if (!BeginValue()) return true;
    if (Field()->message_type() != nullptr) return Refuse("must be an object");
    const google::protobuf::EnumDescriptor* const type = Field()->enum_type();
    if (type == nullptr || type->FindValueByName(text) != nullptr) return true;
    if (type->FindValueByName(absl::AsciiStrToUpper(text)) != nullptr) {
      needs_respelling_ = true;
      return true;
    }
    int number = 0;
    if (absl::SimpleAtoi(text, &number) && type->FindValueByNumber(number) != nullptr) return true;
    std::string names;
    for (int i = 0; i < type->value_count(); ++i) {
      names.append(i == 0 ? "" : ", ").append(type->value(i)->name());
    }
    constexpr size_t kQuotedMax = 40;
    return Refuse("can't be \"" + text.substr(0, kQuotedMax) + "\": use one of " + names);
  }

  // Sets an error that begins with the path of the current value, such as compare[0].result.
  bool Refuse(const std::string& problem) {
    std::string path;
    for (const Level& level : levels_) {
      if (level.is_list) {
        path += "[" + std::to_string(level.values - 1) + "]";
      } else {
        path.append(path.empty() ? "" : ".").append(level.field->name());
      }
    }
    status_ = InvalidArgument("raftkv: " + (path.empty() ? "the request" : path) + " " + problem);
    return false;
  }

  const Descriptor* const type_;
  std::vector<Level> levels_;
  Status status_;
  size_t values_ = 0;
  bool needs_respelling_ = false;
};

void RespellMessage(const Descriptor* type, nlohmann::json* object);

void RespellValue(const FieldDescriptor* field, nlohmann::json* value) {
  if (value->is_array()) {
    for (nlohmann::json& element : *value) RespellValue(field, &element);
  } else if (value->is_object() && field->message_type() != nullptr) {
    RespellMessage(field->message_type(), value);
  } else if (value->is_string() && field->enum_type() != nullptr) {
    absl::AsciiStrToUpper(value->get_ptr<std::string*>());
  }
}

// Gives fields and enum values the names that protobuf knows. Of several spellings, the exact one counts.
void RespellMessage(const Descriptor* type, nlohmann::json* object) {
  nlohmann::json respelt = nlohmann::json::object();
  for (auto& [name, value] : object->get_ref<nlohmann::json::object_t&>()) {
    const FieldDescriptor* const field = FindFieldSpeltLike(type, name);
    if (field == nullptr) continue;
    const bool is_exact = name == field->name() || name == field->json_name();
    if (!is_exact && respelt.contains(field->name())) continue;
    RespellValue(field, &value);
    respelt[field->name()] = std::move(value);
  }
  *object = std::move(respelt);
}

// Returns the text that protobuf must get in place of `text`, or "" if that is fine as it is.
StatusOr<std::string> CheckJsonRequest(const std::string& text, const Descriptor* type,
                                       CallMemory* memory) {
  JsonRequestChecker checker(type);
  nlohmann::json::sax_parse(text, &checker);
  RAFTKV_RETURN_IF_ERROR(checker.status());
  if (!checker.needs_respelling()) return std::string();
  constexpr size_t kParsedValueBytes = 128;
  if (!memory->Reserve(kCopiesOfJsonText * text.size() + kParsedValueBytes * checker.values()))
    return ErrTooManyRequests();
  nlohmann::json request = nlohmann::json::parse(text);
  RespellMessage(type, &request);
  return request.dump();
}

}  // namespace

Status ParseJsonRequest(const std::string& text, google::protobuf::Message* request,
                        CallMemory* memory) {
  // Only a byte order mark begins like that. `curl -d @FILE` sends it along.
  if (text.starts_with("\xef\xbb\xbf") || text.starts_with("\xff\xfe")) {
    const std::string normal = NormalizeText(text);
    if (normal.starts_with('{')) return ParseJsonRequest(normal, request, memory);
  }
  if (!memory->Reserve(kCopiesOfJsonText * text.size())) return ErrTooManyRequests();
  RAFTKV_ASSIGN_OR_RETURN(const std::string respelt,
                          CheckJsonRequest(text, request->GetDescriptor(), memory));
  // Checked again, because the values of misspelt fields were skipped.
  if (!respelt.empty())
    RAFTKV_RETURN_IF_ERROR(CheckJsonRequest(respelt, request->GetDescriptor(), memory).status());
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  // The encoded form is small, and tells what the parsed one will take.
  static auto* const types = google::protobuf::util::NewTypeResolverForDescriptorPool(
      "type.googleapis.com", google::protobuf::DescriptorPool::generated_pool());
  std::string encoded;
  const auto status = google::protobuf::util::JsonToBinaryString(
      types, "type.googleapis.com/" + std::string(request->GetDescriptor()->full_name()),
      respelt.empty() ? text : respelt, &encoded, options);
  if (!status.ok()) return InvalidArgument(std::string(status.message()));
  if (memory->Parse(encoded, request)) return Status::Ok();
  return memory->is_refused() ? ErrTooManyRequests()
                              : InvalidArgument("raftkv: the request is nested too deeply");
}

}  // namespace raftkv::server
