#include "store/records/calendar.h"

#include <algorithm>
#include <cstdlib>

#include "common/coding.h"
#include "store/records/calendar_notes.h"

namespace raftkv::store {
namespace {

// A clock that was in use for this long is not taken to have been behind.
constexpr uint64_t kTrustedAfterMs = 24ull * 3600 * 1000;
// Clocks that differ by no more than this are both right.
constexpr int64_t kUsualSkewMs = 1500;
// Keeps sums of offsets and stamps from overflowing: about 30,000 years.
constexpr int64_t kOffsetMaxMs = int64_t{1} << 50;

bool ConsumeClockNote(std::string_view* in, ClockNote* note) {
  uint64_t offset = 0;
  uint64_t revision = 0;
  uint64_t index = 0;
  if (!ConsumeLittleEndian64(in, &offset) || !ConsumeVarint(in, &revision) ||
      !ConsumeVarint(in, &index)) {
    return false;
  }
  *note = {static_cast<int64_t>(offset), static_cast<int64_t>(revision), Index(index)};
  return note->offset_ms > -kOffsetMaxMs && note->offset_ms < kOffsetMaxMs;
}

bool ConsumeAppliedNote(std::string_view* in, AppliedNote* applied) {
  return ConsumeClockNote(in, &applied->note) && ConsumeVarint(in, &applied->clock_ms) &&
         ConsumeVarint(in, &applied->revision);
}

int64_t AddOffset(uint64_t clock_ms, int64_t offset_ms) {
  return static_cast<int64_t>(std::min<uint64_t>(clock_ms, kOffsetMaxMs)) + offset_ms;
}

}  // namespace

std::string EncodeClockNote(const ClockNote& note) {
  std::string out;
  AppendLittleEndian64(&out, static_cast<uint64_t>(note.offset_ms));
  AppendVarint(&out, static_cast<uint64_t>(note.after_revision));
  AppendVarint(&out, note.after_index.value());
  return out;
}

std::optional<ClockNote> DecodeClockNote(std::string_view bytes) {
  ClockNote note;
  if (!ConsumeClockNote(&bytes, &note)) return std::nullopt;
  return note;
}

void Calendar::Add(const ClockNote& note, uint64_t clock_ms, int64_t revision) {
  periods_.push_back({note, clock_ms, revision});
  if (periods_.size() > kPeriodsMax) {
    // Drops the period whose loss moves times the least: it joins the one before it.
    const auto step = [this](size_t i) {
      return std::abs(periods_[i].trusted_offset_ms - periods_[i - 1].trusted_offset_ms);
    };
    size_t least = 1;
    for (size_t i = 2; i + 1 < periods_.size(); ++i) {
      if (step(i) < step(least)) least = i;
    }
    periods_.erase(periods_.begin() + static_cast<ptrdiff_t>(least));
  }
  CorrectOffsets();
}

// Works back from the newest offset, which is all that is known about the present.
void Calendar::CorrectOffsets() {
  int64_t bound = periods_.back().note.offset_ms;
  periods_.back().trusted_offset_ms = bound;
  for (size_t i = periods_.size() - 1; i-- > 0;) {
    Period& period = periods_[i];
    const bool has_lasted = periods_[i + 1].clock_ms - period.clock_ms > kTrustedAfterMs;
    std::optional<int64_t> highest;
    if (has_lasted || period.note.offset_ms - bound <= kUsualSkewMs) {
      highest = std::min(period.note.offset_ms, bound);
    }
    for (size_t earlier = 0; earlier < i && !has_lasted; ++earlier) {
      const int64_t offset = periods_[earlier].note.offset_ms;
      if (offset > bound + kUsualSkewMs) continue;
      if (!highest || offset > *highest + kUsualSkewMs) highest = std::min(offset, bound);
    }
    bound = period.trusted_offset_ms = highest.value_or(bound);
  }
}

// Revisions from before the first note were made just before it.
const Calendar::Period& Calendar::PeriodOf(int64_t revision) const {
  size_t i = periods_.size() - 1;
  while (i > 0 && periods_[i].note.after_revision >= revision) --i;
  return periods_[i];
}

int64_t Calendar::TimeOfRevision(int64_t revision, uint64_t clock_ms) const {
  return AddOffset(clock_ms, PeriodOf(revision).trusted_offset_ms);
}

// A restore begins a new log. Its periods are the last ones, and the first of them begins with it.
int64_t Calendar::TimeOfEntry(Index index, uint64_t clock_ms) const {
  size_t i = periods_.size() - 1;
  while (i > 0 && periods_[i].note.after_index >= index &&
         periods_[i - 1].note.after_index <= periods_[i].note.after_index) {
    --i;
  }
  return AddOffset(clock_ms, periods_[i].trusted_offset_ms);
}

bool Calendar::IsCorrected(int64_t revision) const {
  const Period& period = PeriodOf(revision);
  return std::abs(period.trusted_offset_ms - period.note.offset_ms) > kUsualSkewMs;
}

int64_t Calendar::RevisionSeenBy(int64_t time_ms) const {
  int64_t revision = 0;
  for (const Period& period : periods_) {
    if (AddOffset(period.clock_ms, period.trusted_offset_ms) <= time_ms) revision = period.revision;
  }
  return revision;
}

std::string Calendar::Encode() const {
  std::string out;
  for (const Period& period : periods_) {
    out += EncodeClockNote(period.note);
    AppendVarint(&out, period.clock_ms);
    AppendVarint(&out, static_cast<uint64_t>(period.revision));
  }
  return out;
}

std::optional<Calendar> Calendar::Decode(std::string_view bytes) {
  Calendar calendar;
  while (!bytes.empty()) {
    AppliedNote applied;
    if (!ConsumeAppliedNote(&bytes, &applied) || calendar.periods_.size() == kPeriodsMax) {
      return std::nullopt;
    }
    calendar.periods_.push_back(
        {applied.note, applied.clock_ms, static_cast<int64_t>(applied.revision)});
  }
  if (!calendar.empty()) calendar.CorrectOffsets();
  return calendar;
}

std::vector<AppliedNote> NotesOf(const Calendar& calendar) {
  const std::string bytes = calendar.Encode();
  std::string_view in = bytes;
  std::vector<AppliedNote> notes;
  for (AppliedNote applied; ConsumeAppliedNote(&in, &applied);) notes.push_back(applied);
  return notes;
}

}  // namespace raftkv::store
