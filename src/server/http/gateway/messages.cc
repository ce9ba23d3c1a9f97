#include "server/http/gateway/messages.h"

#include <google/protobuf/util/json_util.h>

#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>
#include <string_view>

#include "common/check.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

// Clients of different versions look for `error`, `message` or `code`.
nlohmann::json ErrorBody(const std::string& message, grpc::StatusCode code) {
  return {{"error", message}, {"message", message}, {"code", static_cast<int>(code)}};
}
nlohmann::json ErrorBody(const Status& status) {
  return ErrorBody(status.message(), ToGrpcCode(status));
}

std::string Dump(const nlohmann::json& body) {
  // A message may quote what the client sent, which may be any bytes.
  return body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

int HttpStatusOf(const Status& status) {
  switch (ToGrpcCode(status)) {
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
    case 404:
      return grpc::StatusCode::NOT_FOUND;
    case 408:
      return grpc::StatusCode::DEADLINE_EXCEEDED;
    case 429:
      return grpc::StatusCode::RESOURCE_EXHAUSTED;
    case 405:
    case 501:
      return grpc::StatusCode::UNIMPLEMENTED;
    case 503:
      return grpc::StatusCode::UNAVAILABLE;
    default:
      return grpc::StatusCode::INVALID_ARGUMENT;
  }
}

// Grpc-Metadata-NAME: VALUE stands for gRPC's metadata.
std::optional<std::string_view> Metadata(const HttpRequest& request, std::string_view name) {
  const std::string* value = request.Header("grpc-metadata-" + std::string(name));
  if (value == nullptr) return std::nullopt;
  return *value;
}

// Finds the end of a value without building it, which could take thirty times its text.
struct JsonSkipper final : nlohmann::json::json_sax_t {
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(int64_t) override { return true; }
  bool number_unsigned(uint64_t) override { return true; }
  bool number_float(double, const std::string&) override { return true; }
  bool string(std::string&) override { return true; }
  bool binary(binary_t&) override { return true; }
  bool start_object(size_t) override { return true; }
  bool key(std::string&) override { return true; }
  bool end_object() override { return true; }
  bool start_array(size_t) override { return true; }
  bool end_array() override { return true; }
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception& found) override {
    error = found.what();
    return false;
  }

  std::string error;
};

}  // namespace

std::string ToJson(const google::protobuf::Message& message, size_t expected_bytes) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string text;
  text.reserve(expected_bytes);
  const auto status = google::protobuf::util::MessageToJsonString(message, &text, options);
  RAFTKV_CHECK(status.ok(), "an answer has no JSON form: " + status.ToString());
  return text;
}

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
    JsonSkipper skipper;
    if (!nlohmann::json::sax_parse(in, &skipper, nlohmann::json::input_format_t::json,
                                   /*strict=*/false))
      return InvalidArgument(skipper.error);
    values.push_back(body.substr(begin, position() - begin));
  }
  return values;
}

StatusOr<RequestContext> ContextOf(const HttpRequest& request) {
  RequestContext context = CallerOf(request);
  RAFTKV_ASSIGN_OR_RETURN(context.session, ReadSession(Metadata(request, "raftkv-client"),
                                                       Metadata(request, "raftkv-sequence")));
  context.requires_leader = Metadata(request, "hasleader") == "true";
  context.write_place = request.write_place;
  if (const std::string* timeout = request.Header("grpc-timeout")) {
    const auto duration = ParseTimeout(*timeout);
    if (!duration) return InvalidArgument("Grpc-Timeout is not a number and one of HMSmun");
    context.deadline = std::chrono::system_clock::now() +
                       std::chrono::duration_cast<std::chrono::system_clock::duration>(*duration);
  }
  return context;
}

std::string GatewayError(const Status& status) { return Dump(ErrorBody(status)); }

std::string GatewayError(const HttpRefusal& refusal) {
  return Dump(ErrorBody(refusal.message, GrpcCodeOf(refusal.status)));
}

std::string GatewayStreamError(const Status& status) {
  // What clients of 3.5 and of 3.6 look for.
  nlohmann::json error = ErrorBody(status);
  error.erase("error");
  error["grpc_code"] = error["code"];
  error["http_code"] = HttpStatusOf(status);
  error["http_status"] = "Error";
  return Dump(error);
}

HttpAnswer GatewayErrorAnswer(const Status& status) {
  return JsonAnswer(HttpStatusOf(status), GatewayError(status));
}

}  // namespace raftkv::server
