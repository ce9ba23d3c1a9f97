#include "decode/decoder.h"

#include <absl/strings/str_split.h>
#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/formats/base64.h"
#include "decode/described.h"
#include "decode/json_text.h"
#include "decode/kubernetes.h"
#include "decode/wire.h"
#include "decode/yaml.h"

namespace raftkv::decode {
namespace {

constexpr std::string_view kEncryptedMagic = "k8s:enc:";

// A sealed part can be compared, and is masked before it leaves this file. No other part of a tree
// is binary.
void Seal(Tree* part) {
  const std::string text = part->dump();
  *part = Tree::binary(std::vector<uint8_t>(text.begin(), text.end()));
}

// Returns whether anything was sealed.
bool Mask(Tree* tree) {
  bool has_seal = tree->is_binary();
  if (has_seal) *tree = "(hidden)";
  if (!tree->is_structured()) return has_seal;
  for (Tree& part : *tree) has_seal |= Mask(&part);
  return has_seal;
}

void SealSecret(Tree* secret) {
  const auto seal_values = [](Tree* parent) {
    for (Tree& part : *parent) Seal(&part);
  };
  for (const auto& [name, field] : secret->items()) {
    if (name == "metadata") {
      // `kubectl apply` and other tools keep a copy of the data in annotations.
      if (field.contains("annotations")) seal_values(&field["annotations"]);
    } else if (name != "apiVersion" && name != "kind" && name != "type" && name != "immutable") {
      seal_values(&field);
    }
  }
}

// Lists and custom resources may hold whole Secrets. A mere reference to one has no data.
void SealInnerSecrets(Tree* tree) {
  if (tree->contains("kind") && tree->at("kind") == "Secret" &&
      (tree->contains("data") || tree->contains("stringData"))) {
    return SealSecret(tree);
  }
  if (!tree->is_structured()) return;
  for (Tree& part : *tree) SealInnerSecrets(&part);
}

// The value begins with "k8s:enc:PROVIDER:VERSION:KEY:".
Decoded NameEncrypted(std::string_view value) {
  const std::string head(value.substr(kEncryptedMagic.size(), 300));
  const std::vector<std::string> parts = absl::StrSplit(head, absl::MaxSplits(':', 3));
  Tree about{{"bytes", value.size()}};
  if (parts.size() == 4) {
    about["provider"] = AsUtf8(parts[0] + " " + parts[1]);
    about["key"] = AsUtf8(parts[2]);
  }
  return {"encrypted", std::move(about),
          "encrypted by Kubernetes; only its API server can read it"};
}

Decoded Unreadable(std::string_view value, const std::string& why) {
  return {"unreadable", ToBase64(value),
          fmt::format("{} bytes, not decoded: {}", value.size(), why)};
}

Tree TakeManagedFields(Decoded* decoded) {
  if (decoded->format != "kubernetes") return nullptr;
  const auto metadata = decoded->value.find("metadata");
  if (metadata == decoded->value.end() || !metadata->contains("managedFields")) return nullptr;
  Tree taken = std::move((*metadata)["managedFields"]);
  metadata->erase("managedFields");
  return taken;
}

}  // namespace

std::string Decoded::Text() const {
  // As in kubectl's output, because they are longer than the rest.
  Decoded shown = *this;
  TakeManagedFields(&shown);
  return (note.empty() ? "" : "# " + note + "\n") + ToYaml(shown.value);
}

Tree Decoded::Json() const {
  Tree json{{"format", format}, {"value", value}};
  if (!note.empty()) json["note"] = note;
  if (hides_secrets) json["hides_secrets"] = true;
  return json;
}

Status Decoder::UseMessage(const std::string& descriptor_set, const std::string& name) {
  RAFTKV_ASSIGN_OR_RETURN(type_, DescribedType::Find(descriptor_set, name));
  return Status::Ok();
}

Decoded Decoder::Recognize(std::string_view value, Budget* budget) const {
  if (value.starts_with(kEncryptedMagic)) return NameEncrypted(value);
  if (value.starts_with(kKubernetesMagic)) {
    if (auto object = ReadKubernetes(value, budget)) return {"kubernetes", *std::move(object)};
    return Unreadable(value, "it begins as an object of Kubernetes, but is malformed");
  }
  if (auto json = ReadJson(value, 0, budget); json && json->is_structured()) {
    const bool is_object = json->contains("apiVersion") && json->contains("kind");
    return {is_object ? "kubernetes" : "json", *std::move(json)};
  }
  if (value.starts_with('{') && value.find(R"("kind":"Secret")") != std::string_view::npos) {
    return Unreadable(value, "it looks like a Secret, but is malformed");
  }
  if (type_ != nullptr) {
    if (auto message = type_->Read(value, budget)) return {"protobuf", *std::move(message)};
  }
  const std::string misfit = type_ != nullptr ? "not the given message, but " : "";
  if (IsPlainText(value)) return {"text", value, misfit.empty() ? "" : misfit + "text"};
  if (const auto wire = ReadWire(value, 1, budget)) {
    return {"protobuf", ByNumber(*wire, 1, budget), misfit + "probably protobuf, by field number"};
  }
  return {"bytes", ToBase64(value), misfit + "bytes of an unknown format, in base64"};
}

Decoded Decoder::DecodeWithSeals(std::string_view value) const {
  Budget budget(fields_max_);
  Decoded decoded = Recognize(value, &budget);
  if (budget.is_spent()) {
    decoded = Unreadable(
        value, fmt::format("it has more than {} levels or {} fields", kNestingMax, fields_max_));
  }
  if (shows_secrets_) return decoded;
  if (decoded.format == "unreadable") Seal(&decoded.value);  // it may be a Secret
  if (decoded.format == "kubernetes" && decoded.value["kind"] == "Secret") {
    SealSecret(&decoded.value);
  } else {
    SealInnerSecrets(&decoded.value);
  }
  return decoded;
}

Decoded Decoder::Decode(std::string_view value, int64_t mod_revision) const {
  Decoded decoded = DecodeWithSeals(value);
  decoded.hides_secrets = Mask(&decoded.value);
  if (decoded.format != "kubernetes" || mod_revision == 0) return decoded;
  const auto metadata = decoded.value.find("metadata");
  // Without a uid, it is a manifest that no API server has stored.
  if (metadata != decoded.value.end() && metadata->contains("uid")) {
    metadata->emplace("resourceVersion", std::to_string(mod_revision));
  }
  return decoded;
}

Differences Decoder::Compare(std::string_view before, std::string_view after) const {
  if (before == after) return {.note = "the value is the same"};
  Decoded was = DecodeWithSeals(before);
  Decoded is = DecodeWithSeals(after);
  const bool managers_differ = TakeManagedFields(&was) != TakeManagedFields(&is);
  Differences differences = CompareTrees(was.value, is.value);
  for (Difference& field : differences.fields) {
    if (field.before) Mask(&*field.before);
    if (field.after) Mask(&*field.after);
  }
  for (const Decoded* side : {&was, &is}) {
    if (side->format == "encrypted" || side->format == "unreadable") differences.note = side->note;
  }
  if (differences.fields.empty() && differences.note.empty()) {
    differences.note = managers_differ ? "only metadata.managedFields differs"
                                       : "the bytes differ, but no decoded field does";
  }
  return differences;
}

}  // namespace raftkv::decode
