#include "server/http/rest_list.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "common/percent.h"
#include "server/http/http_json.h"
#include "server/http/http_library.h"
#include "server/http/range_answer.h"

namespace raftkv::server {
namespace {

constexpr int64_t kListLimitDefault = 100;
constexpr int64_t kListLimitMax = 10'000;

StatusOr<etcdserverpb::RangeRequest> ParseListQuery(const Target& target) {
  RAFTKV_RETURN_IF_ERROR(RefuseUnknownParameters(
      target, {"prefix", "limit", "after", "revision", "consistency", "keys_only"}));
  KeyRange keys = KeysWithPrefix(TextParameter(target, "prefix"));
  // A page starts just behind the last one's last key.
  if (const std::string after = TextParameter(target, "after"); !after.empty()) {
    keys.begin = std::max(keys.begin, after + '\0');
  }
  etcdserverpb::RangeRequest range;
  range.set_key(std::move(keys.begin));
  range.set_range_end(std::move(keys.end));
  RAFTKV_ASSIGN_OR_RETURN(const int64_t limit, NumberParameter(target, "limit", kListLimitDefault));
  if (limit < 1 || limit > kListLimitMax) {
    return InvalidArgument("limit is a number from 1 to " + std::to_string(kListLimitMax));
  }
  range.set_limit(limit);
  range.set_skip_count(true);
  RAFTKV_ASSIGN_OR_RETURN(const int64_t revision, NumberParameter(target, "revision", 0));
  range.set_revision(revision);
  RAFTKV_ASSIGN_OR_RETURN(const bool serializable, SerializableParameter(target));
  range.set_serializable(serializable);
  RAFTKV_ASSIGN_OR_RETURN(const bool keys_only, BoolParameter(target, "keys_only"));
  range.set_keys_only(keys_only);
  return range;
}

// Returns a page's part of {"kvs":[...],"more":...,"next":...,"revision":...}.
std::string ListJson(bool with_values, const etcdserverpb::RangeResponse& page, bool is_first,
                     bool is_last) {
  std::string text = is_first ? R"({"kvs":[)" : "";
  for (int i = 0; i < page.kvs_size(); ++i) {
    if (i > 0 || !is_first) text += ',';
    text += KeyJson(page.kvs(i), with_values).dump();
  }
  if (!is_last) return text;
  nlohmann::json rest{{"more", page.more()}, {"revision", page.header().revision()}};
  if (page.more()) rest["next"] = PercentEncode(page.kvs(page.kvs_size() - 1).key());
  return std::move(text) + "]," + rest.dump().substr(1) + "\n";
}

}  // namespace

Status ListKeys(const Methods* methods, const Target& target) {
  RAFTKV_ASSIGN_OR_RETURN(const etcdserverpb::RangeRequest range, ParseListQuery(target));
  HttpExchange& exchange = CurrentExchange();
  RequestContext context = CallerOf(*exchange.request);
  context.client_left = exchange.request->client_left.get();
  const auto fields = [](const etcdserverpb::ResponseHeader& header) {
    return "Accept-Ranges: none\r\nX-Raftkv-Revision: " + std::to_string(header.revision()) +
           "\r\n";
  };
  const RangeFormat format{
      .page = std::bind_front(ListJson, /*with_values=*/!range.keys_only()),
      .error = [](const Status& status) { return ErrorJson(RefusalOf(status)); },
      .fields = fields};
  RAFTKV_ASSIGN_OR_RETURN(exchange.answer, AnswerRange(methods, range, std::move(context), format));
  return Status::Ok();
}

}  // namespace raftkv::server
