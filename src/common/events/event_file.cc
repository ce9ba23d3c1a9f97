#include "common/events/event_file.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include <filesystem>
#include <fstream>
#include <optional>

#include "common/crc32c.h"
#include "common/formats/terminal.h"

namespace raftkv {
namespace {

std::optional<TimelineEvent> DecodeEventLine(const std::string& line) {
  if (EscapeControls(line) != line) return std::nullopt;
  const std::vector<std::string> fields = absl::StrSplit(line, absl::MaxSplits(' ', 4));
  int64_t time_ms = 0;
  if (fields.size() != 5 || !absl::SimpleAtoi(fields[1], &time_ms)) return std::nullopt;
  TimelineEvent event{time_ms, fields[2], fields[3], fields[4]};
  if (EncodeEventLine(event) != line + "\n") return std::nullopt;
  return event;
}

}  // namespace

std::string EncodeEventLine(const TimelineEvent& event) {
  const std::string rest =
      fmt::format("{} {} {} {}", event.time_ms, event.kind, event.level, event.text);
  return fmt::format("{:08x} {}\n", Crc32c(rest), rest);
}

StoredEvents ReadEventLines(std::istream& in) {
  StoredEvents stored;
  for (std::string line; std::getline(in, line);) {
    stored.is_torn = in.eof();
    if (std::optional<TimelineEvent> event = DecodeEventLine(line)) {
      stored.events.push_back(*std::move(event));
    } else if (!stored.is_torn) {
      ++stored.damaged_lines;
    }
  }
  return stored;
}

StatusOr<StoredEvents> ReadEventsFile(const std::string& data_dir, const char* name) {
  constexpr uintmax_t kBytesMax = 16 << 20;  // several times what a member writes
  const std::string path = data_dir + "/" + name;
  std::error_code error;
  const uintmax_t bytes = std::filesystem::file_size(path, error);
  if (error == std::errc::no_such_file_or_directory)
    return Status(Code::kNotFound, "there is no " + path);
  if (error || bytes > kBytesMax) {
    return Status(Code::kFailedPrecondition,
                  "can't read " + path + ": " + (error ? error.message() : "it is too large"));
  }
  std::ifstream file(path, std::ios::binary);
  StoredEvents stored = ReadEventLines(file);
  if (!file.eof()) return SystemError("read " + path);
  return stored;
}

}  // namespace raftkv
