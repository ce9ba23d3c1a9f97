#include "server/grpc/health_service.h"

#include <utility>

namespace raftkv::server {
namespace {

using Response = grpc::health::v1::HealthCheckResponse;

}  // namespace

// One client that watches. It is told the status at the beginning and whenever it changes. If
// changes come faster than the client reads, it is told the last.
class HealthService::Watcher final : public StreamCall::Handler,
                                     public std::enable_shared_from_this<Watcher> {
 public:
  Watcher(HealthService* health, StreamCall* call) : health_(health), call_(call) {}

  void Start() {
    self_ = shared_from_this();
    call_->Serve(this);
    call_->StartRead();
  }

  void End(const Status& status = {Code::kCancelled, "the watch has ended"}) {
    std::lock_guard lock(mutex_);
    if (!std::exchange(finished_, true)) call_->Finish(status);
  }

  // Sends the status, unless the client knows it.
  void Tell() {
    // Read under the lock, so that an older status can't replace a newer one.
    std::lock_guard lock(mutex_);
    wanted_ = health_->StatusOf(service_);
    WriteIfDue();
  }

  // StreamCall::Handler
  void OnRead(bool ok) override {
    grpc::health::v1::HealthCheckRequest request;
    if (ok && !call_->Parse(&request))
      return End({Code::kInternal, "raftkv: not a HealthCheckRequest"});
    bool ended = !ok;
    service_ = request.service();
    {
      std::lock_guard lock(health_->mutex_);
      ended |= health_->ended_;
      if (!ended) health_->watchers_.insert(self_);
    }
    if (ended) {
      End();
    } else {
      Tell();
    }
  }
  void OnWritten() override {
    std::lock_guard lock(mutex_);
    writing_ = false;
    WriteIfDue();
  }
  void OnCancelled() override { End(); }
  void OnDone() override {
    const std::shared_ptr<Watcher> self = std::move(self_);
    std::lock_guard lock(health_->mutex_);
    health_->watchers_.erase(self);
  }

 private:
  // Needs mutex_.
  void WriteIfDue() {
    if (writing_ || finished_ || (said_ && wanted_ == told_.status())) return;
    writing_ = said_ = true;
    told_.set_status(wanted_);
    call_->StartWrite(Encode(told_));
  }

  HealthService* const health_;
  StreamCall* const call_;
  std::shared_ptr<Watcher> self_;  // until OnDone
  std::string service_;

  std::mutex mutex_;
  bool writing_ = false;
  bool said_ = false;
  bool finished_ = false;
  Response::ServingStatus wanted_ = Response::UNKNOWN;
  Response told_;
};

void HealthService::AddTo(Methods* methods) {
  Method check{{"/grpc.health.v1.Health/Check", CallClass::kProbe}};
  check.serve = [this](ServerCall* call) {
    grpc::health::v1::HealthCheckRequest request;
    if (!call->Read(&request))
      return call->Finish({Code::kInternal, "raftkv: not a HealthCheckRequest"}, nullptr);
    Response response;
    response.set_status(StatusOf(request.service()));
    const bool is_known = response.status() != Response::SERVICE_UNKNOWN;
    call->Finish(is_known ? Status::Ok() : Status(Code::kNotFound, "service name unknown"),
                 &response);
  };
  Method watch{{"/grpc.health.v1.Health/Watch", CallClass::kStream}, /*streams=*/true};
  watch.serve_stream = [this](StreamCall* call) { std::make_shared<Watcher>(this, call)->Start(); };
  methods->insert(methods->end(), {check, watch});
}

Response::ServingStatus HealthService::StatusOf(const std::string& service) const {
  if (!service.empty()) return Response::SERVICE_UNKNOWN;
  std::lock_guard lock(mutex_);
  return serving_ ? Response::SERVING : Response::NOT_SERVING;
}

void HealthService::SetServing(bool serving) {
  std::set<std::shared_ptr<Watcher>> watchers;
  {
    std::lock_guard lock(mutex_);
    serving_ = serving;
    watchers = watchers_;
  }
  for (const auto& watcher : watchers) watcher->Tell();
}

void HealthService::End() {
  std::set<std::shared_ptr<Watcher>> watchers;
  {
    std::lock_guard lock(mutex_);
    ended_ = true;
    watchers = watchers_;
  }
  for (const auto& watcher : watchers) watcher->End();
}

}  // namespace raftkv::server
