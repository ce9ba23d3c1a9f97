// Tells people, probes, clients and systemd why a node's start has not ended. Otherwise they would take the
// node for dead, and a restore that they end for taking too long would never finish.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "server/config/options.h"
#include "server/http/http_server.h"
#include "start/decide.h"

namespace raftkv::server {

// Serves the node's client, HTTP and metrics URLs, from the moment that the start turns out to take long.
// Thread-safe.
class WaitReport {
 public:
  // The arguments must outlive this object.
  WaitReport(const ServerOptions& options, const tls::CertificateFiles* certificates);
  ~WaitReport();

  void OnDecision(const start::Decision& decision);
  void OnBackupRead(uint64_t bytes);

 private:
  void Run(const std::stop_token& stop);
  void Tell(bool logs_progress);

  const ServerOptions& options_;
  const tls::CertificateFiles* const certificates_;
  std::atomic<start::Wait> wait_{start::Wait::kAtWork};
  std::mutex mutex_;
  start::Decision decision_;
  uint64_t bytes_read_ = 0;
  std::jthread teller_;
};

}  // namespace raftkv::server
