// Tells people, systemd and probes that an empty node with --restore-if-empty is at work. A restore
// that they end for taking too long would never finish.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "server/config/options.h"
#include "server/http/http_server.h"
#include "start/decide.h"

namespace raftkv::server {

// Serves --listen-metrics-urls while it lives. Thread-safe.
class RestoreReport {
 public:
  RestoreReport(const ServerOptions& options, const tls::CertificateFiles* certificates);

  void OnDecision(const start::Decision& decision);
  void OnBackupRead(uint64_t bytes);

 private:
  void Tell(bool logs_progress);

  std::mutex mutex_;
  start::Decision decision_;
  uint64_t bytes_read_ = 0;
  const std::unique_ptr<HttpHandler> probes_;
  HttpServer ports_;
  std::jthread teller_;
};

}  // namespace raftkv::server
