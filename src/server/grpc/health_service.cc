#include "server/grpc/health_service.h"

#include <memory>
#include <optional>
#include <utility>

namespace raftkv::server {
namespace {

using Response = grpc::health::v1::HealthCheckResponse;

}  // namespace

// One client that watches. It is told the status at the beginning and whenever it changes. If
// changes come faster than the client reads, it is told the last.
//
// The service's mutex guards it. It deletes itself.
class HealthService::Watcher final : public StreamCall::Handler {
 public:
  Watcher(HealthService* health, StreamCall* call) : health_(health), call_(call) {
    call_->Serve(this);
    call_->StartRead();
  }

  // These two need the mutex.
  void End(const Status& status = {Code::kCancelled, "the watch has ended"}) {
    if (!std::exchange(finished_, true)) call_->Finish(status);
  }
  // Sends the status, unless the client knows it.
  void Tell() {
    const Response::ServingStatus status = health_->StatusOf(service_);
    if (writing_ || finished_ || told_ == status) return;
    writing_ = true;
    told_ = status;
    Response response;
    response.set_status(status);
    call_->StartWrite(Encode(response));
  }

  // StreamCall::Handler
  void OnRead(bool ok) override {
    grpc::health::v1::HealthCheckRequest request;
    const bool is_malformed = ok && !call_->Parse(&request);
    std::lock_guard lock(health_->mutex_);
    if (is_malformed) return End({Code::kInternal, "raftkv: not a HealthCheckRequest"});
    if (!ok || health_->ended_) return End();
    service_ = request.service();
    health_->watchers_.insert(this);
    Tell();
  }
  void OnWritten() override {
    std::lock_guard lock(health_->mutex_);
    writing_ = false;
    Tell();
  }
  void OnCancelled() override {
    std::lock_guard lock(health_->mutex_);
    End();
  }
  void OnDone() override {
    const std::unique_ptr<Watcher> self(this);
    std::lock_guard lock(health_->mutex_);
    health_->watchers_.erase(this);
  }

 private:
  HealthService* const health_;
  StreamCall* const call_;
  std::string service_;
  bool writing_ = false;
  bool finished_ = false;
  std::optional<Response::ServingStatus> told_;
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
  watch.serve_stream = [this](StreamCall* call) { new Watcher(this, call); };
  methods->insert(methods->end(), {check, watch});
}

Response::ServingStatus HealthService::StatusOf(const std::string& service) const {
  if (!service.empty()) return Response::SERVICE_UNKNOWN;
  return serving_ ? Response::SERVING : Response::NOT_SERVING;
}

void HealthService::SetServing(bool serving) {
  std::lock_guard lock(mutex_);
  if (serving_ == serving) return;
  serving_ = serving;
  for (Watcher* const watcher : watchers_) watcher->Tell();
}

void HealthService::End() {
  std::lock_guard lock(mutex_);
  ended_ = true;
  for (Watcher* const watcher : watchers_) watcher->End();
}

}  // namespace raftkv::server
