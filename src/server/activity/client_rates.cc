#include "server/activity/client_rates.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/formats/terminal.h"

namespace raftkv::server {
namespace {

// A client that has been quiet may use so much of its rate at once.
constexpr std::chrono::seconds kRateBurst{1};

Status RateRefusal(const raftkvpb::ClientLimit& limit) {
  std::string rates;
  if (limit.requests_per_second() > 0)
    rates = fmt::format("{} requests", limit.requests_per_second());
  if (limit.bytes_per_second() > 0)
    rates += fmt::format("{}{} bytes", rates.empty() ? "" : " and ", limit.bytes_per_second());
  return {Code::kResourceExhausted,
          fmt::format("raftkv: too many requests: {} is limited to {} per second; send less, or "
                      "ask an operator to change that with 'raftkvctl limit'",
                      DescribeClient(limit.kind(), limit.name()), rates)};
}

}  // namespace

std::string_view NameByKind(const rpc::ConnectionOwner& client, raftkvpb::ClientLimit::Kind kind) {
  if (kind == raftkvpb::ClientLimit::USER) return client.user;
  if (kind == raftkvpb::ClientLimit::CERTIFICATE) return client.certificate;
  // A port that serves both versions of IP sees 10.0.0.7 as [::ffff:10.0.0.7].
  constexpr std::string_view kMapped = "[::ffff:";
  const std::string_view host = client.host;
  if (!host.starts_with(kMapped) || host.find('.') == std::string_view::npos) return host;
  return host.substr(kMapped.size(), host.size() - kMapped.size() - 1);
}

std::string DescribeClient(raftkvpb::ClientLimit::Kind kind, std::string_view name) {
  const char* const what = kind == raftkvpb::ClientLimit::USER          ? "the user "
                           : kind == raftkvpb::ClientLimit::CERTIFICATE ? "the certificate "
                                                                        : "the address ";
  return what + EscapeControls(std::string(name));
}

ClientRates::Rate::Rate(const raftkvpb::ClientLimit& own_limit)
    : limit(own_limit),
      requests(limit.requests_per_second(), kRateBurst),
      bytes(limit.bytes_per_second(), kRateBurst) {}

uint64_t ClientRates::Rate::WaitingBytes(Time now) {
  for (; !waiting.empty() && waiting.begin()->first <= now; waiting.erase(waiting.begin()))
    waiting_bytes -= waiting.begin()->second;
  return waiting_bytes;
}

bool ClientRates::SetLimits(const Limits& limits) {
  const size_t removed = std::erase_if(rates_, [&limits](const auto& each) {
    const auto found = limits.find(each.first);
    const raftkvpb::ClientLimit& old = each.second.limit;
    return found == limits.end() ||
           found->second.requests_per_second() != old.requests_per_second() ||
           found->second.bytes_per_second() != old.bytes_per_second();
  });
  const bool has_changed = removed > 0 || rates_.size() != limits.size();
  for (const auto& [client, limit] : limits) rates_.try_emplace(client, limit);
  return has_changed;
}

std::vector<ClientRates::Rate*> ClientRates::RatesOf(const rpc::ConnectionOwner& client) {
  using Limit = raftkvpb::ClientLimit;
  std::vector<Rate*> rates;
  for (const Limit::Kind kind : {Limit::USER, Limit::CERTIFICATE, Limit::ADDRESS}) {
    const auto found = rates_.find({kind, std::string(NameByKind(client, kind))});
    if (found != rates_.end()) rates.push_back(&found->second);
  }
  return rates;
}

std::vector<raftkvpb::ClientLimit> ClientRates::LimitsOf(const rpc::ConnectionOwner& client) {
  std::vector<raftkvpb::ClientLimit> limits;
  for (const Rate* const rate : RatesOf(client)) limits.push_back(rate->limit);
  return limits;
}

StatusOr<ClientRates::Turn> ClientRates::Admit(const rpc::ConnectionOwner& client,
                                               const Arrival& call, Time now) {
  const std::vector<Rate*> rates = RatesOf(client);
  const uint64_t memory = kCallBytes + call.request_bytes;
  Turn turn;
  for (Rate* const rate : rates) {
    const Duration wait = std::max(rate->requests.Debt(now), rate->bytes.Debt(now));
    const uint64_t waiting = rate->WaitingBytes(now);
    const bool has_room = waiting == 0 || waiting + memory <= call.waiting_bytes_max;
    if (wait > Duration(0) && (wait > kWaitMax || wait >= call.patience || !has_room))
      return RateRefusal(rate->limit);
    turn.wait = std::max(turn.wait, wait);
    // Without this guess, many large reads would begin together before the first is counted.
    if (!call.is_stream) {
      turn.prepaid_bytes = std::max(
          turn.prepaid_bytes, std::min(rate->usual_response_bytes, rate->limit.bytes_per_second()));
    }
  }
  for (Rate* const rate : rates) {
    rate->requests.Take(1, now);
    rate->bytes.Take(call.request_bytes + turn.prepaid_bytes, now);
    if (turn.wait == Duration(0)) continue;
    rate->waiting.emplace(now + turn.wait, memory);
    rate->waiting_bytes += memory;
  }
  return turn;
}

ClientRates::Duration ClientRates::Charge(const rpc::ConnectionOwner& client, uint64_t bytes,
                                          Time now) {
  Duration wait{0};
  for (Rate* const rate : RatesOf(client)) wait = std::max(wait, rate->bytes.Take(bytes, now));
  return wait;
}

void ClientRates::Settle(const rpc::ConnectionOwner& client, uint64_t prepaid_bytes,
                         uint64_t response_bytes) {
  for (Rate* const rate : RatesOf(client)) {
    rate->bytes.GiveBack(prepaid_bytes);
    rate->usual_response_bytes = (3 * rate->usual_response_bytes + response_bytes) / 4;
  }
}

}  // namespace raftkv::server
