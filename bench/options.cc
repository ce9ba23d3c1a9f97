#include "bench/options.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>

#include "common/cli/parse.h"
#include "common/formats/quantities.h"

namespace raftkv::bench {
namespace {

template <typename T>
CLI::CheckedTransformer OneOf(std::map<std::string, T> names) {
  return CLI::CheckedTransformer(std::move(names));
}

const std::map<std::string, Operation> kOperations = {{"put", Operation::kPut},
                                                      {"get", Operation::kGet},
                                                      {"get-serializable", Operation::kGet},
                                                      {"range", Operation::kRange},
                                                      {"txn", Operation::kTxn},
                                                      {"mixed", Operation::kMixed},
                                                      {"delete", Operation::kDelete},
                                                      {"load", Operation::kLoad}};

// CLI::Range, which lets NaN through.
CLI::Validator Number(double min, double max) {
  const std::string allowed = CLI::Range(min, max).get_description();
  return CLI::Validator(
      [=](const std::string& text) {
        double number = 0;
        const bool fits = CLI::detail::lexical_cast(text, number) && number >= min && number <= max;
        return fits ? std::string() : text + " is no " + allowed;
      },
      allowed);
}

// A measurement, or a wait for an answer, takes time.
constexpr double kSecondsMin = 0.001;
constexpr double kSecondsMax = 1e6;

void AddLoop(CLI::App* app, BenchOptions* o) {
  app->add_option("--endpoints", o->endpoints,
                  "host:port,...; the connections are spread evenly over these endpoints");
  app->add_option("--cacert", o->ca_file,
                  "CA certificates with which to verify the servers' certificates");
  app->add_option("--token", o->token, "The token of a login, if authentication is on")
      ->envname("RAFTKV_BENCH_TOKEN");
  app->add_option("--cert", o->cert_file, "Client certificate; this flag or --cacert turns TLS on");
  app->add_option("--key", o->key_file, "Private key for --cert");
  app->add_option("--connections", o->connections, "Number of connections, which the clients share")
      ->check(CLI::Range(1, 10'000));
  app->add_option("--clients", o->clients, "Closed loop: requests in flight")
      ->check(CLI::Range(1, 100'000));
  app->add_option("--rate", o->rate,
                  "Open loop: requests per second in total, sent without waiting for responses; 0: "
                  "use a closed loop")
      ->check(Number(0, 10e6));
  app->add_option("--spacing", o->spacing,
                  "Open loop: the intervals between requests, poisson (random) or fixed")
      ->transform(OneOf<Spacing>({{"poisson", Spacing::kPoisson}, {"fixed", Spacing::kFixed}}));
  app->add_option("--clients-max", o->clients_max,
                  "Open loop: maximum number of requests in flight; requests beyond that are "
                  "counted, but not sent")
      ->check(CLI::Range(1, 100'000));
  app->add_option("--seconds", o->seconds, "Measured time, after the warm-up")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->check(Number(kSecondsMin, kSecondsMax));
  app->add_option("--warmup", o->warmup_seconds, "Seconds before measuring")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->check(Number(0, kSecondsMax));
  app->add_option(
      "--operations", o->operations,
      "Number of requests to send, without a time limit; 0: as many as --seconds allows");
  app->add_option("--timeout", o->timeout_seconds, "Seconds after which a request has failed")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->check(Number(kSecondsMin, kSecondsMax));
}

void AddData(CLI::App* app, BenchOptions* o) {
  app->add_option("--keys", o->keys,
                  "Number of different keys; the operation load puts all of them")
      ->check(CLI::Range(uint64_t{1}, uint64_t{0xffffffff}));
  app->add_option("--distribution", o->distribution,
                  "How keys are chosen: uniform, sequential or zipf")
      ->transform(OneOf<Distribution>({{"uniform", Distribution::kUniform},
                                       {"sequential", Distribution::kSequential},
                                       {"zipf", Distribution::kZipf}}));
  app->add_option("--theta", o->theta, "Skew of the zipf distribution; larger is more skewed")
      ->check(Number(0.01, 0.999));
  app->add_option("--value-bytes", o->value_bytes, "Size of a value")
      ->transform(CLI::Validator(AsBytes, ""))
      ->check(CLI::Range(0, 1 << 20));
  app->add_flag("--random-values", o->random_values,
                "Use random values, which do not compress (default: one letter, repeated)");
  app->add_option("--seed", o->seed, "Seed for the random choices");
  app->add_option("--batch", o->batch, "For load: puts per request (etcd allows 128 by default)")
      ->check(CLI::Range(1, 10'000));
  app->add_option("--range-keys", o->range_keys, "For range: adjacent keys per request")
      ->check(CLI::Range(1, 1'000'000));
  app->add_option(
         "--compare", o->compare,
         "For txn: 'mod' tests that the key exists, and 'value' that it has the non-random value "
         "of --value-bytes. If so, the transaction puts the key; otherwise it gets it")
      ->transform(OneOf<Compare>({{"mod", Compare::kMod}, {"value", Compare::kValue}}));
  app->add_option("--put-percent", o->put_percent,
                  "For mixed: the percentage of puts; the other requests are gets")
      ->check(Number(0, 100));
}

void AddOutput(CLI::App* app, BenchOptions* o) {
  app->add_option("--format", o->format,
                  "text, csv, or json (one object per line, with the histogram)")
      ->transform(
          OneOf<Format>({{"text", Format::kText}, {"json", Format::kJson}, {"csv", Format::kCsv}}));
  app->add_option("--interval", o->interval_seconds,
                  "Also print results at this interval, in seconds; 0: only at the end")
      ->transform(CLI::Validator(AsSeconds, ""))
      ->check(Number(0, kSecondsMax));
  app->add_flag("--failures-ok", o->failures_ok, "Exit with 0 even if requests failed");
  app->add_option(
         "--cpu-of", o->cpu_of,
         "Also print how much CPU the processes with these ids used during the measurement")
      ->delimiter(',');
}

// These may name a production cluster, which must not get a load by default.
void NoteIgnoredEndpoints() {
  for (const char* variable : {"RAFTKVCTL_ENDPOINTS", "ETCDCTL_ENDPOINTS"}) {
    if (std::getenv(variable) == nullptr) continue;
    std::fprintf(stderr, "raftkv-bench: note: %s is ignored; only --endpoints counts\n", variable);
  }
}

void ParseEndpoints(BenchOptions* o) {
  const bool uses_tls = !o->ca_file.empty() || !o->cert_file.empty();
  o->servers.clear();
  for (const std::string& endpoint : SplitCommas(o->endpoints)) {
    const bool has_scheme = endpoint.find("://") != std::string::npos;
    const std::string scheme = has_scheme ? "" : uses_tls ? "https://" : "http://";
    const StatusOr<Url> server = ParseUrl(scheme + endpoint);
    if (!server.ok()) throw CLI::ValidationError("--endpoints", server.status().message());
    o->servers.push_back(*server);
  }
  if (o->servers.empty()) throw CLI::ValidationError("--endpoints", "there are none");
}

}  // namespace

bool ParseBenchOptions(int argc, char** argv, BenchOptions* options, int* exit_code) {
  CLI::App app{
      "Measure the throughput and latency of an etcd v3 endpoint, with a fixed number of requests "
      "in flight (closed loop) or at a fixed rate (open loop)",
      "raftkv-bench"};
  std::vector<std::string> names;
  for (const auto& [name, operation] : kOperations) names.push_back(name);
  app.add_option("operation", options->operation_name,
                 "put, get, get-serializable, range, txn, mixed, delete; or load, which puts every "
                 "key once, in batches")
      ->check(CLI::IsMember(names))
      ->required();
  AddLoop(&app, options);
  AddData(&app, options);
  AddOutput(&app, options);
  if (const auto code = cli::Parse(&app, argc, argv)) {
    *exit_code = *code;
    return false;
  }
  try {
    options->operation = kOperations.at(options->operation_name);
    options->serializable = options->operation_name == "get-serializable";
    if (app.count("--endpoints") == 0) NoteIgnoredEndpoints();
    if (options->open_loop() && options->loads()) {
      throw CLI::ValidationError("--rate", "a load has no rate");
    }
    ParseEndpoints(options);
  } catch (const CLI::ParseError& error) {
    *exit_code = app.exit(error);
    return false;
  }
  return true;
}

}  // namespace raftkv::bench
