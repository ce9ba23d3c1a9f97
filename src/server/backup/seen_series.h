// Remembers across restarts which series of its cluster this member has seen in the place. That tells
// a backup that has disappeared from one that was never made.
#pragma once

#include <set>
#include <string>

#include "common/ids/cluster_history.h"
#include "datadir/start_record.h"

namespace raftkv::server {

// Its memory holds for one history, one place and one address, so a clone does not inherit it.
// Not thread-safe.
class SeenSeries {
 public:
  // Older versions noted no address. Their list counts unless the member `has_moved`.
  SeenSeries(datadir::StartRecordFile* record, const std::string& place, const std::string& address,
             bool has_moved);

  std::set<std::string> Of(HistoryId history) const;
  // May wait for the disk.
  void Add(HistoryId history, const std::string& series);

 private:
  std::string Heading(HistoryId history) const;

  datadir::StartRecordFile* const record_;
  const std::string place_;  // with the address
  std::string text_;         // in the record: the heading, and a line for each series
  bool is_stored_ = true;
};

}  // namespace raftkv::server
