// Each list gets one empty element before the other fields are written as JSON. The real elements
// then take its place in the text. Nothing else can look like it, because keys and values are absent.
#include "server/http/gateway/long_json.h"

#include <string>
#include <string_view>
#include <utility>

#include "common/check.h"
#include "rpc.pb.h"
#include "server/http/gateway/messages.h"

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

// `opening` is the text before each empty element, which is {} or "".
template <typename Response>
LongText FillLists(std::string_view json, std::string_view opening,
                   std::vector<EncodedMessage> lists) {
  constexpr size_t kEmptyElementBytes = 2;
  LongText text(ElementsAsJson<Response>);
  for (EncodedMessage& list : lists) {
    if (list.size() == 0) continue;
    const size_t found = json.find(opening);
    RAFTKV_CHECK(found != std::string_view::npos, "a response has no place for a list");
    text.Add(std::string(json.substr(0, found + opening.size())), std::move(list));
    json.remove_prefix(found + opening.size() + kEmptyElementBytes);
  }
  text.Add(std::string(json));
  return text;
}

void FindRanges(etcdserverpb::TxnResponse* txn, std::vector<etcdserverpb::RangeResponse*>* ranges) {
  for (etcdserverpb::ResponseOp& op : *txn->mutable_responses()) {
    if (op.has_response_range()) ranges->push_back(op.mutable_response_range());
    if (op.has_response_txn()) FindRanges(op.mutable_response_txn(), ranges);
  }
}

}  // namespace

LongText ResponseAsJson(google::protobuf::Message* rest, std::vector<EncodedMessage> lists) {
  using etcdserverpb::LeaseTimeToLiveResponse;
  using etcdserverpb::RangeResponse;
  if (auto* lease = dynamic_cast<LeaseTimeToLiveResponse*>(rest)) {
    if (lists.at(0).size() > 0) lease->add_keys();
    return FillLists<LeaseTimeToLiveResponse>(ToJson(*rest), R"("keys":[)", std::move(lists));
  }
  std::vector<RangeResponse*> ranges;
  if (auto* txn = dynamic_cast<etcdserverpb::TxnResponse*>(rest)) {
    FindRanges(txn, &ranges);
  } else {
    ranges.push_back(static_cast<RangeResponse*>(rest));
  }
  for (size_t i = 0; i < ranges.size(); ++i) {
    if (lists.at(i).size() > 0) ranges[i]->add_kvs();
  }
  return FillLists<RangeResponse>(ToJson(*rest), R"("kvs":[)", std::move(lists));
}

LongText EventsAsJsonLine(EncodedMessage message) {
  etcdserverpb::WatchResponse rest;
  const bool is_valid = rest.ParseFromString(std::exchange(message.head, {}));
  RAFTKV_CHECK(is_valid, "the Watch method answers with something else");
  rest.add_events();
  return FillLists<etcdserverpb::WatchResponse>(R"({"result":)" + ToJson(rest) + "}\n",
                                                R"("events":[)", {std::move(message)});
}

}  // namespace raftkv::server
