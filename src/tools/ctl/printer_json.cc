#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include "common/formats/base64.h"
#include "decode/decoder.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/printer.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using decode::Decoder;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using Json = nlohmann::ordered_json;

// Go leaves fields at their zero value out: so do these.
template <typename T>
void Set(Json* json, const char* name, T value) {
  if (value != T{}) (*json)[name] = std::move(value);
}

// This does without reflection, because a range may have millions of keys.
Json KeyValue(const mvccpb::KeyValue& kv, const Decoder* decoder) {
  Json json = Json::object();
  Set(&json, "key", ToBase64(kv.key()));
  Set(&json, "create_revision", kv.create_revision());
  Set(&json, "mod_revision", kv.mod_revision());
  Set(&json, "version", kv.version());
  if (decoder != nullptr && !kv.value().empty()) {
    json["decoded"] = decoder->Decode(kv.value(), kv.mod_revision()).Json();
  } else {
    Set(&json, "value", ToBase64(kv.value()));
  }
  Set(&json, "lease", kv.lease());
  return json;
}

// raftkv's own fields are numbered from 1000, and most are only for its members.
bool IsPrinted(const FieldDescriptor* field) {
  constexpr std::array<std::string_view, 3> kOwnPrinted = {"site", "is_standby", "leader_priority"};
  const std::string_view name = field->name();
  if (field->number() >= 1000) return std::ranges::contains(kOwnPrinted, name);
  return name != "storageVersion" && name != "downgradeInfo";
}

// Writes a message as Go's encoder does: the fields that are set, by their names in the .proto file.
Json ToJson(const Message& message, const Decoder* decoder = nullptr) {
  if (message.GetDescriptor() == mvccpb::KeyValue::descriptor())
    return KeyValue(static_cast<const mvccpb::KeyValue&>(message), decoder);
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  Json json = Json::object();
  for (const FieldDescriptor* field : fields) {
    if (!IsPrinted(field)) continue;
    const bool is_message = field->message_type() != nullptr;
    Json& value = json[std::string(field->name())];
    if (field->is_repeated()) {
      for (int i = 0; i < reflection.FieldSize(message, field); ++i) {
        value.push_back(is_message
                            ? ToJson(reflection.GetRepeatedMessage(message, field, i), decoder)
                            : FieldJson(message, field, i));
      }
    } else if (field->enum_type() != nullptr) {
      value = reflection.GetEnumValue(message, field);
    } else {
      value = is_message ? ToJson(reflection.GetMessage(message, field), decoder)
                         : FieldJson(message, field);
    }
  }
  // Go keeps the choice of a oneof in a field of its own.
  if (message.GetDescriptor() != etcdserverpb::ResponseOp::descriptor()) return json;
  return Json::object({{"Response", std::move(json)}});
}

Json ToJson(const SnapshotSummary& snapshot) {
  return {{"hash", snapshot.hash},         {"revision", snapshot.revision},
          {"totalKey", snapshot.keys},     {"totalSize", snapshot.bytes},
          {"records", snapshot.records},   {"clusterId", snapshot.cluster_id},
          {"sha256", Hex(snapshot.digest)}};
}

// Names and addresses are whatever a server sent: bytes that are not UTF-8 are replaced, since the
// encoder would otherwise throw.
std::string Line(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

class JsonPrinter : public Printer {
 public:
  explicit JsonPrinter(const Decoder* decoder) : decoder_(decoder) {}

  std::string Put(const etcdserverpb::PutResponse& response) override {
    return Line(ToJson(response, decoder_));
  }
  std::string Get(const etcdserverpb::RangeResponse& response,
                  const etcdserverpb::RangeRequest&) override {
    return Line(ToJson(response, decoder_));
  }
  std::string GetPart(const etcdserverpb::RangeResponse& part, bool is_first,
                      bool is_last) override {
    std::string text =
        is_first ? R"({"header":)" + ToJson(part.header()).dump() + R"(,"kvs":[)" : "";
    for (int i = 0; i < part.kvs_size(); ++i) {
      if (i > 0 || !is_first) text += ',';
      text += KeyValue(part.kvs(i), decoder_).dump();
    }
    if (!is_last) return text;
    text += part.more() ? R"(],"more":true)" : "]";
    return text + R"(,"count":)" + std::to_string(part.count()) + "}\n";
  }
  std::string Del(const etcdserverpb::DeleteRangeResponse& response) override {
    return Line(ToJson(response, decoder_));
  }
  std::string Txn(const etcdserverpb::TxnResponse& response) override {
    return Line(ToJson(response, decoder_));
  }
  std::string Done(const Message& response, const std::string&) override {
    return Line(ToJson(response));
  }
  std::string MemberList(const etcdserverpb::MemberListResponse& response) override {
    return Line(ToJson(response));
  }

  std::string Status(const std::vector<EndpointStatus>& endpoints) override {
    Json json = Json::array();
    for (const auto& endpoint : endpoints) {
      json.push_back({{"Endpoint", endpoint.endpoint}, {"Status", ToJson(endpoint.response)}});
    }
    return Line(json);
  }

  std::string Health(const std::vector<EndpointHealth>& endpoints) override {
    Json json = Json::array();
    for (const auto& endpoint : endpoints) {
      json.push_back({{"endpoint", endpoint.endpoint},
                      {"health", endpoint.healthy},
                      {"took", DurationText(endpoint.took_us)}});
      Set(&json.back(), "error", endpoint.error);
    }
    return Line(json);
  }

  // etcdctl has names of its own for these, and the header's fields of leases beside the others.
  std::string Watch(const etcdserverpb::WatchResponse& response) override {
    Json json = Json::object();
    json["Header"] = ToJson(response.header());
    json["Events"] = Json::array();
    for (const auto& event : response.events()) {
      Json& item = json["Events"].emplace_back(ToJson(event, decoder_));
      if (decoder_ == nullptr || !event.has_prev_kv() || event.type() != mvccpb::Event::PUT)
        continue;
      item["differences"] = decoder_->Compare(event.prev_kv().value(), event.kv().value()).Json();
    }
    json["CompactRevision"] = response.compact_revision();
    json["Canceled"] = response.canceled();
    json["Created"] = response.created();
    return Line(json);
  }
  std::string LeaseGrant(const etcdserverpb::LeaseGrantResponse& response) override {
    Json json = ToJson(response.header());
    json["ID"] = response.id();
    json["TTL"] = response.ttl();
    json["Error"] = response.error();
    return Line(json);
  }
  std::string LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveResponse& response,
                              bool) override {
    Json json = ToJson(response.header());
    json["id"] = response.id();
    json["ttl"] = response.ttl();
    json["granted-ttl"] = response.grantedttl();
    json["keys"] = nullptr;
    for (const std::string& key : response.keys()) json["keys"].push_back(ToBase64(key));
    return Line(json);
  }
  std::string LeaseKeepAlive(const etcdserverpb::LeaseKeepAliveResponse& response) override {
    Json json = ToJson(response.header());
    json["ID"] = response.id();
    json["TTL"] = response.ttl();
    return Line(json);
  }
  std::string LeaseList(const etcdserverpb::LeaseLeasesResponse& response) override {
    Json json = ToJson(response.header());
    json["leases"] = Json::array();
    for (const auto& lease : response.leases()) json["leases"].push_back({{"id", lease.id()}});
    return Line(json);
  }

  std::string MemberAdd(const etcdserverpb::MemberAddResponse& response,
                        const std::vector<std::string>& flags) override {
    Json json = ToJson(response);
    Set(&json, "raftkvd_flags", flags);
    return Line(json);
  }
  std::string Alarms(const etcdserverpb::AlarmResponse& response) override {
    return Line(ToJson(response));
  }

  std::string Defragment(const etcdserverpb::DefragmentResponse& response,
                         const std::string& endpoint) override {
    Json json = ToJson(response);
    json["Endpoint"] = endpoint;
    return Line(json);
  }

  std::string HashKv(const std::vector<EndpointHash>& endpoints) override {
    Json json = Json::array();
    for (const auto& endpoint : endpoints) {
      json.push_back({{"Endpoint", endpoint.endpoint}, {"HashKV", ToJson(endpoint.response)}});
      json.back()["HashKV"]["hash_revision"] = endpoint.revision;
    }
    return Line(json);
  }

  std::string SnapshotSaved(const SnapshotSummary& snapshot, const std::string&) override {
    return Line(ToJson(snapshot));
  }
  std::string SnapshotStatus(const SnapshotSummary& snapshot) override {
    return Line(ToJson(snapshot));
  }

  std::string AuthStatus(const etcdserverpb::AuthStatusResponse& response) override {
    return Line(ToJson(response));
  }
  std::string UserGet(const std::string&,
                      const etcdserverpb::AuthUserGetResponse& response) override {
    return Line(ToJson(response));
  }
  // etcdctl prints several documents with text in between, which nothing could read.
  std::string UserDetail(const std::string&, const etcdserverpb::AuthUserGetResponse& response,
                         const std::vector<RoleDetail>& roles) override {
    Json json = ToJson(response);
    for (const RoleDetail& role : roles)
      json["perm"][role.name] = ToJson(role.response).value("perm", Json::array());
    return Line(json);
  }
  std::string UserList(const etcdserverpb::AuthUserListResponse& response) override {
    return Line(ToJson(response));
  }
  std::string RoleGet(const RoleDetail& role) override { return Line(ToJson(role.response)); }
  std::string RoleList(const etcdserverpb::AuthRoleListResponse& response) override {
    return Line(ToJson(response));
  }

 private:
  const Decoder* const decoder_;
};

}  // namespace

std::unique_ptr<Printer> NewJsonPrinter(const decode::Decoder* decoder) {
  return std::make_unique<JsonPrinter>(decoder);
}

}  // namespace raftkv::tools::ctl
