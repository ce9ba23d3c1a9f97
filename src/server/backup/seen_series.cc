#include "server/backup/seen_series.h"

#include <sstream>
#include <utility>

#include "common/log.h"

namespace raftkv::server {

SeenSeries::SeenSeries(datadir::StartRecordFile* record, const std::string& place,
                       const std::string& address, bool has_moved)
    : record_(record), place_(place + " from " + address), text_(record->Get().seen_series()) {
  const size_t older = text_.find(" " + place + "\n");
  if (older == std::string::npos || has_moved) return;
  text_.replace(older + 1, place.size(), place_);
  is_stored_ = false;
}

std::string SeenSeries::Heading(HistoryId history) const {
  return HistoryIdText(history) + " " + place_ + "\n";
}

std::set<std::string> SeenSeries::Of(HistoryId history) const {
  const std::string heading = Heading(history);
  if (!text_.starts_with(heading)) return {};
  std::istringstream lines(text_.substr(heading.size()));
  std::set<std::string> names;
  for (std::string name; lines >> name;) names.insert(name);
  return names;
}

void SeenSeries::Add(HistoryId history, const std::string& series) {
  constexpr size_t kSeriesMax = 64;
  std::set<std::string> names = Of(history);
  if (history.none() || (names.contains(series) && is_stored_)) return;
  is_stored_ = true;
  if (names.size() >= kSeriesMax) names.erase(names.begin());
  names.insert(series);
  text_ = Heading(history);
  for (const std::string& name : names) text_ += name + "\n";
  const Status written = record_->Update([this](datadir::StartRecord* record) {
    record->set_seen_series(text_);
    record->clear_origin();
  });
  if (!written.ok()) LogWarning("can't note where the backup is: {}", written.message());
}

}  // namespace raftkv::server
