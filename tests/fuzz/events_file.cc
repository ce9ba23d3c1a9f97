// The file in which a member keeps its timeline (src/common/events/event_file.h).
#include <algorithm>
#include <sstream>
#include <string>

#include "common/crc32c.h"
#include "common/events/event_file.h"
#include "common/formats/terminal.h"
#include "fuzz/fuzz.h"

namespace raftkv::fuzz {
namespace {

StoredEvents CheckedEventsOf(const std::string& file) {
  std::istringstream in(file);
  StoredEvents stored = ReadEventLines(in);
  Require(stored.is_torn == (!file.empty() && file.back() != '\n'), "a torn end is misjudged");
  const auto lines = static_cast<size_t>(std::ranges::count(file, '\n'));
  const size_t seen = stored.events.size() + stored.damaged_lines;
  Require(seen == lines || (stored.is_torn && seen == lines + 1), "a line is lost without notice");
  const std::string ended = file + "\n";
  size_t at = 0;
  for (const TimelineEvent& event : stored.events) {
    const std::string shown = event.kind + " " + event.level + " " + event.text;
    Require(EscapeControls(shown) == shown, "an event has control characters");
    at = ended.find(EncodeEventLine(event), at);
    Require(at != std::string::npos, "an event is not in the file, or out of order");
    ++at;
  }
  return stored;
}

}  // namespace

FUZZ_TARGET(events_file) {
  const std::string file(input);
  CheckedEventsOf(file);

  std::istringstream in(file);
  std::string with_checksums;
  for (std::string line; std::getline(in, line);) {
    line.erase(0, line.find(' ') + 1);
    with_checksums += fmt::format("{:08x} {}\n", Crc32c(line), line);
  }
  CheckedEventsOf(with_checksums);

  const TimelineEvent added{1, "process", "info", EscapeControls(input)};
  const StoredEvents longer = CheckedEventsOf(file + "\n" + EncodeEventLine(added));
  Require(!longer.events.empty() && longer.events.back() == added,
          "an event is lost because of its text, or of damage before it");
}

}  // namespace raftkv::fuzz
