#include "server/node/wait_report.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "common/formats/terminal.h"
#include "common/log.h"
#include "common/stop.h"
#include "server/process/systemd.h"

namespace raftkv::server {
namespace {

// Members of a new cluster come up within moments. Their clients wait for a closed port, but fail at an
// error.
constexpr int kQuietSeconds = 3;

class WaitingAnswers final : public HttpHandler {
 public:
  explicit WaitingAnswers(const std::atomic<start::Wait>* wait) : wait_(wait) {}

  std::optional<HttpRefusal> Check(const HttpRequest& head) const override {
    const std::string path = PathOf(head);
    if (path == "/" || path == "/metrics" || path.starts_with("/livez")) return std::nullopt;
    return TooMany(HttpWait::kNothing);
  }
  HttpWait WaitsFor(const HttpRequest&) const override { return HttpWait::kNothing; }
  HttpRefusal TooMany(HttpWait) const override { return {503, "unavailable", Why()}; }
  std::string RefusalBody(const HttpRequest& head, const HttpRefusal& refusal) const override {
    if (PathOf(head).starts_with("/v"))
      return R"({"code":14,"error":")" + Why() + R"(","message":")" + Why() + "\"}\n";
    return R"({"health":"false","reason":")" + refusal.message + "\"}\n";
  }
  HttpAnswer Answer(const HttpRequest& request) const override {
    const std::string path = PathOf(request);
    if (path == "/") {
      return {.head = HttpHead{503, "Content-Type: text/html; charset=utf-8\r\nRefresh: 3\r\n"},
              .body =
                  "<!doctype html><html lang=en><title>raftkv is waiting</title>"
                  "<h1>This node serves no data yet</h1><p>The reason is that " +
                  Why() + ".</p><p>Its log has the details.</p></html>\n"};
    }
    return {
        .head = HttpHead{200, "Content-Type: text/plain\r\n"},
        .body = path == "/metrics" ? "# TYPE raftkv_waiting gauge\nraftkv_waiting 1\n" : "ok\n"};
  }
  std::unique_ptr<HttpStream> Open(const HttpRequest&, HttpStream::OnPiece) const override {
    return nullptr;
  }
  // etcd's Go client takes a write to another member only after the text of RefusalWhileStuck.
  Status RefusalOfCall(std::string_view path) const override {
    constexpr std::array<std::string_view, 7> kChanges{
        "/Put", "/Txn", "/DeleteRange", "/Compact", "/LeaseGrant", "/LeaseRevoke", "/v3"};
    const bool changes = std::ranges::any_of(kChanges, [path](std::string_view part) {
      return path.ends_with(part) || path.starts_with(part);
    });
    return changes ? Status(Code::kUnavailable, "there is no connection available")
                   : start::ErrWaits(*wait_);
  }

 private:
  static std::string PathOf(const HttpRequest& request) {
    return request.target.substr(0, request.target.find('?'));
  }
  std::string Why() const { return start::DescribeWait(*wait_); }

  const std::atomic<start::Wait>* const wait_;
};

}  // namespace

WaitReport::WaitReport(const ServerOptions& options, const tls::CertificateFiles* certificates)
    : options_(options), certificates_(certificates) {}

WaitReport::~WaitReport() = default;

void WaitReport::OnDecision(const start::Decision& decision) {
  const bool waits = decision.action == start::Action::kWait;
  if (!waits && decision.action != start::Action::kPrepareRestore) return;
  const std::lock_guard lock(mutex_);
  wait_ = waits ? decision.wait : start::Wait::kAtWork;
  decision_ = decision;
  bytes_read_ = 0;
  if (!teller_.joinable()) teller_ = std::jthread(std::bind_front(&WaitReport::Run, this));
}

void WaitReport::OnBackupRead(uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  bytes_read_ += bytes;
}

void WaitReport::Run(const std::stop_token& stop) {
  const WaitingAnswers answers(&wait_);
  // The restored tables may take most descriptors, so only the number of connections is limited.
  HttpServer ports({.connections = 64}, &answers, /*descriptors_end=*/INT32_MAX, certificates_);
  const auto listen = [&ports](const std::vector<Url>& urls) {
    if (urls.empty()) return;
    if (const auto listening = ports.Listen(urls); !listening.ok())
      LogWarning("{}", listening.status().message());
  };
  listen(options_.listen_metrics_urls);
  bool is_open = false;
  int seconds = 0;
  do {
    if (!is_open && (seconds >= kQuietSeconds || wait_ > start::Wait::kAtWork)) {
      is_open = true;
      listen(options_.listen_client_urls);
      listen(options_.listen_http_urls);
    }
    Tell(++seconds % 5 == 0);
  } while (!WaitForStop(stop, std::chrono::seconds(1)));
  NotifySystemd("STATUS=");
}

void WaitReport::Tell(bool logs_progress) {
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
