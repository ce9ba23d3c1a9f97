#include "server/http/rest_decode.h"

#include <mutex>
#include <utility>

#include "decode/decoder.h"
#include "rpc.pb.h"

namespace raftkv::server {
namespace {

// `parameter` names the revision.
StatusOr<mvccpb::KeyValue> ReadToDecode(const Methods& methods, const Target& target,
                                        const RequestContext& caller, const char* parameter) {
  etcdserverpb::RangeRequest range;
  range.set_key(TextParameter(target, "key"));
  RAFTKV_ASSIGN_OR_RETURN(const int64_t revision, NumberParameter(target, parameter, 0));
  range.set_revision(revision);
  RAFTKV_ASSIGN_OR_RETURN(const bool serializable, SerializableParameter(target));
  range.set_serializable(serializable);
  auto [status, answer] =
      Ask<etcdserverpb::RangeResponse>(methods, "/etcdserverpb.KV/Range", std::move(range), caller);
  RAFTKV_RETURN_IF_ERROR(status);
  if (answer.kvs().empty()) return Status(Code::kNotFound, "key not found");
  return std::move(*answer.mutable_kvs(0));
}

}  // namespace

StatusOr<std::string> DecodeKey(const Methods& methods, const Target& target,
                                const RequestContext& caller) {
  RAFTKV_RETURN_IF_ERROR(
      RefuseUnknownParameters(target, {"key", "revision", "from", "show_secrets", "consistency"}));
  RAFTKV_ASSIGN_OR_RETURN(const bool shows_secrets, BoolParameter(target, "show_secrets"));
  RAFTKV_ASSIGN_OR_RETURN(const auto kv, ReadToDecode(methods, target, caller, "revision"));
  const bool compares = target.query.contains("from");
  mvccpb::KeyValue before;
  if (compares) {
    RAFTKV_ASSIGN_OR_RETURN(before, ReadToDecode(methods, target, caller, "from"));
  }

  // A tree takes many times the memory of its value, so only one request has any, and they are
  // smaller than in the tools.
  constexpr size_t kServedFieldsMax = 20'000;
  static std::mutex one_at_a_time;
  const std::lock_guard lock(one_at_a_time);
  const auto with_text = [](const auto& result) {
    decode::Tree body = result.Json();
    body["text"] = result.Text();
    return body.dump() + "\n";
  };
  const decode::Decoder decoder(shows_secrets, kServedFieldsMax);
  return compares ? with_text(decoder.Compare(before.value(), kv.value()))
                  : with_text(decoder.Decode(kv.value(), kv.mod_revision()));
}

}  // namespace raftkv::server
