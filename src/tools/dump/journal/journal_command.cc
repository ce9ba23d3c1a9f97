#include "tools/dump/journal/journal_command.h"

#include <algorithm>
#include <utility>

#include "common/events/event_file.h"

namespace raftkv::tools::dump {

JournalCommand::JournalCommand(CLI::App* parent, const About& about, const Journal& journal)
    : Command(parent, about), journal_(journal) {
  app()->add_option("dir", paths_, "The --data-dir of one node, or of several")->required();
}

Status JournalCommand::Run(Report* report) {
  std::vector<Row> rows;
  for (const std::string& path : paths_) {
    const StatusOr<StoredEvents> stored = ReadEventsFile(NodeDirectoryIn(path), journal_.file);
    if (!stored.ok()) {
      return stored.status().WithMessage(fmt::format("{}; give a --data-dir in which {} has run",
                                                     stored.status().message(),
                                                     journal_.written_by));
    }
    if (stored->damaged_lines > 0) {
      report->Problem(fmt::format("{}: some {} can't be read, damaged lines: {}",
                                  EscapeControls(path), journal_.contents, stored->damaged_lines));
    }
    for (Row& row : RowsOf(EscapeControls(path), stored->events)) {
      if (filter_.Wants(row.time_ms, row.kind)) rows.push_back(std::move(row));
    }
  }
  std::ranges::stable_sort(rows, {}, &Row::time_ms);
  if (report->output().format == Format::kText && !rows.empty() && !Heading().empty())
    report->Print(Heading(), {});
  for (const Row& row : rows) report->Print(row.text, row.json);
  report->Print(
      fmt::format("{} {}", rows.size(), journal_.contents),
      {{"type", "end"}, {journal_.count_name, rows.size()}, {"problems", report->problems()}});
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
