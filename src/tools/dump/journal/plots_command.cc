// raftkv-dump plots: the figures that the web page plots, with starts and elections, as a table.
#include <cmath>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "activity.pb.h"
#include "common/events/event_file.h"
#include "common/events/packed_events.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/journal/journal_command.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

using PlotSample = raftkvpb::ReportResponse;

constexpr char kPlotColumns[] = "{} {:>9} {:>8} {:>8} {:>6} {:>7} {:>7}  {}";

// The figures that need two samples of one run.
struct PlotRates {
  std::optional<double> requests_per_second;
  std::optional<double> request_p99_ms;
  std::optional<double> sync_p99_ms;
  std::optional<double> cpu_percent;
};

PlotRates RatesBetween(const PlotSample& before, const PlotSample& now) {
  const double seconds =
      (static_cast<double>(now.time_ms()) - static_cast<double>(before.time_ms())) / 1000;
  if (seconds <= 0) return {};  // the clock was set back
  const double cpu_seconds =
      SampledMetric(now, kSampledCpu).value_or(0) - SampledMetric(before, kSampledCpu).value_or(0);
  return {static_cast<double>(now.requests().total() - before.requests().total()) / seconds,
          ctl::P99Ms(now.requests(), before.requests()), ctl::P99Ms(now.syncs(), before.syncs()),
          100 * cpu_seconds / seconds};
}

class PlotsCommand : public JournalCommand {
 public:
  explicit PlotsCommand(CLI::App* parent)
      : JournalCommand(
            parent,
            {.name = "plots",
             .description =
                 "Print the web page's plots as a table: load, latency, CPU, memory and disk",
             .example = "raftkv-dump plots data/n1 --since 10m"},
            {kPlotsFile, "rows", "rows", "a raftkv newer than 0.4"}) {
    filter().AddTimeFlags(app());
  }

 private:
  std::string Heading() const override {
    return fmt::format(kPlotColumns, fmt::format("{:<{}}", "TIME", FormatMoment(NowMs()).size()),
                       "REQ/S", "P99 MS", "SYNC MS", "CPU%", "MEMORY", "DISK", "DIRECTORY");
  }

  std::vector<Row> RowsOf(const std::string& directory,
                          const std::vector<TimelineEvent>& events) const override {
    std::vector<Row> rows;
    std::optional<PlotSample> before;
    for (const TimelineEvent& event : events) {
      if (const auto election = UnpackEvent<raftkvpb::WonElection>(kElectedKind, event)) {
        rows.push_back(MarkRow("election", directory, event.time_ms,
                               fmt::format("was elected in term {}", election->term())));
        rows.back().json["term"] = election->term();
      }
      std::optional<PlotSample> sample = UnpackEvent<PlotSample>(kSampleKind, event);
      if (!sample) continue;
      const std::optional<double> start = SampledMetric(*sample, kSampledStart);
      PlotRates rates;
      if (before && SampledMetric(*before, kSampledStart) == start) {
        rates = RatesBetween(*before, *sample);
      } else if (start) {
        rows.push_back(MarkRow("start", directory, std::llround(*start * 1000), "started"));
      }
      rows.push_back(SampleRow(directory, *sample, rates));
      before = std::move(sample);
    }
    return rows;
  }

  static Row MarkRow(const char* type, const std::string& directory, int64_t time_ms,
                     const std::string& what) {
    return {time_ms, type, fmt::format("{}  {} {}", FormatMoment(time_ms), directory, what),
            Json{{"type", type}, {"directory", directory}, {"time_ms", time_ms}}};
  }

  static Row SampleRow(const std::string& directory, const PlotSample& sample,
                       const PlotRates& rates) {
    using Figure = std::optional<double>;
    const auto text = [](Figure value) { return value ? fmt::format("{:.1f}", *value) : "-"; };
    const auto size = [](Figure value) { return value ? HumanBytes(std::llround(*value)) : "-"; };
    const auto real = [](Figure value) { return value ? Json(*value) : Json(); };
    const auto whole = [](Figure value) { return value ? Json(std::llround(*value)) : Json(); };
    const Figure memory = SampledMetric(sample, kSampledMemory);
    const Figure disk = SampledMetric(sample, kSampledDisk);
    const bool has_leader = SampledMetric(sample, kSampledHasLeader).value_or(0) > 0;
    return {
        sample.time_ms(), kSampleKind,
        fmt::format(kPlotColumns, FormatMoment(sample.time_ms()), text(rates.requests_per_second),
                    text(rates.request_p99_ms), text(rates.sync_p99_ms), text(rates.cpu_percent),
                    size(memory), size(disk), directory + (has_leader ? "" : " (no leader)")),
        Json{{"type", "sample"},
             {"directory", directory},
             {"time_ms", sample.time_ms()},
             {"requests_per_second", real(rates.requests_per_second)},
             {"request_p99_ms", real(rates.request_p99_ms)},
             {"sync_p99_ms", real(rates.sync_p99_ms)},
             {"cpu_percent", real(rates.cpu_percent)},
             {"memory_bytes", whole(memory)},
             {"disk_bytes", whole(disk)},
             {"term", whole(SampledMetric(sample, kSampledTerm))},
             {"has_leader", has_leader}}};
  }
};

}  // namespace

std::unique_ptr<Command> MakePlotsCommand(CLI::App* app) {
  return std::make_unique<PlotsCommand>(app);
}

}  // namespace raftkv::tools::dump
