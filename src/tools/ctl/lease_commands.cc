#include "tools/ctl/lease_commands.h"

#include <chrono>

#include "tools/ctl/call.h"
#include "tools/ctl/locks/session.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::Lease;

}  // namespace

int RunLeaseGrant(Client* client, const Output& output, int64_t ttl_s) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl_s);
  return PrintResponse(output, "lease grant",
                       CallWrite<Lease>(client, &Lease::Stub::LeaseGrant, request),
                       &Printer::LeaseGrant);
}

int RunLeaseRevoke(Client* client, const Output& output, int64_t id) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  return PrintResponse(output, "lease revoke",
                       CallWrite<Lease>(client, &Lease::Stub::LeaseRevoke, request), &Printer::Done,
                       "lease " + LeaseIdText(id) + " revoked");
}

int RunLeaseTimeToLive(Client* client, const Output& output, int64_t id, bool keys) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  request.set_keys(keys);
  return PrintResponse(output, "lease timetolive",
                       CallRead<Lease>(client, &Lease::Stub::LeaseTimeToLive, request),
                       &Printer::LeaseTimeToLive, keys);
}

int RunLeaseList(Client* client, const Output& output) {
  const etcdserverpb::LeaseLeasesRequest request;
  return PrintResponse(output, "lease list",
                       CallRead<Lease>(client, &Lease::Stub::LeaseLeases, request),
                       &Printer::LeaseList);
}

int RunLeaseKeepAlive(Client* client, const Output& output, int64_t id, bool once) {
  for (;;) {
    etcdserverpb::LeaseKeepAliveResponse response;
    const CallResult result = RenewLease(client, id, &response);
    if (const int code = Report(result, "lease keep-alive", output); code != kExitOk) return code;
    if (response.ttl() <= 0) {
      // Exit codes as etcdctl's: a lease that ends is how keep-alive ends.
      if (!once) {
        PrintResult(output, {{"ID", id}, {"TTL", 0}},
                    "lease " + LeaseIdText(id) + " expired or revoked.\n");
        return kExitOk;
      }
      return Fail(output, "lease keep-alive", "etcdserver: requested lease not found");
    }
    *output.out << output.printer->LeaseKeepAlive(response) << std::flush;
    if (once || !output.out->good()) return kExitOk;
    client->clock()->SleepFor(std::chrono::milliseconds(response.ttl() * 1000 / 3));
  }
}

}  // namespace raftkv::tools::ctl
