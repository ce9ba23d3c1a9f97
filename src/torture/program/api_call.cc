#include "torture/program/api_call.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <google/protobuf/util/json_util.h>
#include <nlohmann/json.hpp>

#include "check/history.h"
#include "common/percent.h"
#include "rpc.pb.h"

namespace raftkv::torture {
namespace {

namespace pb = etcdserverpb;

constexpr std::string_view kRestKeys = "/v1/kv/";

// Both paths are prefixes, and the first route that fits counts.
struct ApiRoute {
  std::string_view grpc;
  std::string_view gateway;  // after /v3/ or /v3beta/
  ApiMethod method;
};
constexpr ApiRoute kApiRoutes[] = {
    {"/etcdserverpb.KV/Put", "kv/put", ApiMethod::kPut},
    {"/etcdserverpb.KV/DeleteRange", "kv/deleterange", ApiMethod::kDelete},
    {"/etcdserverpb.KV/Txn", "kv/txn", ApiMethod::kTxn},
    {"/etcdserverpb.KV/Compact", "kv/compaction", ApiMethod::kCompact},
    {"/etcdserverpb.Watch/", "watch", ApiMethod::kWatch},
    {"/etcdserverpb.Lease/LeaseGrant", "lease/grant", ApiMethod::kGrant},
    {"/etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive", ApiMethod::kRenew},
    {"/etcdserverpb.Lease/LeaseRevoke", "lease/revoke", ApiMethod::kRevoke},
    {"/etcdserverpb.Lease/LeaseRevoke", "kv/lease/revoke", ApiMethod::kRevoke},
    {"/v3lockpb.Lock/Lock", "lock/lock", ApiMethod::kLock},
    {"/v3electionpb.Election/Campaign", "election/campaign", ApiMethod::kLock},
    {"/etcdserverpb.Auth/AuthEnable", "auth/enable", ApiMethod::kReconfigure},
    {"/etcdserverpb.Cluster/MemberList", "cluster/member/list", ApiMethod::kUnrelated},
    {"/etcdserverpb.Cluster/", "cluster/", ApiMethod::kReconfigure},
    {"/etcdserverpb.KV/", "kv/", ApiMethod::kOther},
    {"/etcdserverpb.Lease/", "lease/", ApiMethod::kOther},
    {"/v3lockpb.Lock/", "lock/", ApiMethod::kOther},
    {"/v3electionpb.Election/", "election/", ApiMethod::kOther},
};

ApiMethod RestMethod(const std::string& verb, const std::string& path) {
  if (path == "/v1/watch") return ApiMethod::kWatch;
  if (path == "/v1/kv") return ApiMethod::kOther;
  if (!path.starts_with(kRestKeys)) return ApiMethod::kUnrelated;
  if (verb == "PUT" || verb == "POST") return ApiMethod::kPut;
  return verb == "DELETE" ? ApiMethod::kDelete : ApiMethod::kOther;
}

// Adds up what the writes of a request may do.
struct WriteCollector {
  void Add(const std::string& key, const std::string& end) {
    if (facts->key.empty()) facts->key = key;
    for (const std::string& prefix : reserved) {
      facts->writes_reserved_keys |= key.starts_with(prefix) || check::IsInRange(prefix, key, end);
    }
  }
  void Add(const pb::PutRequest& put) {
    Add(put.key(), "");
    facts->puts = true;
    facts->uses_lease |= put.lease() != 0;
  }
  void Add(const pb::DeleteRangeRequest& range) { Add(range.key(), range.range_end()); }
  void Add(const pb::TxnRequest& txn) {
    for (const auto* branch : {&txn.success(), &txn.failure()}) {
      for (const pb::RequestOp& op : *branch) {
        if (op.has_request_put()) Add(op.request_put());
        if (op.has_request_delete_range()) Add(op.request_delete_range());
        if (op.has_request_txn()) Add(op.request_txn());
      }
    }
  }

  const std::vector<std::string>& reserved;
  RequestFacts* facts;
};

bool HasWritten(const pb::TxnResponse& txn) {
  return std::any_of(txn.responses().begin(), txn.responses().end(), [](const pb::ResponseOp& op) {
    return op.has_response_put() || op.response_delete_range().deleted() > 0 ||
           HasWritten(op.response_txn());
  });
}

}  // namespace

ApiCall::ApiCall(Headers request) {
  const std::string& target = request[":path"];
  path_ = target.substr(0, target.find('?'));
  query_ = target.substr(path_.size());
  if (path_.starts_with("/v1/")) {
    encoding_ = Encoding::kRest;
    method_ = RestMethod(request[":method"], path_);
    return;
  }
  const bool is_json = !request["content-type"].starts_with("application/grpc");
  if (is_json) encoding_ = Encoding::kJson;
  const std::string name = is_json ? path_.substr(path_.find('/', 1) + 1) : path_;
  const auto route = std::ranges::find_if(kApiRoutes, [&](const ApiRoute& each) {
    return name.starts_with(is_json ? each.gateway : each.grpc);
  });
  if (route != std::end(kApiRoutes)) method_ = route->method;
}

std::string ApiCall::Describe() const {
  if (request_.key.empty()) return path_;
  const char* const verb = method_ == ApiMethod::kPut      ? "put "
                           : method_ == ApiMethod::kDelete ? "delete "
                                                           : "txn ";
  return verb + check::Quote(request_.key);
}

std::vector<std::string> ApiCall::TakeMessages(std::string* body, bool is_end) const {
  constexpr size_t kPrefixBytes = 5;  // whether the message is compressed, and its size
  std::vector<std::string> messages;
  std::string_view rest = *body;
  if (encoding_ == Encoding::kGrpc) {
    while (rest.size() >= kPrefixBytes) {
      const size_t size = BigEndian(rest.substr(1, 4));
      if (rest.size() < kPrefixBytes + size) break;
      messages.emplace_back(rest[0] == 0 ? rest.substr(kPrefixBytes, size) : "");
      rest.remove_prefix(kPrefixBytes + size);
    }
  } else {
    const bool has_lines = method_ == ApiMethod::kWatch || method_ == ApiMethod::kRenew;
    while (has_lines && rest.contains('\n')) {
      rest.remove_prefix(messages.emplace_back(rest.substr(0, rest.find('\n'))).size() + 1);
    }
    if (is_end) messages.emplace_back(std::exchange(rest, {}));
  }
  body->erase(0, body->size() - rest.size());
  return messages;
}

// Returns an empty message if the bytes are malformed. The store will refuse those.
template <typename Message>
Message ApiCall::Decode(const std::string& bytes) const {
  Message message;
  if (encoding_ == Encoding::kGrpc) return message.ParseFromString(bytes) ? message : Message();
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  const auto json = nlohmann::json::parse(bytes, nullptr, /*allow_exceptions=*/false);
  // The gateway wraps each message of a stream.
  const std::string text = json.contains("result") ? json["result"].dump() : bytes;
  const bool is_read = google::protobuf::util::JsonStringToMessage(text, &message, options).ok();
  return is_read ? message : Message();
}

bool ApiCall::AddRequest(std::string_view bytes, bool is_end,
                         const std::vector<std::string>& reserved) {
  if (has_request_) return false;
  request_body_ += bytes;
  const std::vector<std::string> messages = TakeMessages(&request_body_, is_end);
  has_request_ = !messages.empty();
  if (has_request_) ReadRequest(messages[0], reserved);
  return has_request_;
}

void ApiCall::ReadRequest(const std::string& bytes, const std::vector<std::string>& reserved) {
  WriteCollector writes{reserved, &request_};
  if (encoding_ == Encoding::kRest) {
    if (method_ != ApiMethod::kPut && method_ != ApiMethod::kDelete) return;
    writes.Add(PercentDecode(path_.substr(kRestKeys.size())).value_or(""), "");
    request_.puts = method_ == ApiMethod::kPut;
    request_.uses_lease = query_.contains("ttl=");
    return;
  }
  if (method_ == ApiMethod::kPut) writes.Add(Decode<pb::PutRequest>(bytes));
  if (method_ == ApiMethod::kDelete) writes.Add(Decode<pb::DeleteRangeRequest>(bytes));
  if (method_ == ApiMethod::kTxn) writes.Add(Decode<pb::TxnRequest>(bytes));
  if (method_ == ApiMethod::kLock) request_.uses_lease = true;
  if (method_ == ApiMethod::kGrant) request_.lease = Decode<pb::LeaseGrantRequest>(bytes).id();
  if (method_ == ApiMethod::kRevoke) request_.lease = Decode<pb::LeaseRevokeRequest>(bytes).id();
}

std::vector<ResponseFacts> ApiCall::AddResponse(std::string_view bytes, bool is_end) {
  response_body_ += bytes;
  std::vector<ResponseFacts> all;
  for (const std::string& each : TakeMessages(&response_body_, is_end)) {
    all.push_back(encoding_ == Encoding::kRest ? ReadRestResponse(each) : ReadResponse(each));
  }
  return all;
}

// A gRPC call that fails has the status 200 too, but no message.
ResponseFacts ApiCall::ReadResponse(const std::string& bytes) {
  if (!HasSucceeded()) return {};
  switch (method_) {
    case ApiMethod::kPut:
    case ApiMethod::kLock:
    case ApiMethod::kRevoke:
      return {.is_committed = true};
    case ApiMethod::kDelete:
      return {.is_committed = Decode<pb::DeleteRangeResponse>(bytes).deleted() > 0};
    case ApiMethod::kTxn:
      return {.is_committed = HasWritten(Decode<pb::TxnResponse>(bytes))};
    case ApiMethod::kGrant:
      return {.lease = Decode<pb::LeaseGrantResponse>(bytes).id()};
    case ApiMethod::kRenew:
      return {.lease = Decode<pb::LeaseKeepAliveResponse>(bytes).id()};
    case ApiMethod::kWatch: {
      const auto response = Decode<pb::WatchResponse>(bytes);
      return {.events = response.events_size(), .is_compacted = response.compact_revision() > 0};
    }
    default:
      return {};
  }
}

ResponseFacts ApiCall::ReadRestResponse(const std::string& bytes) {
  if (method_ != ApiMethod::kWatch) {
    if (!HasSucceeded()) return {};
    return {.is_committed = true,
            .lease = request_.uses_lease
                         ? std::strtoll(response_headers_["x-raftkv-lease"].c_str(), nullptr, 10)
                         : 0};
  }
  if (!HasSucceeded()) return {.is_compacted = bytes.contains("\"out_of_range\"")};
  if (!bytes.starts_with("data:")) return {.is_compacted = bytes == "event: compacted"};
  const auto data =
      nlohmann::json::parse(bytes.substr(bytes.find(':') + 1), nullptr, /*allow_exceptions=*/false);
  return {.events = data.contains("events") ? static_cast<int>(data["events"].size()) : 0};
}

}  // namespace raftkv::torture
