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
std::string ListJson(bool with_values, const RangePages::Page& page, bool is_first, bool is_last) {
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

Status ListKeys(const Methods* methods, const Target& target, httplib::Response& response) {
  RAFTKV_ASSIGN_OR_RETURN(etcdserverpb::RangeRequest range, ParseListQuery(target));
  const auto to_json = std::bind_front(ListJson, /*with_values=*/!range.keys_only());
  HttpExchange& exchange = CurrentExchange();
  RequestContext context = CallerOf(*exchange.request);
  context.client_left = exchange.request->client_left.get();
  RangePages pages(methods, std::move(range), std::move(context));
  RAFTKV_ASSIGN_OR_RETURN(const RangePages::Page first, pages.First());
  const std::string revision = std::to_string(first.header().revision());
  if (pages.is_done()) {
    response.set_header("X-Raftkv-Revision", revision);
    response.set_content(to_json(first, /*is_first=*/true, /*is_last=*/true), "application/json");
    return Status::Ok();
  }
  exchange.answer =
      AnswerInPages(first, std::move(pages),
                    {.headers = "Accept-Ranges: none\r\nX-Raftkv-Revision: " + revision + "\r\n",
                     .page = to_json,
                     .error = [](const Status& status) { return ErrorJson(RefusalOf(status)); }});
  return Status::Ok();
}

}  // namespace raftkv::server
