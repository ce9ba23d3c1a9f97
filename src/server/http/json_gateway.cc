#include "server/http/json_gateway.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <future>
#include <mutex>
#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>
#include <utility>
#include <vector>

#include "common/check.h"
#include "server/api/local_stream.h"
#include "server/http/http_target.h"
#include "server/http/json_request.h"
#include "server/http/range_answer.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

using google::protobuf::Message;
using google::protobuf::MethodDescriptor;

struct GatewayPath {
  std::string_view path;  // behind /v3/
  std::string_view method;
};

constexpr GatewayPath kPaths[] = {
    {"kv/range", "/etcdserverpb.KV/Range"},
    {"kv/put", "/etcdserverpb.KV/Put"},
    {"kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"kv/txn", "/etcdserverpb.KV/Txn"},
    {"kv/compaction", "/etcdserverpb.KV/Compact"},
    {"watch", "/etcdserverpb.Watch/Watch"},
    {"lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"},
    {"lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"},
    {"cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"},
    {"cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"},
    {"cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"},
    {"maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"maintenance/hash", "/etcdserverpb.Maintenance/Hash"},
    {"maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"},
    {"maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"},
    {"maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"},
    {"lock/lock", "/v3lockpb.Lock/Lock"},
    {"lock/unlock", "/v3lockpb.Lock/Unlock"},
    {"election/campaign", "/v3electionpb.Election/Campaign"},
    {"election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"election/leader", "/v3electionpb.Election/Leader"},
    {"election/observe", "/v3electionpb.Election/Observe"},
    {"election/resign", "/v3electionpb.Election/Resign"},
    {"auth/enable", "/etcdserverpb.Auth/AuthEnable"},
    {"auth/disable", "/etcdserverpb.Auth/AuthDisable"},
    {"auth/status", "/etcdserverpb.Auth/AuthStatus"},
    {"auth/authenticate", "/etcdserverpb.Auth/Authenticate"},
    {"auth/user/add", "/etcdserverpb.Auth/UserAdd"},
    {"auth/user/get", "/etcdserverpb.Auth/UserGet"},
    {"auth/user/list", "/etcdserverpb.Auth/UserList"},
    {"auth/user/delete", "/etcdserverpb.Auth/UserDelete"},
    {"auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"},
    {"auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"},
    {"auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"},
    {"auth/role/add", "/etcdserverpb.Auth/RoleAdd"},
    {"auth/role/get", "/etcdserverpb.Auth/RoleGet"},
    {"auth/role/list", "/etcdserverpb.Auth/RoleList"},
    {"auth/role/delete", "/etcdserverpb.Auth/RoleDelete"},
    {"auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"},
    {"auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"},
    {"raftkv/report", "/raftkvpb.Monitor/Report"},
    {"raftkv/overview", "/raftkvpb.Monitor/Overview"},
    {"raftkv/log", "/raftkvpb.Monitor/Log"},
};
constexpr std::string_view kPrefixes[] = {"/v3/", "/v3beta/"};

// Returns the part of a path behind /v3/, or "" for paths that the gateway does not own.
std::string_view CallOf(std::string_view path) {
  for (const std::string_view prefix : kPrefixes) {
    if (path.starts_with(prefix)) return path.substr(prefix.size());
  }
  return "";
}

// --- JSON ---------------------------------------------------------------------------------------

// `expected_bytes` saves the copies of a text that grows.
std::string ToJson(const Message& message, size_t expected_bytes = 0) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string text;
  text.reserve(expected_bytes);
  const auto status = google::protobuf::util::MessageToJsonString(message, &text, options);
  RAFTKV_CHECK(status.ok(), "an answer has no JSON form: " + status.ToString());
  return text;
}

// Cuts a body into its JSON values, which need nothing between them.
StatusOr<std::vector<std::string>> SplitJson(const std::string& body) {
  // The values are parsed on the thread that serves all HTTP connections, so there is a limit.
  constexpr size_t kValuesMax = 1000;
  std::vector<std::string> values;
  std::istringstream in(body);
  const auto position = [&in] { return in.rdbuf()->pubseekoff(0, std::ios::cur, std::ios::in); };
  while (in >> std::ws && in.peek() != std::istringstream::traits_type::eof()) {
    if (values.size() == kValuesMax) {
      return InvalidArgument("raftkv: a body may hold at most " + std::to_string(kValuesMax) +
                             " requests");
    }
    const auto begin = position();
    try {
      nlohmann::json value;
      in >> value;
    } catch (const nlohmann::json::exception& error) {
      return InvalidArgument(error.what());
    }
    // The original text is kept, because dump() overflows the stack on deeply nested values.
    values.push_back(body.substr(begin, position() - begin));
  }
  return values;
}

// Clients of different versions look for `error`, `message` or `code`.
nlohmann::json ErrorBody(const std::string& message, grpc::StatusCode code) {
  return {{"error", message}, {"message", message}, {"code", static_cast<int>(code)}};
}
nlohmann::json ErrorBody(const Status& status) {
  return ErrorBody(status.message(), ToGrpcCode(status.code()));
}

std::string Dump(const nlohmann::json& body) {
  // A message may quote what the client sent, which may be any bytes.
  return body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

int HttpStatusOf(const Status& status) {
  switch (ToGrpcCode(status.code())) {
    case grpc::StatusCode::CANCELLED:
      return 408;
    case grpc::StatusCode::DEADLINE_EXCEEDED:
      return 504;
    default:
      return ToHttpStatus(status.code());
  }
}

// The reverse, for requests that were refused before they were calls.
grpc::StatusCode GrpcCodeOf(int http_status) {
  switch (http_status) {
    case 401:
      return grpc::StatusCode::UNAUTHENTICATED;
    case 403:
    case 421:
      return grpc::StatusCode::PERMISSION_DENIED;
    case 408:
      return grpc::StatusCode::DEADLINE_EXCEEDED;
    case 429:
      return grpc::StatusCode::RESOURCE_EXHAUSTED;
    case 501:
      return grpc::StatusCode::UNIMPLEMENTED;
    case 503:
      return grpc::StatusCode::UNAVAILABLE;
    default:
      return grpc::StatusCode::INVALID_ARGUMENT;
  }
}

std::string Reply(int http_status, const std::string& body, bool close) {
  return "HTTP/1.1 " + std::to_string(http_status) + (http_status == 200 ? " OK" : " Error") +
         "\r\nContent-Type: application/json\r\nContent-Length: " + std::to_string(body.size()) +
         "\r\nX-Content-Type-Options: nosniff" + (close ? "\r\nConnection: close" : "") +
         "\r\n\r\n" + body;
}

std::string ErrorReply(const Status& status, bool close) {
  return Reply(HttpStatusOf(status), Dump(ErrorBody(status)), close);
}

// --- Requests -----------------------------------------------------------------------------------

std::string_view PathOf(const HttpRequest& request) {
  return std::string_view(request.target).substr(0, request.target.find('?'));
}

// Grpc-Metadata-NAME: VALUE stands for gRPC's metadata.
std::optional<std::string_view> Metadata(const HttpRequest& request, std::string_view name) {
  const std::string* value = request.Header("grpc-metadata-" + std::string(name));
  if (value == nullptr) return std::nullopt;
  return *value;
}

StatusOr<RequestContext> ContextOf(const HttpRequest& request) {
  RequestContext context;
  RAFTKV_ASSIGN_OR_RETURN(context.session, ReadSession(Metadata(request, "raftkv-client"),
                                                       Metadata(request, "raftkv-sequence")));
  context.requires_leader = Metadata(request, "hasleader") == "true";
  context.credentials = CredentialsOf(request);
  context.client_left = request.client_left.get();
  context.connection = request.connection;
  if (const std::string* timeout = request.Header("grpc-timeout")) {
    const auto duration = ParseTimeout(*timeout);
    if (!duration) return InvalidArgument("Grpc-Timeout is not a number and one of HMSmun");
    context.deadline = std::chrono::system_clock::now() +
                       std::chrono::duration_cast<std::chrono::system_clock::duration>(*duration);
  }
  return context;
}

// --- One request, one answer --------------------------------------------------------------------

// Lives until the method has answered.
class JsonCall final : public ServerCall {
 public:
  struct Result {
    Status status;
    std::unique_ptr<Message> response;
  };

  explicit JsonCall(const std::string* body) : body_(body) {}

  bool Read(Message* request) override {
    malformed_ = ParseJsonRequest(body_->empty() ? "{}" : *body_, request);
    return malformed_.ok();
  }
  bool Write(const Message&) override { return false; }
  void OnFinish(const Status& status, Message* response) override {
    Result result{malformed_.ok() ? status : malformed_, nullptr};
    // Making JSON may take long, and this thread may have a scan's turn.
    if (result.status.ok()) {
      result.response.reset(response->New());
      response->GetReflection()->Swap(response, result.response.get());
    }
    result_.set_value(std::move(result));
    delete this;
  }
  std::future<Result> result() { return result_.get_future(); }

 private:
  const std::string* const body_;
  Status malformed_;
  std::promise<Result> result_;
};

// Returns a page's part of {"header":...,"kvs":[...],"more":...,"count":...}, for a range of several
// pages. Each has keys.
std::string RangePageJson(RangePages::Page page, bool is_first, bool is_last) {
  constexpr std::string_view kBeforeKeys = R"({"kvs":[)";
  constexpr std::string_view kAfterKeys = "]}";
  if (!is_first) page.clear_header();
  std::string text = ToJson(page);
  if (!is_first) text.replace(0, kBeforeKeys.size(), ",");
  if (!is_last) text.resize(text.size() - kAfterKeys.size());
  return text;
}

HttpAnswer AnswerRange(const HttpRequest& request, bool close, RangePages pages) {
  const StatusOr<RangePages::Page> first = pages.First();
  if (!first.ok()) return {ErrorReply(first.status(), close)};
  if (pages.is_done()) return {Reply(200, ToJson(*first), close)};
  return AnswerInPages(request, close, *first, std::move(pages),
                       {.headers = "", .page = RangePageJson, .error = [](const Status& status) {
                          return Dump(ErrorBody(status));
                        }});
}

// --- Streams ------------------------------------------------------------------------------------

// Each message is a line, and a chunk of its own: some clients read until a chunk ends with a line.
std::string Line(std::string_view field, std::string text) {
  text.insert(0, "{\"" + std::string(field) + "\":").append("}\n");
  return Chunk(std::move(text));
}

constexpr char kStreamHead[] =
    "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n"
    "X-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n";

// Turns the answers and the end of a call into pieces of an HTTP answer, one at a time. The call
// and the connection hold it, and each may end first.
class GatewayAnswers : public std::enable_shared_from_this<GatewayAnswers> {
 public:
  // `in_lines`: any number of messages may come.
  GatewayAnswers(HttpStream::OnPiece on_piece, bool in_lines)
      : on_piece_(std::move(on_piece)), in_lines_(in_lines) {}

  void Add(std::function<std::string()> to_json) {
    Push([this, to_json = std::move(to_json)]() -> HttpStream::Piece {
      std::string text = to_json();
      if (!in_lines_) return {Reply(200, text, /*close=*/true), /*is_last=*/true};
      return {(std::exchange(has_head_, true) ? "" : kStreamHead) +
              Line("result", std::move(text))};
    });
  }
  void End(const Status& status) {
    Push([this, status]() -> HttpStream::Piece {
      if (!status.ok() && !has_head_) return {ErrorReply(status, /*close=*/true), true};
      std::string text = has_head_ ? "" : kStreamHead;
      if (!status.ok()) {
        // What clients of 3.5 and of 3.6 look for.
        nlohmann::json error = ErrorBody(status);
        error.erase("error");
        error["grpc_code"] = error["code"];
        error["http_code"] = HttpStatusOf(status);
        error["http_status"] = "Error";
        text += Line("error", Dump(error));
      }
      return {text + "0\r\n\r\n", /*is_last=*/true};
    });
  }

  // The client has taken a piece.
  void Next() {
    std::unique_lock lock(mutex_);
    sending_ = false;
    taken_.notify_all();
    SendNext();
  }
  void Leave() {
    std::lock_guard lock(mutex_);
    on_piece_ = nullptr;
    taken_.notify_all();
  }
  // Waits until all pieces were taken. Returns false when the client has gone.
  bool WaitUntilTaken() {
    std::unique_lock lock(mutex_);
    taken_.wait(lock, [this] { return on_piece_ == nullptr || (pieces_.empty() && !sending_); });
    return on_piece_ != nullptr;
  }

 private:
  void Push(std::function<HttpStream::Piece()> make) {
    std::lock_guard lock(mutex_);
    pieces_.push_back(std::move(make));
    SendNext();
  }
  // Needs the mutex.
  void SendNext() {
    if (sending_ || pieces_.empty() || on_piece_ == nullptr) return;
    sending_ = true;
    // The piece is made on another thread, perhaps after the call and the connection have ended.
    on_piece_([self = shared_from_this(), make = std::move(pieces_.front())] { return make(); });
    pieces_.pop_front();
  }

  std::mutex mutex_;
  std::condition_variable taken_;
  HttpStream::OnPiece on_piece_;  // null: the client has gone
  std::deque<std::function<HttpStream::Piece()>> pieces_;
  bool sending_ = false;
  const bool in_lines_;
  bool has_head_ = false;  // used by the pieces only, which are made one after the other
};

// A call of a method that exchanges messages, or that waits for long.
class StreamAnswer final : public HttpStream {
 public:
  StreamAnswer(NodeApi* api, const Method& method, const HttpRequest& request, OnPiece on_piece) {
    std::string name(method.path.substr(1));
    name.replace(name.find('/'), 1, ".");
    const MethodDescriptor* const described =
        google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
    RAFTKV_CHECK(described != nullptr, "no such method: " + name);
    answers_ = std::make_shared<GatewayAnswers>(std::move(on_piece), described->server_streaming());
    StatusOr<RequestContext> context = ContextOf(request);
    StatusOr<std::vector<std::string>> values = SplitJson(request.body);
    std::vector<std::unique_ptr<Message>> requests;
    Status status = context.ok() ? values.status() : context.status();
    if (status.ok() && values->empty()) values->push_back("{}");
    if (status.ok() && values->size() > 1 && !described->client_streaming()) {
      status = InvalidArgument("raftkv: this call takes one request, but the body holds several");
    }
    for (size_t i = 0; status.ok() && i < values->size(); ++i) {
      requests.emplace_back(New(described->input_type()));
      status = ParseJsonRequest((*values)[i], requests.back().get());
    }
    if (!status.ok()) {
      answers_->End(status);
      return;
    }
    call_ = LocalStream::Start(
        api->local_events(), method, *std::move(context),
        [answers = answers_, type = described->output_type()](std::string message) {
          answers->Add([type, message = std::move(message)]() mutable {
            const std::unique_ptr<Message> response(New(type));
            RAFTKV_CHECK(response->ParseFromString(message), "an answer of another type");
            // Base64 takes a third more. Many watchers may be here at once, so free the bytes now.
            const size_t expected_bytes = std::exchange(message, {}).size() / 8 * 11 + 256;
            return ToJson(*response, expected_bytes);
          });
        },
        [answers = answers_, in_lines = described->server_streaming()](const Status& end) {
          // The one answer that there was has said it all.
          if (in_lines || !end.ok()) answers->End(end);
        });
    for (const auto& each : requests) call_->Send(*each);
    call_->EndRequests();
  }
  ~StreamAnswer() override {
    answers_->Leave();
    if (call_ != nullptr) call_->Cancel();
  }

  void Next() override {
    answers_->Next();
    if (call_ != nullptr) call_->Next();
  }
  std::string Heartbeat() override { return ""; }

 private:
  static Message* New(const google::protobuf::Descriptor* type) {
    return google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New();
  }

  std::shared_ptr<GatewayAnswers> answers_;
  std::shared_ptr<LocalStream> call_;
};

// A call of a method that answers with a stream from a thread that it blocks: a backup.
class BlockingStreamAnswer final : public HttpStream {
 public:
  BlockingStreamAnswer(const Method& method, const HttpRequest& request, OnPiece on_piece)
      : answers_(std::make_shared<GatewayAnswers>(std::move(on_piece), /*in_lines=*/true)) {
    StatusOr<RequestContext> context = ContextOf(request);
    if (!context.ok()) {
      answers_->End(context.status());
      return;
    }
    auto* call = new Call(answers_, &request.body);  // deletes itself in Finish
    call->context = *std::move(context);
    method.serve(call);
  }
  ~BlockingStreamAnswer() override { answers_->Leave(); }

  void Next() override { answers_->Next(); }
  std::string Heartbeat() override { return ""; }

 private:
  class Call final : public ServerCall {
   public:
    Call(std::shared_ptr<GatewayAnswers> answers, const std::string* body)
        : answers_(std::move(answers)), body_(body) {}
    bool Read(Message* request) override {
      malformed_ = ParseJsonRequest(body_->empty() ? "{}" : *body_, request);
      return malformed_.ok();
    }
    bool Write(const Message& response) override {
      answers_->Add([text = ToJson(response)] { return text; });
      return answers_->WaitUntilTaken();
    }
    void OnFinish(const Status& status, Message*) override {
      answers_->End(malformed_.ok() ? status : malformed_);
      delete this;
    }

   private:
    const std::shared_ptr<GatewayAnswers> answers_;
    const std::string* const body_;  // valid only while Method::serve runs
    Status malformed_;
  };

  const std::shared_ptr<GatewayAnswers> answers_;
};

}  // namespace

bool JsonGateway::Owns(std::string_view path) {
  return path.starts_with(kPrefixes[0]) || path.starts_with(kPrefixes[1]);
}

const Method* JsonGateway::Find(std::string_view path) const {
  const auto* const known = std::ranges::find(kPaths, CallOf(path), &GatewayPath::path);
  return known == std::end(kPaths) ? nullptr : FindMethod(api_->methods(), known->method);
}

std::string JsonGateway::RefusalBody(const HttpRefusal& refusal) {
  return Dump(ErrorBody(refusal.message, GrpcCodeOf(refusal.status)));
}

HttpWait JsonGateway::WaitsFor(const HttpRequest& head) const {
  const Method* const method = Find(PathOf(head));
  if (head.method != "POST" || method == nullptr) return HttpWait::kNothing;
  if (!method->streams && !method->serve_stream) return HttpWait::kKeys;
  const bool renews = method->path == "/etcdserverpb.Lease/LeaseKeepAlive";
  return renews ? HttpWait::kLeases : HttpWait::kEvents;
}

HttpAnswer JsonGateway::Answer(const HttpRequest& request, bool close) const {
  if (request.method == "HEAD") {
    return {Reply(Find(PathOf(request)) == nullptr ? 404 : 405, /*body=*/"", close)};
  }
  const Method* const method = Find(PathOf(request));
  if (CallOf(PathOf(request)) == "maintenance/downgrade") {
    return {ErrorReply({Code::kUnimplemented, "raftkv does not have this call"}, close)};
  }
  if (method == nullptr) {
    return {Reply(404, Dump(ErrorBody("Not Found", grpc::StatusCode::NOT_FOUND)), close)};
  }
  if (request.method != "POST") {
    return {
        Reply(405, Dump(ErrorBody("Method Not Allowed", grpc::StatusCode::UNIMPLEMENTED)), close)};
  }
  StatusOr<RequestContext> context = ContextOf(request);
  if (!context.ok()) return {ErrorReply(context.status(), close)};
  // A malformed range is refused below, like any other request.
  if (etcdserverpb::RangeRequest range;
      method->path == "/etcdserverpb.KV/Range" && ParseJsonRequest(request.body, &range).ok()) {
    return AnswerRange(request, close, {&api_->methods(), std::move(range), *std::move(context)});
  }
  auto* call = new JsonCall(&request.body);
  call->context = *std::move(context);
  std::future<JsonCall::Result> future = call->result();
  method->serve(call);
  const JsonCall::Result result = future.get();
  if (!result.status.ok()) return {ErrorReply(result.status, close)};
  return {Reply(200, ToJson(*result.response), close)};
}

std::unique_ptr<HttpStream> JsonGateway::Open(const HttpRequest& request,
                                              HttpStream::OnPiece on_piece) const {
  const Method& method = *Find(PathOf(request));
  if (method.serve_stream) {
    return std::make_unique<StreamAnswer>(api_, method, request, std::move(on_piece));
  }
  return std::make_unique<BlockingStreamAnswer>(method, request, std::move(on_piece));
}

}  // namespace raftkv::server
