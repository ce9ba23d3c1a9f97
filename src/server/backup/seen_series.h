// Remembers across restarts which series of its cluster this member has seen in the place. That tells
// a backup that has disappeared from one that was never made.
#pragma once

#include <set>
#include <string>

#include "common/ids/cluster_history.h"
#include "datadir/marker_files.h"

namespace raftkv::server {

// Its memory holds for one history and one place. Not thread-safe.
class SeenSeries {
 public:
  SeenSeries(std::string data_dir, std::string place, rocksdb::Env* env);

  std::set<std::string> Of(HistoryId history) const;
  // May wait for the disk.
  void Add(HistoryId history, const std::string& series);

 private:
  std::string Heading(HistoryId history) const;

  const std::string data_dir_;
  const std::string place_;
  rocksdb::Env* const env_;
  std::string text_;  // of the file: the heading, and a line for each series
};

}  // namespace raftkv::server
