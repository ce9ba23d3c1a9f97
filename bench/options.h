// Parses the command line of raftkv-bench.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "bench/generators.h"
#include "bench/schedule.h"
#include "common/url.h"

namespace raftkv::bench {

enum class Operation { kPut, kGet, kRange, kTxn, kMixed, kDelete, kLoad };
enum class Compare { kMod, kValue };
enum class Format { kText, kJson, kCsv };

struct BenchOptions {
  std::string operation_name;
  Operation operation = Operation::kPut;
  bool serializable = false;

  std::string endpoints = "127.0.0.1:2379";
  std::vector<Url> servers;  // the endpoints, taken apart
  // The files for TLS. If one is set, connections use TLS unless an endpoint begins with http://.
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  int connections = 1;
  int clients = 1;
  std::string token;  // from a login; empty: none is sent
  double timeout_seconds = 30;

  // Requests a second of an open loop, which adds clients up to `clients_max`. 0: a closed loop.
  double rate = 0;
  Spacing spacing = Spacing::kPoisson;
  int clients_max = 1000;

  double seconds = 5;
  double warmup_seconds = 1;
  double interval_seconds = 0;
  uint64_t operations = 0;

  uint64_t keys = 100'000;
  Distribution distribution = Distribution::kUniform;
  double theta = 0.99;
  int value_bytes = 256;
  bool random_values = false;
  uint64_t seed = 1;

  int batch = 100;            // load: puts to a request
  uint64_t range_keys = 100;  // range: keys to a request
  Compare compare = Compare::kMod;
  double put_percent = 10;  // mixed

  Format format = Format::kText;
  bool failures_ok = false;
  std::vector<int> cpu_of;  // process ids

  bool loads() const { return operation == Operation::kLoad; }
  bool open_loop() const { return rate > 0; }
};

// Fills `options`. Returns false after printing help or an error: then exit with `exit_code`.
bool ParseBenchOptions(int argc, char** argv, BenchOptions* options, int* exit_code);

}  // namespace raftkv::bench
