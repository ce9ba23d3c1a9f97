#include "tools/salvage/remains/log_remains.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/coding.h"
#include "etcd/input_file.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {
namespace {

constexpr uint64_t kRunBytes = 1 << 20;

}  // namespace

struct LogRemains::Spool {
  std::string parent;
  std::unique_ptr<NewFile> file;
  uint64_t written = 0;
  std::string buffer;

  uint64_t size() const { return written + buffer.size(); }

  Status Flush() {
    if (!file) {
      RAFTKV_ASSIGN_OR_RETURN(file, MakeScratchFile(parent));
    }
    written += buffer.size();
    return file->Write(std::exchange(buffer, {}));
  }

  Status Read(const Run& run, std::string* bytes) {
    RAFTKV_RETURN_IF_ERROR(Flush());
    RAFTKV_ASSIGN_OR_RETURN(const auto input, etcd::InputFile::Open(file->path()));
    return input->Read(run.offset, run.bytes, bytes);
  }
};

LogRemains::LogRemains(std::string scratch) : spool_(std::make_shared<Spool>()) {
  spool_->parent = std::move(scratch);
}

Status LogRemains::Add(LogPosition position, EntryKind kind, std::string_view payload) {
  const auto [index, term] = position;
  if (index.none() || index >= kEndOfLog || TermAt(index) == term) return Status::Ok();
  Drop(index, index);
  DropStaleAfter(position);
  // Terms never decrease along a log, so this entry was replaced.
  if (const auto next = runs_.upper_bound(index);
      next != runs_.begin() && std::prev(next)->second.term > term) {
    return Status::Ok();
  }
  Run* run = open_run_.none() ? nullptr : &runs_.at(open_run_);
  if (run == nullptr || run->last + 1 != index || run->term != term || run->bytes >= kRunBytes) {
    run = &(runs_[index] = {index, index, term, spool_, index, spool_->size()});
    open_run_ = index;
  }
  spool_->buffer.push_back(static_cast<char>(kind));
  AppendLengthPrefixed(&spool_->buffer, payload);
  run->last = index;
  run->bytes = spool_->size() - run->offset;
  return spool_->buffer.size() < kRunBytes ? Status::Ok() : spool_->Flush();
}

void LogRemains::Insert(Run run, Index first, Index last) {
  run.first = std::max(run.first, first);
  run.last = std::min(run.last, last);
  if (run.first <= run.last) runs_.emplace(run.first, run);
}

std::map<Index, LogRemains::Run>::const_iterator LogRemains::FirstRunFrom(Index index) const {
  const auto next = runs_.upper_bound(index);
  return next != runs_.begin() && std::prev(next)->second.last >= index ? std::prev(next) : next;
}

void LogRemains::Drop(Index first, Index last) {
  for (auto it = FirstRunFrom(first); it != runs_.end() && it->first <= last;) {
    const Run run = it->second;
    it = runs_.erase(it);
    open_run_ = Index();
    if (run.first < first) Insert(run, run.first, first - 1);
    Insert(run, last + 1, run.last);
  }
}

void LogRemains::DropStaleAfter(LogPosition position) {
  const Index from = position.index + 1;
  for (auto it = FirstRunFrom(from); it != runs_.end() && it->second.term < position.term;
       it = FirstRunFrom(from)) {
    Drop(from, it->second.last);
  }
}

void LogRemains::ResumeIn(Term term, Index committed) {
  if (term != last().term) Drop(committed + 1, kEndOfLog);
}

StatusOr<bool> LogRemains::FillFrom(const LogRemains& other) {
  // Two logs are equal up to an entry if both have that entry or a later one of its term.
  Index agreed = other.commit;
  for (const auto& [begin, theirs] : other.runs_) {
    for (auto it = FirstRunFrom(begin); it != runs_.end(); ++it) {
      const Run& ours = it->second;
      const Index first = std::max(ours.first, theirs.first);
      const Index last = std::min(ours.last, theirs.last);
      if (ours.term != theirs.term) {
        if (first <= std::min({last, commit, other.commit})) return false;
        continue;
      }
      agreed = std::max(agreed, last);
      if (first > last) break;
      RAFTKV_ASSIGN_OR_RETURN(const std::string our_payload, PayloadAt(last));
      RAFTKV_ASSIGN_OR_RETURN(const std::string their_payload, other.PayloadAt(last));
      if (our_payload != their_payload) return false;
    }
  }
  for (const auto& [begin, theirs] : other.runs_) {
    if (begin > agreed) break;
    Drop(begin, std::min(agreed, theirs.last));
    Insert(theirs, begin, agreed);
    DropStaleAfter({begin, theirs.term});
  }
  commit = std::max(commit, other.commit);
  cut = std::max(cut, other.cut);
  return true;
}

StatusOr<std::string> LogRemains::PayloadAt(Index index) const {
  std::string payload;
  RAFTKV_RETURN_IF_ERROR(ForEach(index, index, [&payload](const Entry& entry) {
    payload = entry.bytes();
    return Status::Ok();
  }));
  return payload;
}

Term LogRemains::TermAt(Index index) const {
  const auto it = FirstRunFrom(index);
  return it != runs_.end() && it->first <= index ? it->second.term : Term();
}

LogPosition LogRemains::last() const {
  if (runs_.empty()) return {};
  return {runs_.rbegin()->second.last, runs_.rbegin()->second.term};
}

uint64_t LogRemains::CountAfter(Index index) const {
  uint64_t count = 0;
  for (auto it = FirstRunFrom(index + 1); it != runs_.end(); ++it)
    count += it->second.last - std::max(index, it->first - 1);
  return count;
}

bool LogRemains::Leads(Index after, Index last) const {
  for (auto it = FirstRunFrom(after + 1); it != runs_.end() && it->first <= after + 1; ++it) {
    after = it->second.last;
  }
  return after >= last;
}

Status LogRemains::ForEach(Index first, Index last,
                           const std::function<Status(const Entry&)>& visit) const {
  std::string bytes;
  for (auto it = FirstRunFrom(first); it != runs_.end() && it->first <= last; ++it) {
    const Run& run = it->second;
    RAFTKV_RETURN_IF_ERROR(run.spool->Read(run, &bytes));
    std::string_view rest = bytes;
    for (Index index = run.stored_first; index <= std::min(run.last, last); ++index) {
      uint8_t kind = 0;
      std::string_view payload;
      if (!ConsumeByte(&rest, &kind) || !ConsumeLengthPrefixed(&rest, &payload)) {
        return {Code::kIoError, "a temporary file in " + run.spool->parent + " is damaged"};
      }
      if (index < std::max(run.first, first)) continue;
      RAFTKV_RETURN_IF_ERROR(visit({index, run.term, static_cast<EntryKind>(kind),
                                    std::make_shared<const std::string>(payload)}));
    }
  }
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
