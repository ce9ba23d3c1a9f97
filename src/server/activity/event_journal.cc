#include "server/activity/event_journal.h"

#include <absl/strings/str_replace.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "common/events/event_file.h"
#include "common/files/new_file.h"
#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "common/log_pause.h"

namespace raftkv::server {
namespace {

constexpr char kCleanStopEvent[] = "stopped";

// Returns what the reader must know about the gap between the stored events and this run.
std::vector<std::string> DescribeGap(const StatusOr<StoredEvents>& stored) {
  if (stored.status().code() == Code::kNotFound) return {};
  if (!stored.ok()) return {"earlier events are left out: " + stored.status().message()};
  std::vector<std::string> notes;
  if (stored->damaged_lines > 0)
    notes.push_back(fmt::format("earlier events are lost damaged_lines={}", stored->damaged_lines));
  if (!stored->events.empty() && stored->events.back().text != kCleanStopEvent)
    notes.emplace_back(
        "the last run recorded no clean stop: a kill, a power failure, or a fatal error that its "
        "log names");
  return notes;
}

}  // namespace

void EventJournal::Open(const std::string& data_dir) {
  StatusOr<StoredEvents> stored = ReadEventsFile(data_dir);
  const std::vector<std::string> gap = DescribeGap(stored);
  const std::lock_guard lock(mutex_);
  std::deque<TimelineEvent> fresh = std::exchange(events_, {});
  const int64_t start_ms = fresh.empty() ? NowMs() : fresh.front().time_ms;
  for (const std::string& note : gap) {
    fresh.push_front({start_ms, std::string(EventKindName(EventKind::kProcess)), "warning",
                      EscapeControls(note)});
  }
  counts_.clear();
  if (stored.ok()) {
    for (TimelineEvent& event : stored->events) Keep(std::move(event));
    if (stored->is_torn || stored->damaged_lines > 0) must_rewrite_ = true;
  }
  for (TimelineEvent& event : fresh) {
    unsaved_ += EncodeEventLine(event);
    Keep(std::move(event));
  }
  data_dir_ = data_dir;
  is_open_ = true;
  SaveSoon();
}

void EventJournal::Close() {
  RemoveEventSink(this);
  Add({NowMs(), std::string(EventKindName(EventKind::kProcess)), "info", kCleanStopEvent});
  {
    const std::lock_guard lock(mutex_);
    is_open_ = false;
  }
  writer_.Stop();
}

void EventJournal::NameMember(uint64_t id, const std::string& name) {
  // A short id could be mistaken for any other number in a text.
  if (name.empty() || id <= UINT32_MAX) return;
  const std::lock_guard lock(mutex_);
  names_[fmt::format("{:x}", id)] = EscapeControls(name);
}

void EventJournal::Add(TimelineEvent event) {
  const std::lock_guard lock(mutex_);
  event.text = absl::StrReplaceAll(event.text, names_);
  if (event.text.size() > kTextBytesMax) {
    size_t end = kTextBytesMax - 3;
    while ((event.text[end] & 0xc0) == 0x80) --end;  // not within a character
    event.text = event.text.substr(0, end) + "...";
  }
  if (is_open_ && !must_rewrite_) unsaved_ += EncodeEventLine(event);
  Keep(std::move(event));
  SaveSoon();
}

std::vector<TimelineEvent> EventJournal::Since(int64_t time_ms) const {
  const std::lock_guard lock(mutex_);
  std::vector<TimelineEvent> found;
  std::ranges::copy_if(events_, std::back_inserter(found),
                       [time_ms](const TimelineEvent& event) { return event.time_ms >= time_ms; });
  return found;
}

void EventJournal::RetrySaving() {
  const std::lock_guard lock(mutex_);
  if (must_rewrite_) SaveSoon();
}

void EventJournal::Keep(TimelineEvent event) {
  if (size_t& count = counts_[event.kind]; count < kEventsOfAKindMax) {
    ++count;
  } else {
    events_.erase(std::ranges::find(events_, event.kind, &TimelineEvent::kind));
    if (++dropped_lines_ >= kEventsOfAKindMax) must_rewrite_ = true;
  }
  events_.push_back(std::move(event));
}

void EventJournal::SaveSoon() {
  if (is_open_ && !std::exchange(is_saving_, true)) writer_.Post([this] { Save(); });
}

void EventJournal::Save() {
  std::unique_lock lock(mutex_);
  is_saving_ = false;
  std::string lines = std::exchange(unsaved_, {});
  const bool replaces = std::exchange(must_rewrite_, false);
  if (replaces) {
    lines.clear();
    for (const TimelineEvent& event : events_) lines += EncodeEventLine(event);
    dropped_lines_ = 0;
  }
  lock.unlock();
  const Status written = Write(lines, replaces);
  if (written.ok()) return;
  static auto* const pause = new LogPause;
  if (pause->Over()) LogWarning("recent events are only in memory: {}", written.message());
  lock.lock();
  must_rewrite_ = true;  // a part of a line may be there
}

// Appends are not synced, because that would delay the log's syncs just when a leader is elected.
Status EventJournal::Write(const std::string& lines, bool replaces) const {
  const std::string path = data_dir_ + "/" + kEventsFile;
  if (replaces) {
    NewFile file;
    RAFTKV_RETURN_IF_ERROR(file.Create(data_dir_ + "/" + kNewEventsFile));
    RAFTKV_RETURN_IF_ERROR(file.Write(lines));
    return file.Publish(path);
  }
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
  if (fd < 0) return SystemError("open " + path);
  Status status = WriteAll(fd, lines) ? Status::Ok() : SystemError("write " + path);
  close(fd);
  return status;
}

}  // namespace raftkv::server
