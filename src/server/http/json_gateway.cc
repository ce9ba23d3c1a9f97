#include "server/http/json_gateway.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <future>
#include <utility>

#include "server/http/gateway/calls.h"
#include "server/http/gateway/messages.h"
#include "server/http/json_request.h"
#include "server/http/range_answer.h"
#include "server/http/wire/websocket.h"
#include "store/mvcc/range_read.h"

namespace raftkv::server {
namespace {

using google::protobuf::Message;

constexpr std::string_view kPrefixes[] = {"/v3/", "/v3beta/"};

// Returns the part of a path behind /v3/, or "" for paths that the gateway does not own.
std::string_view CallOf(std::string_view path) {
  for (const std::string_view prefix : kPrefixes) {
    if (path.starts_with(prefix)) return path.substr(prefix.size());
  }
  return "";
}

std::string_view PathOf(const HttpRequest& request) {
  return std::string_view(request.target).substr(0, request.target.find('?'));
}

// Returns whether a request's body may name a range of keys, many single ones, or those of a lease.
// If this is wrong, the request only takes a slower way, or its answer comes in one piece.
bool MayReadMany(const std::string& body) {
  constexpr ptrdiff_t kObjectsMax = 12;  // a transaction has two for each operation
  return body.find("range_end") != std::string::npos ||
         body.find(R"("keys")") != std::string::npos ||
         body.find("rangeEnd") != std::string::npos ||
         ((body.find("ange") != std::string::npos || body.find("prev") != std::string::npos) &&
          std::ranges::count(body, '{') > kObjectsMax);
}

// Returns a page's part of {"header":...,"kvs":[...],"more":...,"count":...}.
std::string RangePageJson(etcdserverpb::RangeResponse page, bool is_first, bool is_last) {
  constexpr std::string_view kBeforeKeys = R"({"kvs":[)";
  constexpr std::string_view kAfterKeys = "]}";
  if (!is_first) page.clear_header();
  std::string text = ToJson(page);
  if (!is_first) text.replace(0, kBeforeKeys.size(), ",");
  if (!is_last) text.resize(text.size() - kAfterKeys.size());
  return text;
}

HttpAnswer AnswerRangeCall(const Methods* methods, const etcdserverpb::RangeRequest& range,
                           const HttpRequest& request) {
  StatusOr<RequestContext> context = ContextOf(request);
  if (!context.ok()) return GatewayErrorAnswer(context.status());
  context->client_left = request.client_left.get();
  const auto error = [](const Status& status) { return GatewayError(status); };
  StatusOr<HttpAnswer> answer =
      AnswerRange(methods, range, *std::move(context), {.page = RangePageJson, .error = error});
  return answer.ok() ? *std::move(answer) : GatewayErrorAnswer(answer.status());
}

}  // namespace

bool JsonGateway::Owns(std::string_view path) {
  return path.starts_with(kPrefixes[0]) || path.starts_with(kPrefixes[1]);
}

const Method* JsonGateway::Find(std::string_view path) const {
  const std::string_view call = CallOf(path);
  for (const Method& method : api_->methods()) {
    if (std::ranges::count(method.gateway_paths, call) > 0) return &method;
  }
  return nullptr;
}

std::optional<HttpRefusal> JsonGateway::Check(const HttpRequest& head) const {
  return head.wants_websocket && Find(PathOf(head)) ? CheckWebSocket(head) : std::nullopt;
}

HttpWait JsonGateway::WaitsFor(const HttpRequest& request) const {
  const Method* const method = Find(PathOf(request));
  if (method == nullptr) return HttpWait::kNothing;
  const bool is_stream = method->streams || method->serve_stream;
  if (request.wants_websocket) return is_stream ? HttpWait::kEvents : HttpWait::kNothing;
  if (request.method != "POST") return HttpWait::kNothing;
  if (method->kind == CallClass::kRenewal) return HttpWait::kLeases;
  if (is_stream) return HttpWait::kEvents;
  if (MayReadMany(request.body)) return HttpWait::kLists;
  // The thread that serves all connections reads these requests.
  const bool is_quick = IsFrequent(method->kind) && request.body.size() <= kQuickJsonBytesMax;
  return is_quick ? HttpWait::kCalls : HttpWait::kKeys;
}

HttpHandler::Pacing JsonGateway::PacingOf(const HttpRequest& request) const {
  const Method* const method = Find(PathOf(request));
  if (method == nullptr || method->admission == nullptr) return {};
  const auto parse = [&](Message* parsed) {
    CallMemory memory(method->cost);
    return ParseJsonRequest(request.body, parsed, &memory).ok();
  };
  return {method->admission, method->PaceOf(request.body.size(), parse)};
}

bool JsonGateway::KeepsOrder(const HttpRequest& request) const {
  const Method* const method = Find(PathOf(request));
  return method != nullptr && server::KeepsOrder(method->kind);
}

HttpAnswer JsonGateway::Answer(const HttpRequest& request) const {
  const auto refuse = [](int status, const char* message) {
    return JsonAnswer(status, GatewayError(HttpRefusal{status, "", message}));
  };
  const Method* const method = Find(PathOf(request));
  if (CallOf(PathOf(request)) == "maintenance/downgrade") {
    return GatewayErrorAnswer({Code::kUnimplemented, "raftkv does not have this call"});
  }
  if (method == nullptr) return refuse(404, "Not Found");
  if (request.method != "POST" || request.wants_websocket) return refuse(405, "Method Not Allowed");
  // A malformed range is refused below, like any other request.
  if (method->path == "/etcdserverpb.KV/Range") {
    CallMemory memory(method->cost);
    if (etcdserverpb::RangeRequest range;
        ParseJsonRequest(request.body, &range, &memory).ok() && store::IsInKeyOrder(range))
      return AnswerRangeCall(&api_->methods(), range, request);
  }
  // The call has one response, whose JSON is made on this thread.
  std::promise<std::function<HttpAnswer()>> response;
  std::future<std::function<HttpAnswer()>> make_answer = response.get_future();
  const auto call = StartGatewayCall(
      api_, *method, request,
      [&](std::function<HttpAnswer()> make, bool) { response.set_value(std::move(make)); });
  return make_answer.get()();
}

std::unique_ptr<HttpStream> JsonGateway::Open(const HttpRequest& request,
                                              HttpStream::OnPiece on_piece) const {
  return StartGatewayCall(api_, *Find(PathOf(request)), request, std::move(on_piece));
}

}  // namespace raftkv::server
