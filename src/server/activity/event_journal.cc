#include "server/activity/event_journal.h"

#include <absl/strings/str_replace.h>

#include <utility>

#include "common/events/event_file.h"
#include "common/events/packed_events.h"
#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "server/activity/slow_log.h"

namespace raftkv::server {
namespace {

constexpr char kCleanStopEvent[] = "stopped";

TimelineEvent StartWarning(int64_t time_ms, const std::string& text) {
  return {time_ms, std::string(EventKindName(EventKind::kProcess)), "warning",
          EscapeControls(text)};
}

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

// Slow requests come in floods while the disk is slow, so their file gets more room between rewrites.
EventJournal::EventJournal()
    : timeline_(kEventsFile, {kEventsOfAKindMax, kEventsOfAKindMax}, &writer_),
      plots_(kPlotsFile, {TrendHistory::kReportsMax, TrendHistory::kReportsMax}, &writer_),
      slow_(kSlowFile, {SlowLog::kRequestsMax, 4 * SlowLog::kRequestsMax}, &writer_) {
  SetEventSink(this);
}

void EventJournal::Open(const std::string& data_dir) {
  StatusOr<StoredEvents> stored = ReadEventsFile(data_dir);
  const std::vector<TimelineEvent> fresh = timeline_.Since(0);
  const int64_t start_ms = fresh.empty() ? NowMs() : fresh.front().time_ms;
  std::vector<TimelineEvent> notes;
  for (const std::string& note : DescribeGap(stored))
    notes.insert(notes.begin(), StartWarning(start_ms, note));
  timeline_.Open(data_dir, stored.ok() ? std::move(*stored) : StoredEvents(), std::move(notes));
  OpenBesideTimeline(data_dir, &plots_);
  knows_earlier_requests_ = OpenBesideTimeline(data_dir, &slow_);
}

bool EventJournal::OpenBesideTimeline(const std::string& data_dir, JournalFile* file) {
  StatusOr<StoredEvents> stored = ReadEventsFile(data_dir, file->name());
  if (!stored.ok()) {
    if (stored.status().code() != Code::kNotFound)
      Add(StartWarning(NowMs(),
                       "a file of earlier runs is left out: " + stored.status().message()));
    file->Open(data_dir, {});
    return false;
  }
  if (stored->damaged_lines > 0) {
    Add(StartWarning(NowMs(), fmt::format("a part of {} is lost damaged_lines={}", file->name(),
                                          stored->damaged_lines)));
  }
  file->Open(data_dir, std::move(*stored));
  return true;
}

void EventJournal::Close() {
  RemoveEventSink(this);
  Add({NowMs(), std::string(EventKindName(EventKind::kProcess)), "info", kCleanStopEvent});
  for (JournalFile* file : {&timeline_, &plots_, &slow_}) file->Close();
  writer_.Stop();
}

void EventJournal::NameMember(uint64_t id, const std::string& name) {
  // A short id could be mistaken for any other number in a text.
  if (name.empty() || id <= UINT32_MAX) return;
  const std::lock_guard lock(names_mutex_);
  names_[fmt::format("{:x}", id)] = EscapeControls(name);
}

void EventJournal::Add(TimelineEvent event) {
  const std::lock_guard lock(names_mutex_);
  event.text = absl::StrReplaceAll(event.text, names_);
  if (event.text.size() > kTextBytesMax) {
    size_t end = kTextBytesMax - 3;
    while ((event.text[end] & 0xc0) == 0x80) --end;  // not within a character
    event.text = event.text.substr(0, end) + "...";
  }
  timeline_.Add(std::move(event));
}

void EventJournal::RetrySaving() {
  for (JournalFile* file : {&timeline_, &plots_, &slow_}) file->RetrySaving();
}

void EventJournal::AddSlowRequest(raftkvpb::SlowRequest request) {
  constexpr size_t kSavedBytesMax = 1500;
  // Only these names can be long. A user's is not cut, because it might then be another user's.
  if (request.ByteSizeLong() > kSavedBytesMax) request.mutable_client()->clear_program();
  if (request.ByteSizeLong() > kSavedBytesMax) request.mutable_client()->clear_certificate();
  if (request.ByteSizeLong() > kSavedBytesMax) request.mutable_client()->clear_user();
  slow_.Add(PackEvent(kSlowKind, request));
}

std::vector<raftkvpb::SlowRequest> EventJournal::SlowRequests() const {
  std::vector<raftkvpb::SlowRequest> requests;
  for (const TimelineEvent& event : slow_.Since(0)) {
    if (auto request = UnpackEvent<raftkvpb::SlowRequest>(kSlowKind, event))
      requests.push_back(*std::move(request));
  }
  return requests;
}

}  // namespace raftkv::server
