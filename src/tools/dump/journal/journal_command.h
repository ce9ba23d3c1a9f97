// Provides the base class of the subcommands that list a journal file of one or several nodes. They
// need no database that opens.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/events/events.h"
#include "tools/dump/commands/command.h"
#include "tools/support/event_text.h"

namespace raftkv::tools::dump {

class JournalCommand : public Command {
 protected:
  struct Journal {
    const char* file;
    const char* contents;    // in words, such as "slow requests"
    const char* count_name;  // the field of the last JSON record that counts the rows
    const char* written_by;  // the versions that write the file
  };
  struct Row {
    int64_t time_ms = 0;
    std::string kind;
    std::string text;
    Json json;
  };

  JournalCommand(CLI::App* parent, const About& about, const Journal& journal);

  EventFilter& filter() { return filter_; }

 private:
  // `events` are all of one node, in the order of its file. `directory` is escaped.
  virtual std::vector<Row> RowsOf(const std::string& directory,
                                  const std::vector<TimelineEvent>& events) const = 0;
  virtual std::string Heading() const { return ""; }

  Status Prepare() override { return filter_.Check(); }
  Status Run(Report* report) override;

  const Journal journal_;
  std::vector<std::string> paths_;
  EventFilter filter_;
};

}  // namespace raftkv::tools::dump
