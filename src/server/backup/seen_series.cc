#include "server/backup/seen_series.h"

#include <sstream>
#include <utility>

#include "common/log.h"
#include "datadir/markers.h"

namespace raftkv::server {

SeenSeries::SeenSeries(std::string data_dir, const std::string& place, const std::string& address,
                       bool has_moved, rocksdb::Env* env)
    : data_dir_(std::move(data_dir)),
      place_(place + " from " + address),
      env_(env),
      text_(datadir::ReadMarker(data_dir_, datadir::kBackedUpMarker, env).value_or("")) {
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
  const Status written = datadir::WriteMarker(data_dir_, datadir::kBackedUpMarker, text_, env_);
  if (!written.ok()) LogWarning("can't note where the backup is: {}", written.message());
}

}  // namespace raftkv::server
