// Defines the command line of `top` and `doctor`.
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/cli/cli11.h"
#include "tools/ctl/activity/bundle.h"
#include "tools/ctl/monitor/disk_doctor.h"
#include "tools/ctl/monitor/doctor.h"
#include "tools/ctl/monitor/top.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {
namespace {

class MonitorCli final : public Subcommands {
 public:
  explicit MonitorCli(CLI::App* app) {
    CLI::App* const top =
        Add(app, "top", {.topic = HelpTopic::kHealth, .only_reads = true},
            "Show requests, latency, lag and memory of each member, live",
            "raftkvctl top --interval 5s", std::bind_front(&MonitorCli::Top, this));
    CLI::App* const doctor =
        Add(app, "doctor", {.topic = HelpTopic::kHealth, .only_reads = true},
            "Check the cluster and its machines, and say what to do; exits with 1 if "
            "there is a problem",
            "raftkvctl doctor", std::bind_front(&MonitorCli::Doctor, this));
    AddDurationOption(top, "--interval", &interval_, "Time between refreshes")->default_str("1s");
    top->add_option("-n,--count", count_,
                    "Exit after this many refreshes (default: run until Ctrl-C)")
        ->check(CLI::PositiveNumber);
    doctor
        ->add_option("--disk", disk_,
                     "Check the disk that holds this directory, instead of a cluster")
        ->check(CLI::ExistingDirectory);
    doctor
        ->add_flag("--pull-the-plug", pulls_the_plug_,
                   "Write to the disk until you cut the power, and print which writes the disk has "
                   "confirmed")
        ->needs("--disk");
    doctor
        ->add_option("--confirmed", confirmed_,
                     "After the power cut: check that the writes up to this number are there")
        ->check(CLI::PositiveNumber)
        ->needs("--disk")
        ->excludes("--pull-the-plug");
    doctor
        ->add_option(
            "--bundle", bundle_,
            "Also write events, slow requests, clients, usage, locks and logs to this JSON "
            "file, without values or secrets")
        ->excludes("--disk");
    doctor
        ->add_flag("--key-names", names_keys_,
                   "Put the names of keys into the bundle, instead of hashes")
        ->needs("--bundle");
  }

 private:
  int Top(const Context& c) const { return RunTop(c.client, c.output, interval_, count_); }

  int Doctor(const Context& c) const {
    if (pulls_the_plug_) return RunPullThePlug(disk_, c.output);
    if (confirmed_ > 0) return RunCheckAfterPowerCut(disk_, confirmed_, c.output, c.json);
    if (!disk_.empty()) return RunDiskDoctor(disk_, c.output, c.json);
    if (bundle_) return RunDoctorWithBundle(c.client, c.output, c.json, *bundle_, names_keys_);
    return RunDoctor(c.client, c.output, c.json);
  }

  std::chrono::milliseconds interval_ = std::chrono::seconds(1);
  int count_ = 0;
  std::optional<std::string> bundle_;
  bool names_keys_ = false;
  std::string disk_;
  bool pulls_the_plug_ = false;
  uint64_t confirmed_ = 0;
};

}  // namespace

std::unique_ptr<Subcommands> AddMonitorCommands(CLI::App* app) {
  return std::make_unique<MonitorCli>(app);
}

}  // namespace raftkv::tools::ctl
