#include "sim/clients/list_clients.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "common/formats/message_text.h"
#include "sim/judges/checker.h"
#include "sim/units.h"

namespace raftkv::sim {
namespace {

// The other clients use too few keys to make spans of. These come after theirs.
constexpr uint64_t kListedKeys = 16;

std::string ListedKey(uint64_t number) { return fmt::format("m{:02}", number); }

// Returns what is wrong with the answer to a range in key order, or "".
std::string CheckRange(const KeyHistory& history, const etcdserverpb::RangeRequest& range,
                       const etcdserverpb::RangeResponse& response) {
  const int64_t at = range.revision() > 0 ? range.revision() : response.header().revision();
  const bool is_bounded = range.range_end() != std::string(1, '\0');
  etcdserverpb::RangeResponse expected;
  *expected.mutable_header() = response.header();
  for (const std::string& key : history.Keys()) {
    if (key < range.key() || (is_bounded && key >= range.range_end())) continue;
    const KeyChange* const change = history.Find(key, at);
    if (change == nullptr || !change->value) continue;
    expected.set_count(expected.count() + 1);
    if (range.count_only()) continue;
    if (range.limit() > 0 && expected.kvs_size() == range.limit()) {
      expected.set_more(true);
      continue;
    }
    mvccpb::KeyValue* const kv = expected.add_kvs();
    *kv = change->ToKeyValue();
    if (range.keys_only()) kv->clear_value();
  }
  if (expected.SerializeAsString() == response.SerializeAsString()) return "";
  return fmt::format(
      "the range {{{}}} at revision {} counted {} keys and gave {}, instead of {} and {}, or gave "
      "other keys or values",
      MessageText(range), at, response.count(), response.kvs_size(), expected.count(),
      expected.kvs_size());
}

}  // namespace

void ListClients::Start() {
  if (world_->plan().has_lists) world_->At(rng_.Below(kSecond), [this] { Act(); });
}

bool ListClients::AreBusy() const {
  return std::ranges::any_of(
      asked_, [](const auto& each) { return each.second.host->epoch() == each.second.epoch; });
}

void ListClients::Act() {
  if (is_stopped_) return;
  world_->At(rng_.Below(2 * kSecond), [this] { Act(); });
  for (int i = 0; i < 2; ++i) {
    world_->At(rng_.Below(300 * kMillisecond), [this] { ChangeKeys(); });
  }
  // Most lists go to the same node, so that they find the spans of earlier ones.
  if (target_ == nullptr || !hosts_.Runs(*target_) || rng_.Percent(10)) {
    target_ = hosts_.Any(&rng_);
  }
  if (!hosts_.Runs(*target_)) return;
  for (uint64_t lists = rng_.Between(1, 4); lists > 0; --lists) List(target_);
}

// Creates or deletes a few neighbouring keys. Nobody waits for the answer.
void ListClients::ChangeKeys() {
  Host* const leader = hosts_.Leader();
  if (leader == nullptr || is_stopped_) return;
  const uint64_t first = rng_.Below(kListedKeys);
  const uint64_t end = std::min(kListedKeys, first + rng_.Between(1, 5));
  std::string_view path = kTxnCall;
  std::string body;
  if (rng_.Percent(65)) {
    etcdserverpb::TxnRequest txn;
    for (uint64_t number = first; number < end; ++number) {
      etcdserverpb::PutRequest* const put = txn.add_success()->mutable_request_put();
      put->set_key(ListedKey(number));
      put->set_value(requests_->NewValue());
    }
    body = txn.SerializeAsString();
  } else {
    etcdserverpb::DeleteRangeRequest remove;
    remove.set_key(ListedKey(first));
    remove.set_range_end(ListedKey(end));
    body = remove.SerializeAsString();
    path = kDeleteCall;
  }
  hosts_.On(leader, 0, [this, leader, path, body = std::move(body)] {
    leader->node.Call({world_->NewId(), path, body});
  });
}

etcdserverpb::RangeRequest ListClients::ChooseRange(int64_t revision) {
  etcdserverpb::RangeRequest range;
  range.set_key(rng_.Percent(50) ? "k" : ListedKey(rng_.Below(kListedKeys / 2)));
  range.set_range_end(rng_.Percent(50) ? std::string(1, '\0')
                                       : ListedKey(rng_.Between(kListedKeys / 2, kListedKeys)));
  range.set_serializable(rng_.Percent(70));
  if (rng_.Percent(70)) range.set_limit(static_cast<int64_t>(rng_.Between(1, 4)));
  range.set_count_only(rng_.Percent(25));
  range.set_keys_only(rng_.Percent(25));
  if (rng_.Percent(40)) {
    range.set_revision(std::max<int64_t>(1, revision - static_cast<int64_t>(rng_.Below(30))));
  }
  return range;
}

void ListClients::List(Host* host) {
  const etcdserverpb::RangeRequest range = ChooseRange(host->node.store().revision());
  const uint64_t request = requests_->Expect([this, host, range](const Answer& answer) {
    asked_.erase(answer.request);
    TakeAnswer(*host, range, answer);
  });
  asked_[request] = {host, host->epoch()};
  hosts_.On(host, 0, [host, request, range, connection = rng_.Between(1, 3)] {
    host->node.Call({request, kRangeCall, range.SerializeAsString(), "root", {}, connection});
  });
  if (rng_.Percent(10)) {
    hosts_.On(host, rng_.Below(100 * kMillisecond),
              [host, request] { host->node.services().front().Cancel(request); });
  }
}

void ListClients::TakeAnswer(const Host& host, const etcdserverpb::RangeRequest& range,
                             const Answer& answer) {
  counts_.cancelled += answer.status.code() == Code::kCancelled;
  etcdserverpb::RangeResponse response;
  if (!answer.status.ok() || !response.ParseFromString(answer.response)) return;
  if (world_->is_traced()) {
    world_->Trace(fmt::format("{} counts {} keys for {{{}}}", host.node.name(), response.count(),
                              MessageText(range)));
  }
  if (const std::string wrong = CheckRange(*history_, range, response); !wrong.empty()) {
    throw Violation(host.node.name() + ": " + wrong);
  }
  ++counts_.checked;
  counts_.overtaken += answer.was_overtaken;
}

}  // namespace raftkv::sim
