#include "torture/reports/transcript.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/formats/terminal.h"
#include "torture/reports/wording.h"

namespace raftkv::torture {

std::string FormatLine(const TranscriptLine& line) {
  return fmt::format("{:6.1f} s  {}{}{}", static_cast<double>(line.at_ns) / 1e9, line.source,
                     line.source.empty() ? "" : " | ", line.text);
}

void Transcript::AddEvent(int64_t at_ns, const std::string& text) {
  const MutexLock lock(&mutex_);
  KeepWaiting();
  Keep({at_ns, "", text});
}

void Transcript::AddOutput(int64_t at_ns, const std::string& source, std::string_view text) {
  if (text.ends_with('\r')) text.remove_suffix(1);
  TranscriptLine line{at_ns, source, std::string(text.substr(0, kLineBytesMax))};
  if (text.size() > kLineBytesMax) line.text += " ...";
  const MutexLock lock(&mutex_);
  if (++lines_since_event_ <= kLinesAfterEvent) return Keep(std::move(line));
  waiting_.push_back(std::move(line));
  if (waiting_.size() > kLinesBeforeEvent) waiting_.pop_front();
}

std::vector<TranscriptLine> Transcript::TakeLines() {
  const MutexLock lock(&mutex_);
  KeepWaiting();
  return std::exchange(kept_, {});
}

void Transcript::Keep(TranscriptLine line) {
  if (!line.source.empty()) {
    std::ranges::replace(line.text, '\t', ' ');
    line.text = EscapeControls(line.text);
  }
  // Threads read the clock before they get the lock.
  if (!kept_.empty()) line.at_ns = std::max(line.at_ns, kept_.back().at_ns);
  show_(line);
  kept_.push_back(std::move(line));
}

void Transcript::KeepWaiting() {
  if (const size_t kept = kLinesAfterEvent + kLinesBeforeEvent; lines_since_event_ > kept) {
    Keep({waiting_.front().at_ns, "",
          "(" + Counted(lines_since_event_ - kept, "line") + " left out; see program.log)"});
  }
  for (TranscriptLine& line : waiting_) Keep(std::move(line));
  waiting_.clear();
  lines_since_event_ = 0;
}

}  // namespace raftkv::torture
