#include "server/http/http_api.h"

#include <httplib.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/log_pause.h"
#include "server/http/gateway/messages.h"
#include "server/http/health.h"
#include "server/http/http_json.h"
#include "server/http/http_library.h"
#include "server/http/http_target.h"
#include "server/http/http_watch.h"
#include "server/http/json_gateway.h"
#include "server/http/rest_decode.h"
#include "server/http/rest_list.h"
#include "server/http/site_guard.h"
#include "server/http/web_page.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

using nlohmann::json;

constexpr char kKeyPrefix[] = "/v1/kv/";
// The library takes no longer request lines.
constexpr size_t kTargetMax = 8000;

void SendError(httplib::Response& response, const HttpRefusal& refusal) {
  response.status = refusal.status;
  response.set_content(ErrorJson(refusal) + "\n", "application/json");
}

void SendError(httplib::Response& response, const Status& status) {
  SendError(response, RefusalOf(status));
}

StatusOr<RequestContext> ReadContext(const httplib::Request& request) {
  const auto field = [&request](const char* name) -> std::optional<std::string_view> {
    const auto it = request.headers.find(name);
    if (it == request.headers.end()) return std::nullopt;
    return it->second;
  };
  RequestContext context = CallerOf(*CurrentExchange().request);
  context.write_place = CurrentExchange().request->write_place;
  RAFTKV_ASSIGN_OR_RETURN(context.session,
                          ReadSession(field("X-Raftkv-Client"), field("X-Raftkv-Sequence")));
  return context;
}

void SetRevisionHeader(httplib::Response& response, const etcdserverpb::ResponseHeader& header) {
  response.set_header("X-Raftkv-Revision", std::to_string(header.revision()));
}

void SetLeaseHeader(httplib::Response& response, int64_t lease) {
  response.set_header("X-Raftkv-Lease", std::to_string(lease));
}

void SetKeyHeaders(httplib::Response& response, const mvccpb::KeyValue& kv) {
  response.set_header("X-Raftkv-Create-Revision", std::to_string(kv.create_revision()));
  response.set_header("X-Raftkv-Mod-Revision", std::to_string(kv.mod_revision()));
  response.set_header("X-Raftkv-Version", std::to_string(kv.version()));
  if (kv.lease() != 0) SetLeaseHeader(response, kv.lease());
}

// Answers requests for keys. Each call blocks its thread until it has its answer.
class KeyHandlers {
 public:
  explicit KeyHandlers(const Methods* methods) : methods_(methods) {}

  void Get(const httplib::Request& request, httplib::Response& response) const;
  void Write(const httplib::Request& request, httplib::Response& response,
             const httplib::ContentReader& content) const;

 private:
  Status GetKey(const Target& target, const std::string& key, const RequestContext& context,
                httplib::Response& response) const;
  Status WriteKey(const httplib::Request& request, const Target& target, const std::string& key,
                  std::string value, httplib::Response& response) const;
  // Grants the lease that gives a key its time to live.
  StatusOr<etcdserverpb::LeaseGrantResponse> GrantLease(const Target& target,
                                                        const RequestContext& context) const;
  Status PutKey(etcdserverpb::PutRequest put, const RequestContext& context,
                httplib::Response& response) const;
  Status PutIf(bool exists, etcdserverpb::PutRequest put, const RequestContext& context,
               httplib::Response& response) const;
  Status DeleteKey(const std::string& key, const RequestContext& context,
                   httplib::Response& response) const;

  const Methods* const methods_;
};

// Returns the key in a path that begins with kKeyPrefix.
std::string KeyOf(const Target& target) { return target.path.substr(sizeof(kKeyPrefix) - 1); }

void KeyHandlers::Get(const httplib::Request& request, httplib::Response& response) const {
  const StatusOr<Target> target = ParseTarget(request.target);
  if (!target.ok()) return SendError(response, target.status());
  Status status;
  if (target->path == "/v1/kv" || target->path == "/v1/kv/") {
    status = ListKeys(methods_, *target);
  } else if (target->path == kDecodePath) {
    const StatusOr<std::string> decoded =
        DecodeKey(*methods_, *target, CallerOf(*CurrentExchange().request));
    status = decoded.status();
    if (decoded.ok()) response.set_content(*decoded, "application/json");
  } else if (target->path.starts_with(kKeyPrefix)) {
    status = GetKey(*target, KeyOf(*target), CallerOf(*CurrentExchange().request), response);
  } else {
    return SendError(response, {404, "not_found", "no such path; see /v1/kv/{key}"});
  }
  if (!status.ok()) SendError(response, status);
}

Status KeyHandlers::GetKey(const Target& target, const std::string& key,
                           const RequestContext& context, httplib::Response& response) const {
  RAFTKV_RETURN_IF_ERROR(RefuseUnknownParameters(target, {"consistency", "revision"}));
  etcdserverpb::RangeRequest range;
  range.set_key(key);
  RAFTKV_ASSIGN_OR_RETURN(const bool serializable, SerializableParameter(target));
  range.set_serializable(serializable);
  RAFTKV_ASSIGN_OR_RETURN(const int64_t revision, NumberParameter(target, "revision", 0));
  range.set_revision(revision);
  auto [status, answer] = Ask<etcdserverpb::RangeResponse>(*methods_, "/etcdserverpb.KV/Range",
                                                           std::move(range), context);
  RAFTKV_RETURN_IF_ERROR(status);
  SetRevisionHeader(response, answer.header());
  if (answer.kvs_size() == 0) return {Code::kNotFound, "key not found"};
  SetKeyHeaders(response, answer.kvs(0));
  response.set_content(answer.kvs(0).value(), "application/octet-stream");
  return Status::Ok();
}

void KeyHandlers::Write(const httplib::Request& request, httplib::Response& response,
                        const httplib::ContentReader& content) const {
  const StatusOr<Target> target = ParseTarget(request.target);
  if (!target.ok()) return SendError(response, target.status());
  if (!target->path.starts_with(kKeyPrefix)) {
    return SendError(response, {404, "not_found", "no such path; see /v1/kv/{key}"});
  }
  const std::string key = KeyOf(*target);
  if (key.empty()) return SendError(response, InvalidArgument("the key is missing: /v1/kv/{key}"));
  std::string value;
  content([&value](const char* data, size_t size) {
    value.append(data, size);
    return true;
  });
  const Status status = WriteKey(request, *target, key, std::move(value), response);
  if (status.ok()) return;
  if (status.reason() == Reason::kRequestTooLarge) {
    return SendError(response, {413, "request_too_large", status.message()});
  }
  SendError(response, status);
}

Status KeyHandlers::WriteKey(const httplib::Request& request, const Target& target,
                             const std::string& key, std::string value,
                             httplib::Response& response) const {
  RAFTKV_ASSIGN_OR_RETURN(const RequestContext context, ReadContext(request));
  if (request.method == "DELETE") {
    RAFTKV_RETURN_IF_ERROR(RefuseUnknownParameters(target, {}));
    return DeleteKey(key, context, response);
  }
  const bool creates = request.method == "POST";
  RAFTKV_RETURN_IF_ERROR(creates ? RefuseUnknownParameters(target, {"ttl"})
                                 : RefuseUnknownParameters(target, {"ttl", "upsert"}));
  RAFTKV_ASSIGN_OR_RETURN(const bool upsert, BoolParameter(target, "upsert"));
  etcdserverpb::PutRequest put;
  put.set_key(key);
  put.set_value(std::move(value));
  const auto write = [&] {
    if (upsert) return PutKey(std::move(put), context, response);
    return PutIf(/*exists=*/!creates, std::move(put), context, response);
  };
  if (!target.query.contains("ttl")) return write();

  if (context.session.present()) {
    return InvalidArgument(
        "a write with a ttl can't have a session: each try gives the key its time");
  }
  RAFTKV_ASSIGN_OR_RETURN(const etcdserverpb::LeaseGrantResponse lease,
                          GrantLease(target, context));
  put.set_lease(lease.id());
  Status status = write();
  if (status.ok()) {
    SetLeaseHeader(response, lease.id());
    response.set_header("X-Raftkv-Ttl", std::to_string(lease.ttl()));
  } else if (OutcomeOf(status) == std::string_view("not-applied")) {
    // Nobody knows the lease. If this fails too, the lease ends by itself.
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease.id());
    (void)Ask<etcdserverpb::LeaseRevokeResponse>(*methods_, "/etcdserverpb.Lease/LeaseRevoke",
                                                 std::move(revoke), context);
  }
  return status;
}

StatusOr<etcdserverpb::LeaseGrantResponse> KeyHandlers::GrantLease(
    const Target& target, const RequestContext& context) const {
  RAFTKV_ASSIGN_OR_RETURN(const int64_t ttl, NumberParameter(target, "ttl", 0));
  if (ttl == 0) return InvalidArgument("ttl is a number of seconds from 1 up");
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(ttl);
  RAFTKV_RETURN_IF_ERROR(context.CheckTurn());
  // The request's place among the writes of its connection is kept for the put.
  RequestContext for_grant = context;
  for_grant.write_place = nullptr;
  const auto began = std::chrono::steady_clock::now();
  auto [status, answer] = Ask<etcdserverpb::LeaseGrantResponse>(
      *methods_, "/etcdserverpb.Lease/LeaseGrant", std::move(grant), std::move(for_grant));
  if (!status.ok()) context.EndFailedWrite(began);
  RAFTKV_RETURN_IF_ERROR(status);
  return std::move(answer);
}

Status KeyHandlers::PutKey(etcdserverpb::PutRequest put, const RequestContext& context,
                           httplib::Response& response) const {
  auto [status, answer] =
      Ask<etcdserverpb::PutResponse>(*methods_, "/etcdserverpb.KV/Put", std::move(put), context);
  RAFTKV_RETURN_IF_ERROR(status);
  SetRevisionHeader(response, answer.header());
  return Status::Ok();
}

// Puts the key only if it exists, or only if it does not.
Status KeyHandlers::PutIf(bool exists, etcdserverpb::PutRequest put, const RequestContext& context,
                          httplib::Response& response) const {
  etcdserverpb::TxnRequest txn;
  auto* compare = txn.add_compare();
  compare->set_key(put.key());
  compare->set_target(etcdserverpb::Compare::VERSION);
  compare->set_result(exists ? etcdserverpb::Compare::GREATER : etcdserverpb::Compare::EQUAL);
  compare->set_version(0);
  *txn.add_success()->mutable_request_put() = std::move(put);
  auto [status, answer] =
      Ask<etcdserverpb::TxnResponse>(*methods_, "/etcdserverpb.KV/Txn", std::move(txn), context);
  RAFTKV_RETURN_IF_ERROR(status);
  SetRevisionHeader(response, answer.header());
  if (!answer.succeeded()) {
    return exists ? Status(Code::kNotFound,
                           "key not found; POST creates, PUT ?upsert=true does either")
                  : Status(Code::kAlreadyExists, "key exists; PUT updates it");
  }
  response.status = exists ? 200 : 201;
  return Status::Ok();
}

Status KeyHandlers::DeleteKey(const std::string& key, const RequestContext& context,
                              httplib::Response& response) const {
  etcdserverpb::DeleteRangeRequest range;
  range.set_key(key);
  auto [status, answer] = Ask<etcdserverpb::DeleteRangeResponse>(
      *methods_, "/etcdserverpb.KV/DeleteRange", std::move(range), context);
  RAFTKV_RETURN_IF_ERROR(status);
  SetRevisionHeader(response, answer.header());
  if (answer.deleted() == 0) return {Code::kNotFound, "key not found"};
  return Status::Ok();
}

void AddStatusRoutes(httplib::Server* server, const std::string& etcd) {
  server->Get("/healthz", [](const httplib::Request&, httplib::Response& response) {
    response.set_content("ok\n", "text/plain");
  });
  server->Get("/version", [etcd](const httplib::Request&, httplib::Response& response) {
    // The first two are etcd's, and clients parse them.
    response.set_content(
        json{{"etcdserver", etcd}, {"etcdcluster", etcd}, {"raftkv", Version()}, {"etcd_api", etcd}}
                .dump() +
            "\n",
        "application/json");
  });
}

void AddKeyRoutes(httplib::Server* server, NodeApi* api) {
  auto handlers = std::make_shared<KeyHandlers>(&api->methods());
  // Keys may hold any byte: '.' would not match a line feed.
  const std::string any = R"([\s\S]*)";
  using httplib::Request;
  using httplib::Response;
  server->Get(any, [handlers](const Request& q, Response& r) { handlers->Get(q, r); });
  const auto write = [handlers](const Request& q, Response& r, const httplib::ContentReader& c) {
    handlers->Write(q, r, c);
  };
  server->Post(any, write);
  server->Put(any, write);
  server->Delete(any, write);
}

// The host names by which clients know this node.
std::vector<std::string> OwnNames(const ServerOptions& options) {
  std::vector<std::string> names = options.host_whitelist;
  for (const auto* urls : {&options.listen_http_urls, &options.advertise_http_urls,
                           &options.listen_metrics_urls, &options.listen_client_urls,
                           &options.advertise_client_urls, &options.initial_advertise_peer_urls}) {
    for (const Url& url : *urls) names.push_back(url.host);
  }
  return names;
}

HttpRefusal RefuseForeignHost(const std::string& host, const std::string& address) {
  static auto* const pauses = new LogPauses;
  const std::string message = "'" + host.substr(0, 300) +
                              "' is not a name of this node; use its IP address, or add the name "
                              "to --host-whitelist";
  if (pauses->Over(message)) {
    LogWarning("refused an HTTP request address={} reason=\"{}\"", address, message);
  }
  return {421, "foreign_host", message};
}

class ApiHandler : public HttpHandler {
 public:
  enum class Serves { kAll, kHealthOnly };

  ApiHandler(Serves serves, const ServerOptions& options, NodeApi* api,
             const std::function<std::string()>& metrics)
      : serves_(serves),
        has_gateway_(options.serves_gateway),
        api_(api),
        gateway_(api),
        guard_(OwnNames(options), options.cors) {
    // A browser must neither show a value as a page, which could then use this API, nor run it as
    // another page's script, which could then read it.
    library_.set_default_headers(
        {{"X-Content-Type-Options", "nosniff"}, {"Accept-Ranges", "none"}});
    library_.set_error_handler([](const httplib::Request&, httplib::Response& response) {
      if (response.body.empty()) {
        SendError(response, {response.status, "http_" + std::to_string(response.status),
                             "the request was refused by the HTTP layer"});
      }
    });
    AddHealthRoutes(&library_, api, metrics);
    if (serves_ == Serves::kHealthOnly) return;
    library_.Options(R"([\s\S]*)", [](const httplib::Request&, httplib::Response&) {});
    AddStatusRoutes(&library_, options.etcd_version);
    AddWebPageRoutes(&library_);
    AddKeyRoutes(&library_, api);
  }

  HttpWait WaitsFor(const HttpRequest& head) const override {
    if (head.method == "OPTIONS") return HttpWait::kNothing;
    const std::string path = ParseTarget(head.target)->path;  // Check has seen it
    if (IsHealthPath(path)) return HealthWaitsFor(path);
    if (JsonGateway::Owns(head.target)) return gateway_.WaitsFor(head);
    if (path == kWatchPath) return HttpWait::kEvents;
    if (path == "/v1/kv" || path == kKeyPrefix || path == kDecodePath) return HttpWait::kLists;
    return path.starts_with("/v1/kv") ? HttpWait::kKeys : HttpWait::kNothing;
  }

  Pacing PacingOf(const HttpRequest& request, HttpWait wait) const override {
    // A stream may still be open when a limit is set.
    if (wait != HttpWait::kEvents && !api_->admission().limits_rates()) return {};
    if (request.method != "OPTIONS" && JsonGateway::Owns(request.target))
      return gateway_.PacingOf(request);
    if (wait <= HttpWait::kQuorum) return {};
    const bool deletes = request.method == "DELETE" && request.body.empty();
    return {&api_->admission(), deletes ? Pace::kDeletion : Pace::kUsual};
  }

  bool KeepsOrder(const HttpRequest& request) const override {
    if (request.method != "POST" && request.method != "PUT" && request.method != "DELETE")
      return false;
    if (JsonGateway::Owns(request.target)) return gateway_.KeepsOrder(request);
    return WaitsFor(request) == HttpWait::kKeys;
  }

  std::optional<HttpRefusal> Check(const HttpRequest& head) const override {
    // Probes ask by whatever name their network has for the node, and learn nothing of its data.
    const std::string_view path = std::string_view(head.target).substr(0, head.target.find('?'));
    const bool is_probe = path == "/healthz" || IsProbePath(path);
    const std::string* host = is_probe ? nullptr : head.Header("host");
    const std::string* origin = head.Header("origin");
    // Other sites may link to the web page: it contains no data, and opening it changes nothing.
    const bool opens_page = head.method == "GET" && path == "/";
    const bool is_name_proven = head.origin.is_tls || head.origin.address == "unix";
    switch (guard_.Check(
        {host, origin, opens_page ? nullptr : head.Header("sec-fetch-site"), is_name_proven})) {
      case SiteGuard::Verdict::kForeignHost:
        return RefuseForeignHost(*host, head.origin.address);
      case SiteGuard::Verdict::kForeignSite:
        return HttpRefusal{403, "foreign_site",
                           "a web page of another site" + (origin ? " (" + *origin + ")" : "") +
                               " sent this request; only programs and this node's own pages may. "
                               "To look at this address in a browser, type it in"};
      case SiteGuard::Verdict::kAllowed:
        break;
    }
    // Refuse other paths here: the gateway and watches are answered without the library, so its
    // missing routes would not stop them.
    if (serves_ == Serves::kHealthOnly && !IsHealthPath(path)) {
      return HttpRefusal{404, "not_found",
                         "only /metrics, /health, /livez and /readyz are served here; for the rest "
                         "ask at a client URL"};
    }
    // This is a CORS preflight request: the browser asks whether a page may send its request.
    if (head.method == "OPTIONS" && origin != nullptr && guard_.Invites(*origin)) {
      return std::nullopt;
    }
    constexpr std::string_view kMethods[] = {"GET", "HEAD", "POST", "PUT", "DELETE"};
    if (std::find(std::begin(kMethods), std::end(kMethods), head.method) == std::end(kMethods)) {
      return HttpRefusal{501, "unimplemented", "the methods are GET, HEAD, POST, PUT and DELETE"};
    }
    if (head.target.size() > kTargetMax) {
      return HttpRefusal{414, "url_too_long",
                         "the URL is longer than " + std::to_string(kTargetMax) +
                             " bytes; use the gRPC API for such long keys"};
    }
    const std::string* encoding = head.Header("content-encoding");
    if (encoding != nullptr && *encoding != "identity") {
      return HttpRefusal{415, "unsupported_media_type",
                         "a value is stored as it is sent: send it without Content-Encoding"};
    }
    const StatusOr<Target> target = ParseTarget(head.target);
    if (!target.ok()) return RefusalOf(target.status());
    if (JsonGateway::Owns(head.target)) {
      if (has_gateway_) return gateway_.Check(head);
      return HttpRefusal{404, "not_found", "the JSON gateway is off (--enable-grpc-gateway=false)"};
    }
    return target->path == kWatchPath ? CheckHttpWatch(head) : std::nullopt;
  }

  // Returns the CORS headers, without which a browser does not let the page read the answer.
  std::string HeadersFor(const HttpRequest& head) const override {
    const std::string* origin = head.Header("origin");
    if (origin == nullptr || !guard_.Invites(*origin)) return "";
    return "Access-Control-Allow-Origin: " + *origin +
           "\r\nVary: Origin\r\n"
           "Access-Control-Allow-Methods: POST, GET, OPTIONS, PUT, DELETE\r\n"
           "Access-Control-Allow-Headers: accept, content-type, authorization, x-raftkv-client, "
           "x-raftkv-sequence\r\n"
           "Access-Control-Expose-Headers: *\r\n";
  }

  std::string RefusalBody(const HttpRequest& head, const HttpRefusal& refusal) const override {
    if (JsonGateway::Owns(head.target)) return GatewayError(refusal);
    return ErrorJson(refusal) + "\n";
  }

  HttpRefusal TooMany(HttpWait wait) const override {
    if (wait == HttpWait::kQuorum) {
      return {503, "not_ready", "too many requests for /readyz wait for a quorum; try again"};
    }
    if (wait == HttpWait::kOwnState) {
      return {503, "not_live", "too many requests for /livez wait for this node's disk"};
    }
    if (wait == HttpWait::kLeases) {
      return {503, "too_many_renewals",
              "too many leases are being renewed at this node; try again, or ask another"};
    }
    if (wait == HttpWait::kEvents) {
      return {503, "too_many_watches",
              "this node serves no more watches over HTTP; ask another node, or raise "
              "--max-http-watches and the limit of open files"};
    }
    return RefusalOf(ErrTooManyRequests());
  }

  HttpAnswer Answer(const HttpRequest& request) const override {
    if (request.method != "OPTIONS" && JsonGateway::Owns(request.target)) {
      return gateway_.Answer(request);
    }
    return library_.Answer(request);
  }

  std::unique_ptr<HttpStream> Open(const HttpRequest& request,
                                   HttpStream::OnPiece on_piece) const override {
    if (JsonGateway::Owns(request.target)) return gateway_.Open(request, std::move(on_piece));
    return StartHttpWatch(api_, request, std::move(on_piece));
  }

 private:
  const Serves serves_;
  const bool has_gateway_;
  NodeApi* const api_;
  const JsonGateway gateway_;
  // Its functions for requests are not const, but change nothing.
  mutable HttpLibrary library_;
  const SiteGuard guard_;
};

HttpLimits LimitsFor(const ServerOptions& options, MemoryBudget* memory, size_t connections) {
  // In JSON, base64 takes a third more than the bytes, and the fields' names take some.
  constexpr size_t kJsonOverheadBytes = 512 << 10;
  // Leaves descriptors for the requests that don't stay. With few, the node's own files count too.
  const size_t streams_max =
      connections > kHttpConnectionsMin ? connections / 4 * 3 : connections / 2;
  return {.body_bytes = options.max_request_bytes / 2 * 3 + kJsonOverheadBytes,
          .connections = connections,
          .requests = options.max_http_requests,
          .streams = std::min<size_t>(options.max_http_watches, streams_max),
          .memory = memory};
}

Status InFlag(const std::string& flag, const StatusOr<std::vector<int>>& ports) {
  if (ports.ok()) return Status::Ok();
  return ports.status().WithMessage(flag + ": " + ports.status().message());
}

}  // namespace

HttpApi::HttpApi() = default;

StatusOr<std::unique_ptr<HttpApi>> HttpApi::Start(const ServerOptions& options,
                                                  MemoryBudget* memory,
                                                  const DescriptorShares& descriptors,
                                                  const tls::CertificateFiles* certificates,
                                                  NodeApi* api,
                                                  const std::function<std::string()>& metrics) {
  using Serves = ApiHandler::Serves;
  std::unique_ptr<HttpApi> http(new HttpApi);
  // Idle connections give way before they take the last descriptors of gRPC's clients.
  const int connections = std::max(descriptors.clients_end / 8 * 7, kHttpConnectionsMin);
  http->api_handler_ = std::make_unique<ApiHandler>(Serves::kAll, options, api, metrics);
  http->api_ = std::make_unique<HttpServer>(LimitsFor(options, memory, connections),
                                            http->api_handler_.get(), descriptors.http_end,
                                            certificates, api->recorder().room());
  RAFTKV_RETURN_IF_ERROR(InFlag("--listen-http-urls or --listen-client-http-urls",
                                http->api_->Listen(options.listen_http_urls)));
  if (options.listen_metrics_urls.empty()) return http;
  http->health_handler_ = std::make_unique<ApiHandler>(Serves::kHealthOnly, options, api, metrics);
  http->health_ = std::make_unique<HttpServer>(
      LimitsFor(options, memory, std::max(connections / 8, kMonitorConnectionsMin)),
      http->health_handler_.get(), descriptors.monitors_end, certificates, api->recorder().room());
  RAFTKV_RETURN_IF_ERROR(
      InFlag("--listen-metrics-urls", http->health_->Listen(options.listen_metrics_urls)));
  return http;
}

HttpApi::~HttpApi() = default;

void HttpApi::Stop(std::chrono::system_clock::time_point deadline) {
  api_->Stop(deadline);
  if (health_) health_->Stop(deadline);
}

}  // namespace raftkv::server
