// raftkv-dump slow: the slow requests that stopped members have saved.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/events/event_file.h"
#include "common/events/packed_events.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/journal/journal_command.h"

namespace raftkv::tools::dump {
namespace {

class SlowCommand : public JournalCommand {
 public:
  explicit SlowCommand(CLI::App* parent)
      : JournalCommand(
            parent,
            {.name = "slow",
             .description = "List the last slow requests: who sent them, and where the time went",
             .example = "raftkv-dump slow data/n1 --since 1h"},
            {kSlowFile, "slow requests", "requests", "a raftkv newer than 0.4"}) {
    filter().AddTimeFlags(app());
  }

 private:
  std::vector<Row> RowsOf(const std::string& directory,
                          const std::vector<TimelineEvent>& events) const override {
    std::vector<Row> rows;
    for (const TimelineEvent& event : events) {
      const auto slow = UnpackEvent<raftkvpb::SlowRequest>(kSlowKind, event);
      if (!slow) continue;
      Json json = {{"type", "slow"}, {"directory", directory}};
      json.update(ctl::MessageJson(*slow));
      json.erase("member");
      rows.push_back(
          {event.time_ms, event.kind, ctl::SlowRequestText(directory, *slow), std::move(json)});
    }
    return rows;
  }
};

}  // namespace

std::unique_ptr<Command> MakeSlowCommand(CLI::App* app) {
  return std::make_unique<SlowCommand>(app);
}

}  // namespace raftkv::tools::dump
