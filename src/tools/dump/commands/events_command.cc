// raftkv-dump events: the timeline of stopped members. It needs no database that opens.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/events/event_file.h"
#include "tools/dump/commands/commands.h"
#include "tools/support/event_text.h"

namespace raftkv::tools::dump {
namespace {

class EventsCommand : public Command {
 public:
  explicit EventsCommand(CLI::App* parent)
      : Command(parent, {.name = "events",
                         .description = "Starts, elections, sickness, alarms, repairs and backups",
                         .example = "raftkv-dump events data/n1 --since 1h"}) {
    app()->add_option("dir", paths_, "The --data-dir of one node, or of several")->required();
    filter_.AddFlags(app());
  }

 private:
  Status Prepare() override { return filter_.Resolve(); }

  Status Run(Report* report) override {
    std::vector<std::pair<std::string, TimelineEvent>> all;
    for (const std::string& path : paths_) {
      const StatusOr<StoredEvents> stored = ReadEventsFile(NodeDirectoryIn(path));
      if (!stored.ok()) {
        return stored.status().WithMessage(
            stored.status().message() + "; give a --data-dir in which raftkv 0.4 or later has run");
      }
      if (stored->damaged_lines > 0) {
        report->Problem(fmt::format("{}: some events can't be read, damaged lines: {}",
                                    EscapeControls(path), stored->damaged_lines));
      }
      for (const TimelineEvent& event : stored->events) {
        if (filter_.Wants(event.time_ms, event.kind)) all.emplace_back(EscapeControls(path), event);
      }
    }
    std::ranges::stable_sort(all, {}, [](const auto& each) { return each.second.time_ms; });
    for (const auto& [path, event] : all) {
      report->Print(EventText(path, event), {{"type", "event"},
                                             {"directory", path},
                                             {"time_ms", event.time_ms},
                                             {"kind", event.kind},
                                             {"level", event.level},
                                             {"text", event.text}});
    }
    report->Print(fmt::format("{} events", all.size()),
                  {{"type", "end"}, {"events", all.size()}, {"problems", report->problems()}});
    return Status::Ok();
  }

  std::vector<std::string> paths_;
  EventFilter filter_;
};

}  // namespace

std::unique_ptr<Command> MakeEventsCommand(CLI::App* app) {
  return std::make_unique<EventsCommand>(app);
}

}  // namespace raftkv::tools::dump
