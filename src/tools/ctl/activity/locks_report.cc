// Implements `locks`: adds to each lock who renews its leases, and how long the holder's has left.
#include <fmt/core.h>

#include <map>
#include <optional>

#include "tools/ctl/activity/questions.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/activity/reports.h"
#include "tools/ctl/call.h"
#include "tools/support/columns.h"
#include "tools/support/text.h"
#include "tools/support/usage_text.h"

namespace raftkv::tools::ctl {
namespace {

// A lock is worth showing without these, so a failure only leaves them out.
struct LockDetails {
  std::map<int64_t, raftkvpb::ClientName> clients;  // by lease
  std::map<int64_t, int64_t> seconds_left;
};

LockDetails AskLockDetails(Client* client, const raftkvpb::LocksResponse& response) {
  constexpr size_t kLeasesMax = 1000;  // the server's limit
  LockDetails details;
  std::vector<int64_t> leases;
  for (const raftkvpb::HeldLock& lock : response.locks()) {
    if (lock.holder().lease() != 0) leases.push_back(lock.holder().lease());
  }
  for (const int64_t lease : leases) {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(lease);
    const auto left =
        CallRead<etcdserverpb::Lease>(client, &etcdserverpb::Lease::Stub::LeaseTimeToLive, request);
    if (!left.ok()) break;
    details.seconds_left[lease] = std::max<int64_t>(left->ttl(), 0);
  }
  for (const raftkvpb::HeldLock& lock : response.locks()) {
    for (const raftkvpb::LockClaim& waiter : lock.waiters()) {
      if (leases.size() < kLeasesMax) leases.push_back(waiter.lease());
    }
  }
  if (leases.empty()) return details;
  const auto recent = AskRecent(client, raftkvpb::RecentRequest::LEASE_USERS, 0, leases);
  if (!recent.ok()) return details;
  for (const auto& user : recent->lease_users()) details.clients[user.lease()] = user.client();
  return details;
}

std::string ClaimSinceText(const raftkvpb::LockClaim& claim, int64_t exact_ms) {
  const int64_t time_ms = exact_ms != 0 ? exact_ms : claim.since_ms();
  if (time_ms == 0) return fmt::format("created at revision {}", claim.revision());
  return fmt::format("{} {} ({})", exact_ms == 0 && claim.is_older() ? "since before" : "since",
                     FormatMoment(time_ms), FormatSpan(std::max<int64_t>(NowMs() - time_ms, 0)));
}

std::string ClaimLeaseText(const raftkvpb::LockClaim& claim, const LockDetails& details) {
  if (claim.renewed_ms() != 0) {
    const int64_t age_ms = std::max<int64_t>(NowMs() - claim.renewed_ms(), 0);
    return fmt::format("renewed {} ago for {} s{}", FormatSpan(age_ms), claim.lease_seconds(),
                       age_ms > 1000 * claim.lease_seconds() ? ": expired" : "");
  }
  if (claim.lease() == 0) return "no lease";
  const std::string text = fmt::format("lease {:x}", claim.lease());
  const auto left = details.seconds_left.find(claim.lease());
  if (left == details.seconds_left.end()) return text;
  return fmt::format("{}, {} of {} s left", text, left->second, claim.lease_seconds());
}

std::string LockText(const raftkvpb::HeldLock& lock, const LockDetails& details) {
  std::vector<std::vector<std::string>> rows;
  const auto add = [&](const char* role, const raftkvpb::LockClaim& claim, int64_t exact_ms) {
    std::string who = claim.identity();
    if (const auto client = details.clients.find(claim.lease()); client != details.clients.end())
      who += (who.empty() ? "" : " at ") + ClientText(client->second);
    rows.push_back({role, who.empty() ? KeyLabel(claim.key()) : who,
                    ClaimSinceText(claim, exact_ms), ClaimLeaseText(claim, details)});
  };
  add("  holds", lock.holder(), lock.held_since_ms());
  for (const raftkvpb::LockClaim& waiter : lock.waiters()) add("  waits", waiter, 0);
  const uint64_t unlisted = lock.waiting() - lock.waiters().size();
  return KeyLabel(lock.name()) + "\n" + EscapedTable(std::move(rows)) +
         (unlisted > 0 ? fmt::format("  {} more wait\n", unlisted) : "");
}

nlohmann::ordered_json LocksJson(const raftkvpb::LocksResponse& response,
                                 const LockDetails& details) {
  const auto complete = [&details](nlohmann::ordered_json& claim) {
    const auto lease = claim["lease"].get<int64_t>();
    if (details.clients.contains(lease)) claim["client"] = MessageJson(details.clients.at(lease));
    if (details.seconds_left.contains(lease))
      claim["seconds_left"] = details.seconds_left.at(lease);
  };
  nlohmann::ordered_json json = MessageJson(response);
  for (nlohmann::ordered_json& lock : json["locks"]) {
    complete(lock["holder"]);
    for (nlohmann::ordered_json& waiter : lock["waiters"]) complete(waiter);
  }
  return json;
}

}  // namespace

int RunLocks(const Subcommands::Context& context, const std::string& prefix) {
  const StatusOr<raftkvpb::LocksResponse> response = AskLocks(context.client, prefix);
  if (!response.ok()) return Fail(context.output, "locks", response.status().message());
  const LockDetails details = AskLockDetails(context.client, *response);
  std::ostream& out = *context.output.out;
  if (context.json) {
    out << LocksJson(*response, details).dump() << "\n";
  } else {
    for (const raftkvpb::HeldLock& lock : response->locks()) out << LockText(lock, details);
    if (response->locks().empty() && !response->more()) out << "no lock is held\n";
  }
  if (!response->more()) return kExitOk;
  return Fail(context.output, "locks", "there are more than these; give a longer prefix");
}

}  // namespace raftkv::tools::ctl
