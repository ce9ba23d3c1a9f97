// raftkv-bench: load on any etcd v3 endpoint, so that raftkv and etcd are measured by the same
// client.

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <csignal>
#include <cstdio>
#include <memory>

#include "bench/options.h"
#include "bench/runner.h"
#include "common/standard_streams.h"
#include "tls/certificate_files.h"

int main(int argc, char** argv) {
  raftkv::OpenStandardStreams();
  std::signal(SIGPIPE, SIG_IGN);  // see TlsStream in src/rpc/byte_stream.cc
  // Scripts read the standard output.
  spdlog::set_default_logger(std::make_shared<spdlog::logger>(
      "raftkv-bench", std::make_shared<spdlog::sinks::stderr_sink_mt>()));
  raftkv::bench::BenchOptions options;
  int exit_code = 0;
  if (!raftkv::bench::ParseBenchOptions(argc, argv, &options, &exit_code)) return exit_code;
  std::unique_ptr<raftkv::tls::CertificateFiles> certificates;
  if (!options.ca_file.empty() || !options.cert_file.empty()) {
    raftkv::tls::TlsConfig config;
    config.ca_file = options.ca_file;
    config.cert_file = options.cert_file;
    config.key_file = options.key_file;
    auto opened =
        raftkv::tls::CertificateFiles::Open(config, raftkv::tls::CertificateFiles::Side::kClient);
    if (!opened.ok()) {
      std::fprintf(stderr, "raftkv-bench: %s\n", opened.status().message().c_str());
      return 2;
    }
    certificates = *std::move(opened);
  }
  raftkv::bench::Runner runner(options, certificates.get());
  runner.Run();
  return runner.Report() ? 0 : 1;
}
