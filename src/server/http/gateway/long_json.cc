// Each list gets one empty element before the other fields are written as JSON. The real elements
// then take its place in the text. Nothing else can look like it, because a real element has a key.
#include "server/http/gateway/long_json.h"

#include <string>
#include <string_view>
#include <utility>

#include "common/check.h"
#include "rpc.pb.h"
#include "server/http/gateway/messages.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {
namespace {

template <typename Response>
std::string ElementsAsJson(std::string_view elements) {
  Response response;
  const bool is_valid = response.ParseFromArray(elements.data(), static_cast<int>(elements.size()));
  RAFTKV_CHECK(is_valid, "a list of another type");
  std::string text = ToJson(response, elements.size() / 8 * 11 + 256);
  text.resize(text.rfind(']'));
  text.erase(0, text.find('[') + 1);
  return text;
}

// A put's previous version has the same field number as the keys of a range.
std::string KeysAsJson(std::string_view elements) {
  using etcdserverpb::DeleteRangeResponse;
  return elements.front() >> 3 == DeleteRangeResponse::kPrevKvsFieldNumber
             ? ElementsAsJson<DeleteRangeResponse>(elements)
             : ElementsAsJson<etcdserverpb::RangeResponse>(elements);
}

// Each of `places` is the text that ends with the empty element of one list, which is {} or "".
LongText FillLists(std::string_view json, const std::vector<std::string_view>& places,
                   std::vector<EncodedMessage> lists, LongText::Format format) {
  constexpr size_t kEmptyElementBytes = 2;
  LongText text(std::move(format));
  for (size_t i = 0; i < lists.size(); ++i) {
    if (lists[i].size() == 0) continue;
    const size_t found = json.find(places.at(i));
    RAFTKV_CHECK(found != std::string_view::npos, "a response has no place for a list");
    const size_t end = found + places[i].size();
    text.Add(std::string(json.substr(0, end - kEmptyElementBytes)), std::move(lists[i]));
    json.remove_prefix(end);
  }
  text.Add(std::string(json));
  return text;
}

std::string_view AddEmptyElement(etcdserverpb::RangeResponse* range) {
  range->add_kvs();
  return R"("kvs":[{})";
}

std::string_view AddEmptyElement(etcdserverpb::PutResponse* put) {
  put->mutable_prev_kv();
  return R"("prev_kv":{})";
}

std::string_view AddEmptyElement(etcdserverpb::DeleteRangeResponse* deletion) {
  deletion->add_prev_kvs();
  return R"("prev_kvs":[{})";
}

}  // namespace

static LongText ResponseAsJson(google::protobuf::Message* rest, std::vector<EncodedMessage> lists) {
  using etcdserverpb::LeaseTimeToLiveResponse;
  if (auto* lease = dynamic_cast<LeaseTimeToLiveResponse*>(rest)) {
    if (lists.at(0).size() > 0) lease->add_keys();
    return FillLists(ToJson(*rest), {R"("keys":["")"}, std::move(lists),
                     ElementsAsJson<LeaseTimeToLiveResponse>);
  }
  std::vector<std::string_view> places;
  const auto add_places = [&](auto* response) {
    if (response == nullptr) return;
    store::ForEachOperation(response, [&](auto* operation) {
      places.push_back(lists.at(places.size()).size() > 0 ? AddEmptyElement(operation) : "");
    });
  };
  add_places(dynamic_cast<etcdserverpb::TxnResponse*>(rest));
  add_places(dynamic_cast<etcdserverpb::RangeResponse*>(rest));
  add_places(dynamic_cast<etcdserverpb::PutResponse*>(rest));
  add_places(dynamic_cast<etcdserverpb::DeleteRangeResponse*>(rest));
  return FillLists(ToJson(*rest), places, std::move(lists), KeysAsJson);
}

PieceQueue::Make AnswerLater(AnyResponse* response) {
  const std::shared_ptr<google::protobuf::Message> fields(response->fields()->New());
  fields->GetReflection()->Swap(response->fields(), fields.get());
  return [fields, lists = response->TakeLists()](bool) mutable {
    if (lists.empty()) return JsonAnswer(200, ToJson(*fields));
    HttpAnswer answer =
        AnswerInParts(ResponseAsJson(fields.get(), std::move(lists)), HttpAnswer::End::kComplete);
    answer.head = HttpHead{200, kJsonFields};
    return answer;
  };
}

LongText EventsAsJsonLine(EncodedMessage message) {
  etcdserverpb::WatchResponse rest;
  const bool is_valid = rest.ParseFromString(std::exchange(message.head, {}));
  RAFTKV_CHECK(is_valid, "the Watch method answers with something else");
  rest.add_events();
  return FillLists(R"({"result":)" + ToJson(rest) + "}\n", {R"("events":[{})"},
                   {std::move(message)}, ElementsAsJson<etcdserverpb::WatchResponse>);
}

}  // namespace raftkv::server
