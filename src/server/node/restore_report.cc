#include "server/node/restore_report.h"

#include <chrono>

#include "common/formats/terminal.h"
#include "common/log.h"
#include "common/stop.h"
#include "server/process/systemd.h"

namespace raftkv::server {
namespace {

// Anybody may ask, so the answers tell nothing about the backup.
class StartingProbes final : public HttpHandler {
 public:
  std::optional<HttpRefusal> Check(const HttpRequest& head) const override {
    if (head.target.substr(0, head.target.find('?')) == "/livez") return std::nullopt;
    return TooMany(HttpWait::kNothing);
  }
  HttpWait WaitsFor(const HttpRequest&) const override { return HttpWait::kNothing; }
  HttpRefusal TooMany(HttpWait) const override {
    return {503, "unavailable", "this member has no data yet; its log says what it is doing"};
  }
  std::string RefusalBody(const HttpRequest&, const HttpRefusal& refusal) const override {
    return R"({"health":"false","reason":")" + refusal.message + "\"}\n";
  }
  HttpAnswer Answer(const HttpRequest&) const override {
    return {.head = HttpHead{200, "Content-Type: text/plain\r\n"}, .body = "ok\n"};
  }
  std::unique_ptr<HttpStream> Open(const HttpRequest&, HttpStream::OnPiece) const override {
    return nullptr;
  }
};

}  // namespace

RestoreReport::RestoreReport(const ServerOptions& options,
                             const tls::CertificateFiles* certificates)
    : probes_(std::make_unique<StartingProbes>()),
      // The restored tables may take most descriptors, so only the number of connections is limited.
      ports_({.connections = 16}, probes_.get(), /*descriptors_end=*/INT32_MAX, certificates) {
  const auto listening = ports_.Listen(options.listen_metrics_urls);
  if (!listening.ok()) LogWarning("--listen-metrics-urls: {}", listening.status().message());
  teller_ = std::jthread([this](const std::stop_token& stop) {
    for (int seconds = 1; !WaitForStop(stop, std::chrono::seconds(1)); ++seconds)
      Tell(seconds % 5 == 0);
    NotifySystemd("STATUS=");
  });
}

void RestoreReport::OnDecision(const start::Decision& decision) {
  const std::lock_guard lock(mutex_);
  decision_ = decision;
  bytes_read_ = 0;
}

void RestoreReport::OnBackupRead(uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  bytes_read_ += bytes;
}

void RestoreReport::Tell(bool logs_progress) {
  constexpr size_t kStatusBytesMax = 2000;  // systemd drops long messages
  const std::lock_guard lock(mutex_);
  std::string status = decision_.why;
  if (decision_.action == start::Action::kPrepareRestore) {
    status = fmt::format("restoring: {:.1f} MiB of the backup read",
                         static_cast<double>(bytes_read_) / (1 << 20));
    if (logs_progress) LogInfo("{}", status);
  }
  NotifySystemd("EXTEND_TIMEOUT_USEC=90000000\nSTATUS=" +
                EscapeControls(status).substr(0, kStatusBytesMax));
}

}  // namespace raftkv::server
