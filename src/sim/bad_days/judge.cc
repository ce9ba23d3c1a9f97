#include "sim/bad_days/judge.h"

#include <fmt/core.h>

#include <algorithm>

#include "backup/catalog.h"
#include "sim/judges/checker.h"
#include "store/records/command.h"

namespace raftkv::sim::bad_days {

WriteNumber Judge::BeginWrite() {
  writes_.emplace_back();
  return writes_.size() - 1;
}

WriteNumber Judge::NumberOf(const Entry& entry) const {
  const bool is_put = entry.kind == EntryKind::kCommand &&
                      store::HasCommandType(entry.bytes(), store::CommandType::kPut);
  return is_put ? store::CommandRequestId(entry.bytes()) : 0;
}

WriteNumber Judge::LastAt(const Truth& data, Index index) const {
  WriteNumber write = data.newest;
  while (writes_[write].index > index + data.index_base) write = writes_[write].previous;
  return write;
}

std::set<WriteNumber> Judge::PathTo(WriteNumber write) const {
  std::set<WriteNumber> path;
  for (; write != 0; write = writes_[write].previous) path.insert(write);
  return path;
}

bool Judge::LeadsTo(WriteNumber earlier, WriteNumber later) const {
  return LastAt({later}, writes_[earlier].index) == earlier;
}

void Judge::OnLogged(const Entry& entry, Truth* data) const {
  if (const WriteNumber number = NumberOf(entry); number != 0) data->held.insert(number);
}

void Judge::OnApplied(const std::string& who, const Entry& entry, Truth* data) {
  const WriteNumber previous = LastAt(*data, entry.index - 1);
  const WriteNumber number = NumberOf(entry);
  if (number != 0) {
    Write& write = writes_.at(number);
    if (write.index.none()) {
      if (previous == 0 && data->must_not_found) {
        throw Violation(who + " serves an empty cluster although it has a backup");
      }
      write = {previous, previous == 0 ? number : writes_[previous].first,
               entry.index + data->index_base};
    }
    if (write.previous != previous || write.index != entry.index + data->index_base) {
      throw Violation(
          fmt::format("histories mix: {} applies write {} after {}, and others after {}", who,
                      number, previous, write.previous));
    }
    data->held.insert(number);
  }
  // A replay stays on the known path. A recovery may leave it.
  const WriteNumber last = number != 0 ? number : previous;
  if (LastAt(*data, entry.index) != last) data->newest = last;
}

void Judge::CheckSameHistory(const std::string& who, WriteNumber own, const std::string& other,
                             WriteNumber others) const {
  if (LeadsTo(own, others) || LeadsTo(others, own)) return;
  throw Violation(fmt::format("histories mix: {}, at write {}, admits {}, at write {} of another",
                              who, own, other, others));
}

void Judge::OnRecovered(const Truth& survivor) {
  given_up_to_[writes_[survivor.newest].first] = writes_.size() - 1;
}

void Judge::OnSetAside(const std::string& who, const Truth& data,
                       const std::vector<std::shared_ptr<Truth>>& witnesses) const {
  if (data.is_given_up) return;
  for (const WriteNumber number : data.held) {
    const Write& write = writes_[number];
    const auto given_up = given_up_to_.find(write.first);
    const bool is_given_up = given_up != given_up_to_.end() && number <= given_up->second;
    const auto keeps = [number](const auto& witness) { return witness->held.contains(number); };
    if (!write.is_acknowledged || is_given_up || std::ranges::any_of(witnesses, keeps)) continue;
    throw Violation(
        fmt::format("{} sets the acknowledged write {} aside unasked, for a cluster that lacks it",
                    who, number));
  }
}

void Judge::CheckTurn(const std::string& who, const Membership& after) {
  if (after.voters.size() > after.All().size() / 2) return;
  throw Violation(fmt::format("healing {} leaves only {} of {} members with data and a vote", who,
                              after.voters.size(), after.All().size()));
}

void Judge::OnShipped(const std::string& who, const std::string& series, int site,
                      const Truth& end) {
  Truth& known = series_ends_[series];
  CheckSameHistory("the series " + series, known.newest, who, end.newest);
  if (LeadsTo(known.newest, end.newest)) known = end;
  if (known.newest != 0) last_shipped_[site] = known.newest;
  ever_last_.insert(known.newest);
}

WriteNumber Judge::OnRestored(const std::string& who, const std::set<WriteNumber>& found) const {
  for (const WriteNumber last : ever_last_) {
    if (PathTo(last) == found) return last;
  }
  throw Violation(who + " has restored a state with which no backup ended");
}

void Judge::CheckBackup(const std::string& who, backup::Place* place) const {
  std::vector<WriteNumber> restorable{0};
  for (const auto& [series, end] : series_ends_) {
    const std::vector<backup::FullCopy> copies = backup::ListCopies(place, series).value();
    if (copies.empty()) continue;
    Index reach = copies.back().position.index;
    const std::vector<backup::ChangesFile> files = backup::ListChanges(place, series).value();
    for (const backup::ChangesFile& file : files) {
      if (file.first <= reach + 1) reach = std::max(reach, file.last);
    }
    restorable.push_back(LastAt(end, reach));
  }
  for (const auto& series : series_ends_) {
    const auto includes = [&](WriteNumber last) { return LeadsTo(series.second.newest, last); };
    if (std::ranges::any_of(restorable, includes)) continue;
    throw Violation(fmt::format("{} deletes the last backup of write {}, in the series {}", who,
                                series.second.newest, series.first));
  }
}

}  // namespace raftkv::sim::bad_days
