// raftkv-mix: the load generator of bench/day, which drives it through bench/daily/generator.py.
//
// Each line of input and output is a JSON object. The first input has the settings. Each further one
// is a command, and gets a "reply" when it is done. Lines with a "second" or a "compaction" come
// unasked. Times are seconds of CLOCK_MONOTONIC.

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <nlohmann/json.hpp>
#include <thread>

#include "bench/mix/control_plane.h"
#include "tls/certificate_files.h"

namespace raftkv::bench::mix {
namespace {

using Json = nlohmann::json;

double InSeconds(Clock::time_point time) {
  return std::chrono::duration<double>(time.time_since_epoch()).count();
}

void Print(const char* kind, const Json& content) {
  std::puts(Json{{kind, content}}.dump(-1, ' ', true, Json::error_handler_t::replace).c_str());
  std::fflush(stdout);
}

// Ends the process at the end of the input, without waiting for calls.
Json ReadLine() {
  std::string line;
  if (!std::getline(std::cin, line)) std::_Exit(0);
  return Json::parse(line);
}

Json ToJson(const Waits& waits) {
  const Histogram& all = waits.microseconds;
  return {{"count", all.count()},
          {"p50_ms", all.Percentile(0.5) / 1e3},
          {"p99_ms", all.Percentile(0.99) / 1e3},
          {"max_ms", all.max() / 1e3},
          {"max_at", InSeconds(waits.longest_began)}};
}

class Commands {
 public:
  Commands(ControlPlane* plane, Records* records) : plane_(plane), records_(records) {}

  Json Run(const Json& command) {
    const std::string name = command.at("do");
    if (name == "take_phase") return Take(Meter::kPhase);
    if (name == "take_day") return Take(Meter::kDay);
    if (name == "set_members") {
      SetMembers(command.at("urls"));
    } else if (name == "load") {
      plane_->Load();
    } else if (name == "set_rate") {
      plane_->SetRate(command.at("rate"));
    } else if (name == "drain") {
      plane_->Drain();
    } else if (name == "compact") {
      Compact(plane_->CompactableRevision());
    } else if (name == "keep_compacting") {
      std::thread(&Commands::KeepCompacting, this, Seconds(command.at("seconds"))).detach();
    } else if (name == "restart_api_server") {
      plane_->RestartApiServer();
    } else if (name == "verify") {
      is_compacting_ = false;
      plane_->Verify();
    } else {
      Exit("unknown command " + name);
    }
    return Json::object();
  }

  void ReportEachSecond() {
    for (auto next = Clock::now();;) {
      std::this_thread::sleep_until(next += std::chrono::seconds(1));
      Print("second", Take(Meter::kSecond));
    }
  }

 private:
  Json Take(Meter::Period period) {
    const Figures figures = records_->meter->Take(period);
    Json all = {{"at", InSeconds(Clock::now())},    {"writes", ToJson(figures.writes)},
                {"gets", ToJson(figures.gets)},     {"events", ToJson(figures.events)},
                {"stalls", ToJson(figures.stalls)}, {"failed_attempts", figures.failed_attempts},
                {"loaded", plane_->loaded()}};
    all["open_writes"] = records_->meter->open_writes();
    all["expired"] = records_->ledger->expired();
    all["problems"] = records_->ledger->problems();
    return all;
  }

  void SetMembers(const Json& texts) {
    std::vector<Url> urls;
    for (const Json& text : texts) {
      const StatusOr<Url> url = ParseUrl(text.get<std::string>());
      if (!url.ok()) Exit(url.status().message());
      urls.push_back(*url);
    }
    plane_->SetMembers(urls);
  }

  void Compact(int64_t revision) {
    const double at = InSeconds(Clock::now());
    if (compacted_.exchange(revision) == revision || !plane_->Compact(revision)) return;
    Print("compaction", {{"at", at}, {"revision", revision}});
  }

  // Like the API server, compacts to the revision of one interval ago.
  void KeepCompacting(Clock::duration interval) {
    while (is_compacting_) {
      const int64_t revision = plane_->CompactableRevision();
      std::this_thread::sleep_for(interval);
      if (is_compacting_) Compact(revision);
    }
  }

  ControlPlane* const plane_;
  Records* const records_;
  std::atomic<int64_t> compacted_ = 0;
  std::atomic<bool> is_compacting_ = true;
};

[[noreturn]] void Serve(const Json& settings) {
  tls::TlsConfig config;
  config.ca_file = settings.at("ca");
  config.cert_file = settings.at("cert");
  config.key_file = settings.at("key");
  auto certificates = tls::CertificateFiles::Open(config, tls::CertificateFiles::Side::kClient);
  if (!certificates.ok()) Exit(certificates.status().message());
  PerResource<Objects::Shape> shapes;
  for (const Resource resource : kResources) {
    const Json& shape = settings.at("shapes").at(kResourceNames[resource]);
    shapes[resource] = {shape.at(0), shape.at(1)};
  }
  const Objects objects(shapes, settings.at("text"));
  Records records;
  ControlPlane plane(&objects, certificates->get(), &records, settings.at("event_ttl"));
  Commands commands(&plane, &records);
  std::thread(&Commands::ReportEachSecond, &commands).detach();
  while (true) Print("reply", commands.Run(ReadLine()));
}

}  // namespace
}  // namespace raftkv::bench::mix

int main(int argc, char**) {
  namespace mix = raftkv::bench::mix;
  if (argc > 1) mix::Exit("this is a part of bench/day; see bench/day --help");
  std::signal(SIGPIPE, SIG_IGN);  // see TlsStream in src/rpc/byte_stream.cc
  spdlog::set_default_logger(spdlog::stderr_logger_mt("raftkv-mix"));
  mix::Serve(mix::ReadLine());
}
