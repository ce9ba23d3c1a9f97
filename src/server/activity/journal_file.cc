#include "server/activity/journal_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/files/new_file.h"
#include "common/log_pause.h"

namespace raftkv::server {
namespace {

Status ReplaceJournal(const std::string& path, const std::string& lines, bool syncs) {
  NewFile file;
  RAFTKV_RETURN_IF_ERROR(file.Create(path + kNewJournalSuffix));
  RAFTKV_RETURN_IF_ERROR(file.Write(lines));
  return syncs ? file.Publish(path) : file.PublishUnsynced(path);
}

// Appends are not synced, because that would delay the log's syncs just when a leader is elected or
// requests are slow.
Status AppendToJournal(const std::string& path, const std::string& lines) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
  if (fd < 0) return SystemError("open " + path);
  Status status = WriteAll(fd, lines) ? Status::Ok() : SystemError("write " + path);
  close(fd);
  return status;
}

}  // namespace

void JournalFile::Open(const std::string& data_dir, StoredEvents stored,
                       std::vector<TimelineEvent> notes) {
  const MutexLock lock(&mutex_);
  std::vector<TimelineEvent> fresh = std::move(notes);
  std::ranges::move(events_, std::back_inserter(fresh));
  events_.clear();
  counts_.clear();
  for (TimelineEvent& event : stored.events) Keep(std::move(event));
  if (stored.is_torn || stored.damaged_lines > 0) must_rewrite_ = true;
  for (TimelineEvent& event : fresh) {
    unsaved_ += EncodeEventLine(event);
    Keep(std::move(event));
  }
  path_ = data_dir + "/" + name_;
  is_open_ = true;
  SaveSoon();
}

void JournalFile::Close() {
  const MutexLock lock(&mutex_);
  is_open_ = false;
}

void JournalFile::Add(TimelineEvent event) {
  const MutexLock lock(&mutex_);
  if (is_open_ && !must_rewrite_) unsaved_ += EncodeEventLine(event);
  Keep(std::move(event));
  SaveSoon();
}

std::vector<TimelineEvent> JournalFile::Since(int64_t time_ms) const {
  const MutexLock lock(&mutex_);
  std::vector<TimelineEvent> found;
  std::ranges::copy_if(events_, std::back_inserter(found),
                       [time_ms](const TimelineEvent& event) { return event.time_ms >= time_ms; });
  return found;
}

void JournalFile::RetrySaving() {
  const MutexLock lock(&mutex_);
  if (must_rewrite_) SaveSoon();
}

void JournalFile::Keep(TimelineEvent event) {
  if (size_t& count = counts_[event.kind]; count < limits_.events_of_a_kind) {
    ++count;
  } else {
    events_.erase(std::ranges::find(events_, event.kind, &TimelineEvent::kind));
    if (++dropped_lines_ >= limits_.dropped_lines) must_rewrite_ = true;
  }
  events_.push_back(std::move(event));
}

void JournalFile::SaveSoon() {
  if (is_open_ && !std::exchange(is_saving_, true)) writer_->Post([this] { Save(); });
}

void JournalFile::Save() {
  std::string path;
  std::string lines;
  bool replaces = false;
  {
    const MutexLock lock(&mutex_);
    is_saving_ = false;
    path = path_;
    lines = std::exchange(unsaved_, {});
    replaces = std::exchange(must_rewrite_, false);
    if (replaces) {
      lines.clear();
      for (const TimelineEvent& event : events_) lines += EncodeEventLine(event);
      dropped_lines_ = 0;
    }
  }
  // That file is rewritten often just when the disk is slow, and the timeline would wait for its sync.
  const bool syncs = std::string_view(name_) != kSlowFile;
  const Status written =
      replaces ? ReplaceJournal(path, lines, syncs) : AppendToJournal(path, lines);
  if (written.ok()) return;
  static auto* const pause = new LogPause;
  if (pause->Over()) LogWarning("recent events are only in memory: {}", written.message());
  const MutexLock lock(&mutex_);
  must_rewrite_ = true;  // a part of a line may be there
}

}  // namespace raftkv::server
