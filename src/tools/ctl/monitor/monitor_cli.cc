#include "tools/ctl/monitor/monitor_cli.h"

#include "common/cli/cli11.h"
#include "tools/ctl/activity/bundle.h"
#include "tools/ctl/monitor/disk_doctor.h"
#include "tools/ctl/monitor/doctor.h"
#include "tools/ctl/monitor/top.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {

MonitorCli::MonitorCli(CLI::App* app)
    : top_(AddCommand(app, "top", {.topic = HelpTopic::kHealth, .only_reads = true},
                      "Show requests, latency, lag and memory of each member, live",
                      "raftkvctl top --interval 5s")),
      doctor_(AddCommand(app, "doctor", {.topic = HelpTopic::kHealth, .only_reads = true},
                         "Check the cluster and its machines, and say what to do; exits with 1 if "
                         "there is a problem",
                         "raftkvctl doctor")) {
  top_->add_option("--interval", interval_, "Time between refreshes")->capture_default_str();
  top_->add_option("-n,--count", count_,
                   "Exit after this many refreshes (default: run until Ctrl-C)")
      ->check(CLI::PositiveNumber);
  doctor_
      ->add_option("--disk", disk_,
                   "Check the disk that holds this directory, instead of a cluster")
      ->check(CLI::ExistingDirectory);
  doctor_
      ->add_flag("--pull-the-plug", pulls_the_plug_,
                 "Write to the disk until you cut the power, and print which writes the disk has "
                 "confirmed")
      ->needs("--disk");
  doctor_
      ->add_option("--confirmed", confirmed_,
                   "After the power cut: check that the writes up to this number are there")
      ->check(CLI::PositiveNumber)
      ->needs("--disk")
      ->excludes("--pull-the-plug");
  doctor_
      ->add_option("--bundle", bundle_,
                   "Also write events, slow requests, clients, usage, locks and logs to this JSON "
                   "file, without values or secrets")
      ->excludes("--disk");
  doctor_
      ->add_flag("--key-names", names_keys_,
                 "Put the names of keys into the bundle, instead of hashes")
      ->needs("--bundle");
}

std::optional<int> MonitorCli::Run(Client* client, const Output& output, bool as_json) const {
  if (pulls_the_plug_) return RunPullThePlug(disk_, output);
  if (confirmed_ > 0) return RunCheckAfterPowerCut(disk_, confirmed_, output, as_json);
  if (!disk_.empty()) return RunDiskDoctor(disk_, output, as_json);
  if (bundle_) return RunDoctorWithBundle(client, output, as_json, *bundle_, names_keys_);
  if (*doctor_) return RunDoctor(client, output, as_json);
  if (!*top_) return std::nullopt;
  if (as_json)
    return UsageError(output, "top: there is no JSON output; programs can read /metrics");
  const std::optional<uint64_t> ms = ParseDurationMs(interval_);
  if (!ms)
    return UsageError(output, "--interval: '" + interval_ + "' is not a duration (such as 5s)");
  return RunTop(client, output, std::chrono::milliseconds(*ms), count_);
}

}  // namespace raftkv::tools::ctl
