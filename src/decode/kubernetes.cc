#include "decode/kubernetes.h"

#include <absl/time/time.h>

#include <string>
#include <utility>
#include <vector>

#include "common/formats/base64.h"
#include "decode/json_text.h"
#include "decode/kubernetes_schema.h"
#include "decode/wire.h"

namespace raftkv::decode {
namespace {

Tree Timestamp(const WireMessage& time, const char* format) {
  if (time.empty()) return nullptr;
  return absl::FormatTime(format,
                          absl::FromUnixSeconds(static_cast<int64_t>(LastValue(time, 1).number)) +
                              absl::Nanoseconds(static_cast<int32_t>(LastValue(time, 2).number)),
                          absl::UTCTimeZone());
}

class ObjectReader {
 public:
  explicit ObjectReader(Budget* budget) : budget_(budget) {}

  std::optional<Tree> Read(std::string_view bytes) {
    static const SchemaMessage kAnyKind = {{1, "metadata", "meta.v1.ObjectMeta", ""}};
    const auto [api_version, kind, content] = Unwrap(bytes);
    if (kind.empty() || !content.has_bytes) return std::nullopt;
    const SchemaMessage* const schema = FindKind(api_version, kind);
    Tree object = Message(schema ? *schema : kAnyKind, Split(content.bytes, 1), 1);
    if (is_malformed_ || budget_->is_spent()) return std::nullopt;
    object["apiVersion"] = AsUtf8(api_version);
    object["kind"] = AsUtf8(kind);
    return object;
  }

  std::optional<KubernetesLease> ReadLease(std::string_view bytes) {
    const Envelope envelope = Unwrap(bytes);
    if (envelope.kind != "Lease") return std::nullopt;
    const WireMessage spec = Split(LastValue(Split(envelope.content.bytes, 1), 2).bytes, 2);
    const auto seconds_at = [&](uint32_t field) {
      return static_cast<int64_t>(LastValue(Split(LastValue(spec, field).bytes, 3), 1).number);
    };
    const KubernetesLease lease{.holder = LastValue(spec, 1).bytes,
                                .duration_s = static_cast<int32_t>(LastValue(spec, 2).number),
                                .acquired_s = seconds_at(3),
                                .renewed_s = seconds_at(4)};
    if (is_malformed_) return std::nullopt;
    return lease;
  }

 private:
  // The envelope is Kubernetes' runtime.Unknown.
  struct Envelope {
    std::string_view api_version;
    std::string_view kind;
    WireValue content;
  };

  Envelope Unwrap(std::string_view bytes) {
    const WireMessage envelope = Split(bytes, 0);
    const WireMessage type = Split(LastValue(envelope, 1).bytes, 0);
    return {LastValue(type, 1).bytes, LastValue(type, 2).bytes, LastValue(envelope, 2)};
  }

  WireMessage Split(std::string_view bytes, int depth) {
    std::optional<WireMessage> message = ReadWire(bytes, depth, budget_);
    is_malformed_ |= !message;
    return std::move(message).value_or(WireMessage());
  }

  Tree Message(const SchemaMessage& schema, WireMessage wire, int depth) {
    Tree object = Tree::object();
    for (const SchemaField& field : schema) {
      const auto found = wire.extract(field.number);
      if (field.is(SchemaField::kInline) && field.is(SchemaField::kList)) {
        return found ? Field(field, found.mapped(), depth) : Tree::array();
      }
      const std::string name(field.name);
      if (!found) {
        if (field.is(SchemaField::kNullIfAbsent) && budget_->Take(depth)) object[name] = nullptr;
        continue;
      }
      const WireValue& last = found.mapped().back();
      if (field.is(SchemaField::kOmittedIfEmpty) && last.number == 0 && last.bytes.empty())
        continue;
      Tree value = Field(field, found.mapped(), depth);
      if (field.is(SchemaField::kInline) && value.is_object()) {
        object.update(value);
      } else {
        object[name] = std::move(value);
      }
    }
    object.update(ByNumber(wire, depth, budget_));
    return object;
  }

  Tree Field(const SchemaField& field, const std::vector<WireValue>& values, int depth) {
    Tree all;
    for (const WireValue& value : values) {
      if (field.is(SchemaField::kMap)) {
        const WireMessage pair = Split(value.bytes, depth + 1);
        all[AsUtf8(LastValue(pair, 1).bytes)] =
            pair.contains(2) ? Value(field.type, LastValue(pair, 2), depth + 2) : Tree("");
      } else if (field.is(SchemaField::kList)) {
        all.push_back(Value(field.type, value, depth + 1));
      } else {
        all = Value(field.type, value, depth + 1);
      }
    }
    return all;
  }

  Tree Value(std::string_view type, const WireValue& value, int depth) {
    const bool is_number = type == "bool" || type == "int32" || type == "int64";
    // Alpha versions of the API have given some numbers to other fields since.
    if (is_number == value.has_bytes) return ByNumber({{1, {value}}}, depth, budget_)["1"];
    if (type == "bool") return value.number != 0;
    if (is_number) return static_cast<int64_t>(value.number);
    if (type == "string") return AsUtf8(value.bytes);
    if (type == "bytes") return ToBase64(value.bytes);

    WireMessage inner = Split(value.bytes, depth);
    const WireValue first = LastValue(inner, 1);
    if (type == "time") return Timestamp(inner, "%E4Y-%m-%dT%H:%M:%SZ");
    if (type == "microtime") return Timestamp(inner, "%E4Y-%m-%dT%H:%M:%E6SZ");
    if (type == "quantity") return AsUtf8(first.bytes);
    if (type == "intorstring") {
      if (first.number == 0) return static_cast<int32_t>(LastValue(inner, 2).number);
      return AsUtf8(LastValue(inner, 3).bytes);
    }
    if (type == "json") {
      if (first.bytes.empty()) return nullptr;
      std::optional<Tree> json = ReadJson(first.bytes, depth, budget_);
      return json ? *std::move(json) : Tree("base64:" + ToBase64(first.bytes));
    }
    return Message(*FindMessage(type), std::move(inner), depth);
  }

  Budget* const budget_;
  bool is_malformed_ = false;
};

}  // namespace

std::optional<Tree> ReadKubernetes(std::string_view value, Budget* budget) {
  return ObjectReader(budget).Read(value.substr(kKubernetesMagic.size()));
}

std::optional<KubernetesLease> ReadKubernetesLease(std::string_view value) {
  Budget budget(/*fields_max=*/1000);  // far more than a Lease has outside its metadata
  return ObjectReader(&budget).ReadLease(value.substr(kKubernetesMagic.size()));
}

}  // namespace raftkv::decode
