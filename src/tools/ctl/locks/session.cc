#include "tools/ctl/locks/session.h"

#include <algorithm>

#include "common/stop.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::Lease;
using std::chrono::duration_cast;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

}  // namespace

CallResult RenewLease(Client* client, int64_t id, etcdserverpb::LeaseKeepAliveResponse* response) {
  return client->Read([=](const auto& channel, grpc::ClientContext* context) {
    Lease::Stub stub(channel);
    const auto stream = stub.LeaseKeepAlive(context);
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(id);
    const bool answered = stream->Write(request) && stream->WritesDone() && stream->Read(response);
    const grpc::Status status = stream->Finish();
    if (answered) return grpc::Status::OK;
    if (!status.ok()) return status;
    return grpc::Status(grpc::StatusCode::UNAVAILABLE, "the server did not answer");
  });
}

StatusOr<std::unique_ptr<Session>> Session::Start(Client* client, int64_t ttl_s) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl_s);
  etcdserverpb::LeaseGrantResponse response;
  Time sent;  // of the last attempt
  // May be sent again: a lease whose answer was lost ends by itself, since nobody renews it.
  const CallResult result = client->Read([&](const auto& channel, grpc::ClientContext* context) {
    sent = steady_clock::now();
    return Bind<Lease>(&Lease::Stub::LeaseGrant, request, &response)(channel, context);
  });
  if (result.verdict != Verdict::kDone) return Status(Code::kUnavailable, result.error);
  return std::unique_ptr<Session>(new Session(client, response, sent));
}

Session::Session(Client* client, const etcdserverpb::LeaseGrantResponse& grant, Time granted)
    : client_(client),
      lease_(grant.id()),
      ends_(granted + std::chrono::seconds(grant.ttl())),
      renewing_([this, ttl = std::chrono::seconds(grant.ttl())](const std::stop_token& stop) {
        Renew(stop, ttl);
      }),
      waiting_([this](const std::stop_token& stop) { WaitForEnd(stop); }) {}

Session::~Session() {
  renewing_.request_stop();
  renewing_.join();
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease_);
  etcdserverpb::LeaseRevokeResponse response;
  if (lost_.stop_requested()) return;
  client_->Read(Bind<Lease>(&Lease::Stub::LeaseRevoke, request, &response));
}

void Session::Renew(const std::stop_token& stop, std::chrono::seconds ttl) {
  const milliseconds interval = duration_cast<milliseconds>(ttl) / 3;
  ClientOptions options = client_->options();
  // Two attempts fit in before the lease may be gone; and whoever ends the session waits for one.
  options.command_timeout = std::min<milliseconds>(interval, std::chrono::seconds(5));
  Client client(options, Clock::Real());
  Time next = ends_.load() - ttl + interval;
  while (!WaitForStop(stop, next - steady_clock::now()) && !lost_.stop_requested()) {
    const Time sent = steady_clock::now();
    etcdserverpb::LeaseKeepAliveResponse response;
    const bool answered = RenewLease(&client, lease_, &response).verdict == Verdict::kDone;
    if (answered && response.ttl() <= 0) {
      lost_.request_stop();
      return;
    }
    if (answered) ends_ = sent + ttl;
    next = sent + (answered ? interval : milliseconds(500));
  }
}

void Session::WaitForEnd(const std::stop_token& stop) {
  while (steady_clock::now() < ends_.load()) {
    if (WaitForStop(stop, ends_.load() - steady_clock::now())) return;
  }
  lost_.request_stop();
}

}  // namespace raftkv::tools::ctl
