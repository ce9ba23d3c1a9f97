#include "server/admission/client_rates.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/formats/terminal.h"

namespace raftkv::server {
namespace {

// A client that has been quiet may use so much of its rate at once.
constexpr std::chrono::seconds kRateBurst{1};

Status RateRefusal(const raftkvpb::ClientLimit& limit) {
  return {Code::kResourceExhausted,
          fmt::format("raftkv: too many requests: {} is limited to {}; send less, or ask an "
                      "operator to change that with 'raftkvctl limit'",
                      DescribeClient(limit.kind(), limit.name()), DescribeRates(limit))};
}

}  // namespace

std::string DescribeRates(const raftkvpb::ClientLimit& limit) {
  const auto count = [](uint64_t number, const char* unit) {
    return number == 0 ? "" : fmt::format("{} {}{}", number, unit, number == 1 ? "" : "s");
  };
  const std::string requests = count(limit.requests_per_second(), "request");
  const std::string bytes = count(limit.bytes_per_second(), "byte");
  return requests + (requests.empty() || bytes.empty() ? "" : " and ") + bytes + " per second";
}

std::string_view NameByKind(const rpc::ConnectionOwner& client, raftkvpb::ClientLimit::Kind kind) {
  if (kind == raftkvpb::ClientLimit::USER) return client.user;
  if (kind == raftkvpb::ClientLimit::CERTIFICATE) return client.certificate;
  // A port that serves both versions of IP sees 10.0.0.7 as [::ffff:10.0.0.7].
  constexpr std::string_view kMapped = "[::ffff:";
  const std::string_view host = client.host;
  if (!host.starts_with(kMapped) || !host.contains('.')) return host;
  return host.substr(kMapped.size(), host.size() - kMapped.size() - 1);
}

std::string DescribeClient(raftkvpb::ClientLimit::Kind kind, std::string_view name) {
  const char* const what = kind == raftkvpb::ClientLimit::USER          ? "the user "
                           : kind == raftkvpb::ClientLimit::CERTIFICATE ? "the certificate "
                                                                        : "the address ";
  return what + EscapeControls(std::string(name));
}

ClientRates::Buckets::Buckets(const raftkvpb::ClientLimit& limit)
    : requests(limit.requests_per_second(), kRateBurst),
      bytes(limit.bytes_per_second(), kRateBurst) {}

ClientRates::Rate::Rate(const raftkvpb::ClientLimit& own_limit, uint64_t own_version)
    : limit(own_limit), version(own_version) {}

uint64_t ClientRates::Rate::WaitingBytes(Time now) {
  for (; !waiting.empty() && waiting.begin()->first <= now; waiting.erase(waiting.begin()))
    waiting_bytes -= waiting.begin()->second;
  return waiting_bytes;
}

void ClientRates::SetLimits(const Limits& limits) {
  std::erase_if(rates_, [&limits](const auto& each) {
    const auto found = limits.find(each.first);
    const raftkvpb::ClientLimit& old = each.second.limit;
    return found == limits.end() ||
           found->second.requests_per_second() != old.requests_per_second() ||
           found->second.bytes_per_second() != old.bytes_per_second();
  });
  for (const auto& [client, limit] : limits) rates_.try_emplace(client, limit, ++versions_);
}

uint64_t ClientRates::VersionOf(const rpc::ConnectionOwner& client) {
  constexpr uint64_t kOddFactor = 0x9e3779b97f4a7c15U;
  uint64_t version = 0;
  for (const Rate* const rate : RatesOf(client)) version = version * kOddFactor + rate->version;
  return version;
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
    const Duration wait = (call.is_deletion ? rate->vain : rate->usual).Debt(now);
    const uint64_t waiting = rate->WaitingBytes(now);
    const bool has_room = waiting == 0 || waiting + memory <= call.waiting_bytes_max;
    if (wait > Duration(0) && (wait > kWaitMax || wait >= call.patience || !has_room))
      return RateRefusal(rate->limit);
    turn.wait = std::max(turn.wait, wait);
    // Without this guess, many large reads would begin together before the first is counted.
    if (!call.is_stream && !call.is_deletion) {
      turn.prepaid_bytes = std::max(
          turn.prepaid_bytes, std::min(rate->usual_response_bytes, rate->limit.bytes_per_second()));
    }
  }
  for (Rate* const rate : rates) {
    if (!call.is_deletion) rate->usual.TakeCall(call.request_bytes + turn.prepaid_bytes, now);
    if (turn.wait == Duration(0)) continue;
    rate->waiting.emplace(now + turn.wait, memory);
    rate->waiting_bytes += memory;
  }
  return turn;
}

ClientRates::Duration ClientRates::Charge(const rpc::ConnectionOwner& client, uint64_t bytes,
                                          Time now) {
  Duration wait{0};
  for (Rate* const rate : RatesOf(client))
    wait = std::max(wait, rate->usual.bytes.Take(bytes, now));
  return wait;
}

ClientRates::Duration ClientRates::AdmitWithinStream(const rpc::ConnectionOwner& client,
                                                     uint64_t request_bytes, Time now) {
  Duration wait{0};
  for (Rate* const rate : RatesOf(client)) {
    wait = std::max(wait, rate->usual.Debt(now));
    rate->usual.TakeCall(request_bytes, now);
  }
  return wait;
}

void ClientRates::ChargeVainDeletion(const rpc::ConnectionOwner& client, uint64_t bytes, Time now) {
  for (Rate* const rate : RatesOf(client)) rate->vain.TakeCall(bytes, now);
}

void ClientRates::Settle(const rpc::ConnectionOwner& client, uint64_t prepaid_bytes,
                         uint64_t response_bytes) {
  for (Rate* const rate : RatesOf(client)) {
    rate->usual.bytes.GiveBack(prepaid_bytes);
    rate->usual_response_bytes = (3 * rate->usual_response_bytes + response_bytes) / 4;
  }
}

}  // namespace raftkv::server
