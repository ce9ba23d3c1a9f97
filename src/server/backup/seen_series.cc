#include "server/backup/seen_series.h"

#include <sstream>
#include <utility>

#include "common/log.h"
#include "datadir/markers.h"

namespace raftkv::server {

SeenSeries::SeenSeries(std::string data_dir, std::string place, rocksdb::Env* env)
    : data_dir_(std::move(data_dir)),
      place_(std::move(place)),
      env_(env),
      text_(datadir::ReadMarker(data_dir_, datadir::kBackedUpMarker, env).value_or("")) {}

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
  if (history.none() || names.contains(series)) return;
  if (names.size() >= kSeriesMax) names.erase(names.begin());
  names.insert(series);
  text_ = Heading(history);
  for (const std::string& name : names) text_ += name + "\n";
  const Status written = datadir::WriteMarker(data_dir_, datadir::kBackedUpMarker, text_, env_);
  if (!written.ok()) LogWarning("can't note where the backup is: {}", written.message());
}

}  // namespace raftkv::server
