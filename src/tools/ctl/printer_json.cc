#include <nlohmann/json.hpp>

#include "common/formats/base64.h"
#include "decode/decoder.h"
#include "tools/ctl/printer.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using decode::Decoder;
using Json = nlohmann::ordered_json;

// Go leaves fields at their zero value out: so do these.
template <typename T>
void Set(Json* json, const char* name, T value) {
  if (value != T{}) (*json)[name] = value;
}

void SetBytes(Json* json, const char* name, const std::string& bytes) {
  if (!bytes.empty()) (*json)[name] = ToBase64(bytes);
}

Json Header(const etcdserverpb::ResponseHeader& header) {
  Json json = Json::object();
  Set(&json, "cluster_id", header.cluster_id());
  Set(&json, "member_id", header.member_id());
  Set(&json, "revision", header.revision());
  Set(&json, "raft_term", header.raft_term());
  return json;
}

template <typename Response>
Json WithHeader(const Response& response) {
  Json json = Json::object();
  if (response.has_header()) json["header"] = Header(response.header());
  return json;
}

Json KeyValue(const mvccpb::KeyValue& kv, const Decoder* decoder) {
  Json json = Json::object();
  SetBytes(&json, "key", kv.key());
  Set(&json, "create_revision", kv.create_revision());
  Set(&json, "mod_revision", kv.mod_revision());
  Set(&json, "version", kv.version());
  if (decoder != nullptr && !kv.value().empty()) {
    json["decoded"] = decoder->Decode(kv.value(), kv.mod_revision()).Json();
  } else {
    SetBytes(&json, "value", kv.value());
  }
  Set(&json, "lease", kv.lease());
  return json;
}

template <typename Repeated>
void SetKeyValues(Json* json, const char* name, const Repeated& kvs, const Decoder* decoder) {
  for (const auto& kv : kvs) (*json)[name].push_back(KeyValue(kv, decoder));
}

template <typename Repeated>
void SetStrings(Json* json, const char* name, const Repeated& strings) {
  for (const auto& string : strings) (*json)[name].push_back(string);
}

Json ToJson(const etcdserverpb::PutResponse& response, const Decoder* decoder) {
  Json json = WithHeader(response);
  if (response.has_prev_kv()) json["prev_kv"] = KeyValue(response.prev_kv(), decoder);
  return json;
}

Json ToJson(const etcdserverpb::RangeResponse& response, const Decoder* decoder) {
  Json json = WithHeader(response);
  SetKeyValues(&json, "kvs", response.kvs(), decoder);
  Set(&json, "more", response.more());
  Set(&json, "count", response.count());
  return json;
}

Json ToJson(const etcdserverpb::DeleteRangeResponse& response, const Decoder* decoder) {
  Json json = WithHeader(response);
  Set(&json, "deleted", response.deleted());
  SetKeyValues(&json, "prev_kvs", response.prev_kvs(), decoder);
  return json;
}

Json ToJson(const etcdserverpb::TxnResponse& response, const Decoder* decoder) {
  Json json = WithHeader(response);
  Set(&json, "succeeded", response.succeeded());
  for (const auto& op : response.responses()) {
    Json inner = Json::object();
    if (op.has_response_range()) inner["response_range"] = ToJson(op.response_range(), decoder);
    if (op.has_response_put()) inner["response_put"] = ToJson(op.response_put(), decoder);
    if (op.has_response_delete_range()) {
      inner["response_delete_range"] = ToJson(op.response_delete_range(), decoder);
    }
    if (op.has_response_txn()) inner["response_txn"] = ToJson(op.response_txn(), decoder);
    Json outer = Json::object();
    outer["Response"] = std::move(inner);
    json["responses"].push_back(std::move(outer));
  }
  return json;
}

Json ToJson(const mvccpb::Event& event, const Decoder* decoder) {
  Json json = Json::object();
  Set(&json, "type", static_cast<int>(event.type()));
  json["kv"] = KeyValue(event.kv(), decoder);
  if (event.has_prev_kv()) json["prev_kv"] = KeyValue(event.prev_kv(), decoder);
  if (decoder != nullptr && event.has_prev_kv() && event.type() == mvccpb::Event::PUT) {
    json["differences"] = decoder->Compare(event.prev_kv().value(), event.kv().value()).Json();
  }
  return json;
}

Json ToJson(const etcdserverpb::Member& member) {
  Json json = Json::object();
  Set(&json, "ID", member.id());
  Set(&json, "name", member.name());
  SetStrings(&json, "peerURLs", member.peerurls());
  SetStrings(&json, "clientURLs", member.clienturls());
  Set(&json, "isLearner", member.islearner());
  Set(&json, "site", member.site());
  Set(&json, "is_standby", member.is_standby());
  Set(&json, "leader_priority", uint64_t{member.leader_priority()});
  return json;
}

// Any answer that ends in the member list.
template <typename Response>
Json WithMembers(const Response& response, Json json) {
  for (const auto& member : response.members()) json["members"].push_back(ToJson(member));
  return json;
}

template <typename Response>
Json WithMembers(const Response& response) {
  return WithMembers(response, WithHeader(response));
}

Json ToJson(const etcdserverpb::HashKVResponse& response) {
  Json json = WithHeader(response);
  Set(&json, "hash", response.hash());
  Set(&json, "compact_revision", response.compact_revision());
  return json;
}

Json ToJson(const SnapshotSummary& snapshot) {
  return {{"hash", snapshot.hash},         {"revision", snapshot.revision},
          {"totalKey", snapshot.keys},     {"totalSize", snapshot.bytes},
          {"records", snapshot.records},   {"clusterId", snapshot.cluster_id},
          {"sha256", Hex(snapshot.digest)}};
}

Json ToJson(const etcdserverpb::StatusResponse& response) {
  Json json = WithHeader(response);
  Set(&json, "version", response.version());
  Set(&json, "dbSize", response.dbsize());
  Set(&json, "leader", response.leader());
  Set(&json, "raftIndex", response.raftindex());
  Set(&json, "raftTerm", response.raftterm());
  Set(&json, "raftAppliedIndex", response.raftappliedindex());
  SetStrings(&json, "errors", response.errors());
  Set(&json, "dbSizeInUse", response.dbsizeinuse());
  Set(&json, "isLearner", response.islearner());
  Set(&json, "dbSizeQuota", response.dbsizequota());
  return json;
}

Json ToJson(const google::protobuf::RepeatedPtrField<authpb::Permission>& permissions) {
  Json json = Json::array();
  for (const authpb::Permission& permission : permissions) {
    Json item = Json::object();
    Set(&item, "permType", static_cast<int>(permission.permtype()));
    SetBytes(&item, "key", permission.key());
    SetBytes(&item, "range_end", permission.range_end());
    json.push_back(std::move(item));
  }
  return json;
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
        is_first ? R"({"header":)" + Header(part.header()).dump() + R"(,"kvs":[)" : "";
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
  std::string Compact(const etcdserverpb::CompactionResponse& response, int64_t) override {
    return Line(WithHeader(response));
  }
  std::string MemberList(const etcdserverpb::MemberListResponse& response) override {
    return Line(WithMembers(response));
  }

  std::string Status(const std::vector<EndpointStatus>& endpoints) override {
    Json json = Json::array();
    for (const auto& endpoint : endpoints) {
      Json item = Json::object();
      item["Endpoint"] = endpoint.endpoint;
      item["Status"] = ToJson(endpoint.response);
      json.push_back(std::move(item));
    }
    return Line(json);
  }

  std::string Health(const std::vector<EndpointHealth>& endpoints) override {
    Json json = Json::array();
    for (const auto& endpoint : endpoints) {
      Json item = Json::object();
      item["endpoint"] = endpoint.endpoint;
      item["health"] = endpoint.healthy;
      item["took"] = DurationText(endpoint.took_us);
      Set(&item, "error", endpoint.error);
      json.push_back(std::move(item));
    }
    return Line(json);
  }

  std::string MoveLeader(const etcdserverpb::MoveLeaderResponse& response, uint64_t,
                         uint64_t) override {
    return Line(WithHeader(response));
  }

  // etcdctl has names of its own for these, and the header's fields of leases beside the others.
  std::string Watch(const etcdserverpb::WatchResponse& response) override {
    Json json = Json::object();
    json["Header"] = Header(response.header());
    json["Events"] = Json::array();
    for (const auto& event : response.events()) json["Events"].push_back(ToJson(event, decoder_));
    json["CompactRevision"] = response.compact_revision();
    json["Canceled"] = response.canceled();
    json["Created"] = response.created();
    return Line(json);
  }
  std::string LeaseGrant(const etcdserverpb::LeaseGrantResponse& response) override {
    Json json = Header(response.header());
    json["ID"] = response.id();
    json["TTL"] = response.ttl();
    json["Error"] = response.error();
    return Line(json);
  }
  std::string LeaseRevoke(const etcdserverpb::LeaseRevokeResponse& response, int64_t) override {
    return Line(WithHeader(response));
  }
  std::string LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveResponse& response,
                              bool) override {
    Json json = Header(response.header());
    json["id"] = response.id();
    json["ttl"] = response.ttl();
    json["granted-ttl"] = response.grantedttl();
    json["keys"] = nullptr;
    for (const std::string& key : response.keys()) json["keys"].push_back(ToBase64(key));
    return Line(json);
  }
  std::string LeaseKeepAlive(const etcdserverpb::LeaseKeepAliveResponse& response) override {
    Json json = Header(response.header());
    json["ID"] = response.id();
    json["TTL"] = response.ttl();
    return Line(json);
  }
  std::string LeaseList(const etcdserverpb::LeaseLeasesResponse& response) override {
    Json json = Header(response.header());
    json["leases"] = Json::array();
    for (const auto& lease : response.leases()) json["leases"].push_back({{"id", lease.id()}});
    return Line(json);
  }

  std::string MemberAdd(const etcdserverpb::MemberAddResponse& response,
                        const std::vector<std::string>& flags) override {
    Json json = WithHeader(response);
    json["member"] = ToJson(response.member());
    json = WithMembers(response, std::move(json));
    SetStrings(&json, "raftkvd_flags", flags);
    return Line(json);
  }
  std::string MemberRemove(const etcdserverpb::MemberRemoveResponse& response, uint64_t) override {
    return Line(WithMembers(response));
  }
  std::string MemberPromote(const etcdserverpb::MemberPromoteResponse& response,
                            uint64_t) override {
    return Line(WithMembers(response));
  }
  std::string MemberUpdate(const etcdserverpb::MemberUpdateResponse& response, uint64_t) override {
    return Line(WithMembers(response));
  }

  std::string Alarms(const etcdserverpb::AlarmResponse& response) override {
    Json json = WithHeader(response);
    for (const auto& alarm : response.alarms()) {
      Json item = Json::object();
      Set(&item, "memberID", alarm.memberid());
      Set(&item, "alarm", static_cast<int>(alarm.alarm()));
      json["alarms"].push_back(std::move(item));
    }
    return Line(json);
  }

  std::string Defragment(const etcdserverpb::DefragmentResponse& response,
                         const std::string& endpoint) override {
    Json json = WithHeader(response);
    json["Endpoint"] = endpoint;
    return Line(json);
  }

  std::string HashKv(const std::vector<EndpointHash>& endpoints) override {
    Json json = Json::array();
    for (const auto& endpoint : endpoints) {
      Json item = Json::object();
      item["Endpoint"] = endpoint.endpoint;
      item["HashKV"] = ToJson(endpoint.response);
      item["HashKV"]["hash_revision"] = endpoint.revision;
      json.push_back(std::move(item));
    }
    return Line(json);
  }

  std::string SnapshotSaved(const SnapshotSummary& snapshot, const std::string&) override {
    return Line(ToJson(snapshot));
  }
  std::string SnapshotStatus(const SnapshotSummary& snapshot) override {
    return Line(ToJson(snapshot));
  }

  std::string AuthChange(const etcdserverpb::ResponseHeader& header, const std::string&) override {
    Json json = Json::object();
    json["header"] = Header(header);
    return Line(json);
  }
  std::string AuthStatus(const etcdserverpb::AuthStatusResponse& response) override {
    Json json = WithHeader(response);
    Set(&json, "enabled", response.enabled());
    Set(&json, "authRevision", response.authrevision());
    return Line(json);
  }
  std::string UserGet(const std::string&,
                      const etcdserverpb::AuthUserGetResponse& response) override {
    Json json = WithHeader(response);
    SetStrings(&json, "roles", response.roles());
    return Line(json);
  }
  // etcdctl prints several documents with text in between, which nothing could read.
  std::string UserDetail(const std::string&, const etcdserverpb::AuthUserGetResponse& response,
                         const std::vector<RoleDetail>& roles) override {
    Json json = WithHeader(response);
    SetStrings(&json, "roles", response.roles());
    for (const RoleDetail& role : roles) json["perm"][role.name] = ToJson(role.response.perm());
    return Line(json);
  }
  std::string UserList(const etcdserverpb::AuthUserListResponse& response) override {
    Json json = WithHeader(response);
    SetStrings(&json, "users", response.users());
    return Line(json);
  }
  std::string RoleGet(const RoleDetail& role) override {
    Json json = WithHeader(role.response);
    if (!role.response.perm().empty()) json["perm"] = ToJson(role.response.perm());
    return Line(json);
  }
  std::string RoleList(const etcdserverpb::AuthRoleListResponse& response) override {
    Json json = WithHeader(response);
    SetStrings(&json, "roles", response.roles());
    return Line(json);
  }

 private:
  const Decoder* const decoder_;
};

}  // namespace

std::unique_ptr<Printer> NewJsonPrinter(const decode::Decoder* decoder) {
  return std::make_unique<JsonPrinter>(decoder);
}

}  // namespace raftkv::tools::ctl
