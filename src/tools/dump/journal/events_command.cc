// raftkv-dump events: the timeline of stopped members. It needs no database that opens.
#include <memory>
#include <string>
#include <vector>

#include "common/events/event_file.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/journal/journal_command.h"

namespace raftkv::tools::dump {
namespace {

class EventsCommand : public JournalCommand {
 public:
  explicit EventsCommand(CLI::App* parent)
      : JournalCommand(parent,
                       {.name = "events",
                        .description = "Show a timeline of starts, elections, health problems, "
                                       "alarms, repairs and backups",
                        .example = "raftkv-dump events data/n1 --since 1h"},
                       {kEventsFile, "events", "events", "raftkv 0.4 or later"}) {
    filter().AddFlags(app());
  }

 private:
  std::vector<Row> RowsOf(const std::string& directory,
                          const std::vector<TimelineEvent>& events) const override {
    std::vector<Row> rows;
    rows.reserve(events.size());
    for (const TimelineEvent& event : events) {
      rows.push_back({event.time_ms, event.kind, EventText(directory, event),
                      Json{{"type", "event"},
                           {"directory", directory},
                           {"time_ms", event.time_ms},
                           {"kind", event.kind},
                           {"level", event.level},
                           {"text", event.text}}});
    }
    return rows;
  }
};

}  // namespace

std::unique_ptr<Command> MakeEventsCommand(CLI::App* app) {
  return std::make_unique<EventsCommand>(app);
}

}  // namespace raftkv::tools::dump
