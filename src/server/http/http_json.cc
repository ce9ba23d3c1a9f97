#include "server/http/http_json.h"

#include "common/errors/reason.h"
#include "common/formats/base64.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {

using nlohmann::json;

std::string ErrorJson(const HttpRefusal& error) {
  const json body{{"error", {{"code", error.code}, {"message", error.message}}}};
  // A message may quote what the client sent, which may be any bytes.
  return body.dump(-1, ' ', false, json::error_handler_t::replace);
}

HttpRefusal RefusalOf(const Status& status) {
  // To log in again, gRPC clients go by etcd's error texts, and HTTP clients by the status 401.
  const bool must_log_in =
      status.reason() == Reason::kUserEmpty || status.reason() == Reason::kAuthOldRevision;
  const Code code = must_log_in ? Code::kUnauthenticated : status.code();
  return {ToHttpStatus(code), std::string(CodeName(code)), status.message()};
}

json KeyJson(const mvccpb::KeyValue& kv, bool with_value) {
  json item{{"key", ToBase64(kv.key())},
            {"create_revision", kv.create_revision()},
            {"mod_revision", kv.mod_revision()},
            {"version", kv.version()}};
  // Text, because JavaScript's numbers don't hold so many digits.
  if (kv.lease() != 0) item["lease"] = std::to_string(kv.lease());
  if (with_value) item["value"] = ToBase64(kv.value());
  return item;
}

}  // namespace raftkv::server
