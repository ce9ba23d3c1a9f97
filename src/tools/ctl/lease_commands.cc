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
  etcdserverpb::LeaseGrantResponse response;
  const CallResult result =
      client->Write(Bind<Lease>(&Lease::Stub::LeaseGrant, request, &response));
  if (const int code = Report(result, "lease grant", output); code != kExitOk) return code;
  *output.out << output.printer->LeaseGrant(response);
  return kExitOk;
}

int RunLeaseRevoke(Client* client, const Output& output, int64_t id) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  etcdserverpb::LeaseRevokeResponse response;
  const CallResult result =
      client->Write(Bind<Lease>(&Lease::Stub::LeaseRevoke, request, &response));
  if (const int code = Report(result, "lease revoke", output); code != kExitOk) return code;
  *output.out << output.printer->Done(response, "lease " + LeaseIdText(id) + " revoked");
  return kExitOk;
}

int RunLeaseTimeToLive(Client* client, const Output& output, int64_t id, bool keys) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  request.set_keys(keys);
  etcdserverpb::LeaseTimeToLiveResponse response;
  const CallResult result =
      client->Read(Bind<Lease>(&Lease::Stub::LeaseTimeToLive, request, &response));
  if (const int code = Report(result, "lease timetolive", output); code != kExitOk) return code;
  *output.out << output.printer->LeaseTimeToLive(response, keys);
  return kExitOk;
}

int RunLeaseList(Client* client, const Output& output) {
  const etcdserverpb::LeaseLeasesRequest request;
  etcdserverpb::LeaseLeasesResponse response;
  const CallResult result =
      client->Read(Bind<Lease>(&Lease::Stub::LeaseLeases, request, &response));
  if (const int code = Report(result, "lease list", output); code != kExitOk) return code;
  *output.out << output.printer->LeaseList(response);
  return kExitOk;
}

int RunLeaseKeepAlive(Client* client, const Output& output, int64_t id, bool once) {
  for (;;) {
    etcdserverpb::LeaseKeepAliveResponse response;
    const CallResult result = RenewLease(client, id, &response);
    if (const int code = Report(result, "lease keep-alive", output); code != kExitOk) return code;
    if (response.ttl() <= 0) {
      // Exit codes as etcdctl's: a lease that ends is how keep-alive ends.
      if (!once) {
        *output.out << "lease " << LeaseIdText(id) << " expired or revoked.\n";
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
