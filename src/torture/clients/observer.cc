#include "torture/clients/observer.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <thread>
#include <utility>

#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/support/text.h"
#include "torture/security.h"

namespace raftkv::torture {
namespace {

using etcdserverpb::KV;
using etcdserverpb::Maintenance;
using std::chrono::milliseconds;
using std::chrono::steady_clock;
using tools::ctl::Bind;
using tools::ctl::CallResult;
using tools::ctl::Client;
using tools::ctl::Verdict;

constexpr milliseconds kAskEvery{100};

Client RootClient(const std::vector<std::string>& endpoints, milliseconds timeout) {
  return MakeClient(As::kRoot, endpoints, timeout, timeout);
}

std::string Describe(const std::vector<std::string>& endpoints,
                     const std::vector<uint32_t>& hashes) {
  std::string text;
  for (size_t i = 0; i < hashes.size(); ++i) {
    text += " " + endpoints[i] + "=" + std::to_string(hashes[i]);
  }
  return text;
}

}  // namespace

Status FromResult(const CallResult& result, const std::string& what) {
  if (result.verdict == Verdict::kDone) return Status::Ok();
  return {Code::kUnavailable, what + ": " + result.error};
}

Status Until(double seconds, const std::function<Status()>& done) {
  const auto deadline = steady_clock::now() + std::chrono::duration<double>(seconds);
  for (;;) {
    Status status = done();
    if (status.ok() || status.code() == Code::kCorruption) return status;
    if (steady_clock::now() > deadline) return {Code::kDeadlineExceeded, status.message()};
    std::this_thread::sleep_for(kAskEvery);
  }
}

Observer::Observer(std::vector<std::string> endpoints, std::vector<std::string> names,
                   bool has_power_cuts)
    : endpoints_(std::move(endpoints)), names_(std::move(names)), revisions_(has_power_cuts) {
  crew_.Start(1, [this](int) { Run(); });
}

void Observer::Run() {
  Client client = RootClient(endpoints_, milliseconds(300));
  uint64_t newest_term = 0;
  while (!crew_.is_stopping()) {
    for (size_t i = 0; i < endpoints_.size() && !crew_.is_stopping(); ++i) {
      etcdserverpb::StatusResponse response;
      const CallResult result = tools::ctl::AskStatus(&client, endpoints_[i], &response);
      if (result.verdict != Verdict::kDone) continue;
      name_of_member_[response.header().member_id()] = names_[i];
      revisions_.Add(response.header().member_id(), names_[i], response.header().revision());
      const uint64_t term = response.raftterm();
      const uint64_t leader = response.leader();
      if (leader == 0) continue;
      const auto [known, is_new] = leader_of_term_.emplace(term, leader);
      if (known->second != leader) {
        two_leaders_ = "term " + std::to_string(term) + " has two leaders, " +
                       name_of_member_[known->second] + " and " + name_of_member_[leader];
      }
      if (is_new && term > newest_term) {
        newest_term = term;
        changes_.push_back({NowNs(), name_of_member_[leader], term});
        if (changes_.back().leader.empty()) changes_.back().leader = tools::IdText(leader);
      }
    }
    std::this_thread::sleep_for(kAskEvery);
  }
}

Status WaitUntilAllServe(const std::vector<std::string>& endpoints, double seconds,
                         const std::function<Status()>& watch) {
  Client client = RootClient(endpoints, milliseconds(3000));
  const auto begin = steady_clock::now();
  for (const std::string& endpoint : endpoints) {
    const std::chrono::duration<double> spent = steady_clock::now() - begin;
    Status watched;
    const Status serves = Until(seconds - spent.count(), [&]() -> Status {
      watched = watch();
      if (!watched.ok()) return Status::Ok();
      etcdserverpb::RangeRequest request;
      request.set_key("torture");
      etcdserverpb::RangeResponse response;
      return FromResult(client.Probe(endpoint, Bind<KV>(&KV::Stub::Range, request, &response)),
                        endpoint + " does not serve");
    });
    RAFTKV_RETURN_IF_ERROR(watched);
    RAFTKV_RETURN_IF_ERROR(serves);
  }
  return Status::Ok();
}

Status CompareHashes(const std::vector<std::string>& endpoints, double seconds) {
  Client client = RootClient(endpoints, milliseconds(5000));
  etcdserverpb::RangeRequest range;
  range.set_key("torture");
  etcdserverpb::RangeResponse newest;
  RAFTKV_RETURN_IF_ERROR(Until(seconds, [&] {
    return tools::ctl::CallStatus(client.Read(Bind<KV>(&KV::Stub::Range, range, &newest)));
  }));
  etcdserverpb::HashKVRequest request;
  request.set_revision(newest.header().revision());
  std::vector<uint32_t> hashes;
  for (const std::string& endpoint : endpoints) {
    // One that is behind refuses a revision it does not have yet.
    RAFTKV_RETURN_IF_ERROR(Until(seconds, [&]() -> Status {
      etcdserverpb::HashKVResponse response;
      const CallResult result =
          client.Probe(endpoint, Bind<Maintenance>(&Maintenance::Stub::HashKV, request, &response));
      if (result.verdict == Verdict::kDone) hashes.push_back(response.hash());
      return FromResult(result, endpoint + " has no hash");
    }));
  }
  if (std::ranges::count(hashes, hashes[0]) == std::ssize(hashes)) return Status::Ok();
  return {Code::kCorruption, "the nodes hold different data at revision " +
                                 std::to_string(request.revision()) + ":" +
                                 Describe(endpoints, hashes)};
}

}  // namespace raftkv::torture
