// Knows which database and which backup holds which writes, and judges what happens to them.
//
// It uses none of the product's ids. Each write has a number, and remembers the write that was applied
// before it. So the writes form a tree, and a history is a path from its root.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup/place/place.h"
#include "common/membership.h"
#include "common/types.h"

namespace raftkv::sim::bad_days {

// Counts from 1, and is the write's request id. 0 is the root of the tree.
using WriteNumber = uint64_t;

// Holds the truth about one database. It moves with the volume.
struct Truth {
  WriteNumber newest = 0;      // the applied state is this write's, or that of one before it
  std::set<WriteNumber> held;  // in the log or in the state
  int site = 0;                // where it was made
  bool is_damaged = false;
  bool is_given_up = false;     // by `member heal`
  bool must_not_found = false;  // `auto` or a restore has made it while there was a backup
  // A restore begins the log again. Adding this to an index keeps it growing along a path.
  uint64_t index_base = 0;
};

// The functions throw Violation. `who` names a machine.
class Judge {
 public:
  WriteNumber BeginWrite();
  void OnAcknowledged(WriteNumber write) { writes_.at(write).is_acknowledged = true; }
  // Returns the last write in the database's state, if it has applied the log up to `index`.
  WriteNumber LastAt(const Truth& data, Index index) const;
  std::set<WriteNumber> PathTo(WriteNumber write) const;
  bool LeadsTo(WriteNumber earlier, WriteNumber later) const;

  void OnLogged(const Entry& entry, Truth* data) const;
  void OnApplied(const std::string& who, const Entry& entry, Truth* data);
  // Checks that two parties which exchange entries, and have got to these writes, share a history.
  void CheckSameHistory(const std::string& who, WriteNumber own, const std::string& other,
                        WriteNumber others) const;

  // An operator who recovers gives up the cluster's writes so far, but no later ones.
  void OnRecovered(const Truth& survivor);
  // `witnesses` belong to the members that have just told this node that they have a majority.
  void OnSetAside(const std::string& who, const Truth& data,
                  const std::vector<std::shared_ptr<Truth>>& witnesses) const;
  // Checks the configuration in which a leader has replaced a voter that could have gone on.
  static void CheckTurn(const std::string& who, const Membership& after);

  void OnShipped(const std::string& who, const std::string& series, int site, const Truth& end);
  // Checks that every write which has been in the backup can still be restored.
  void CheckBackup(const std::string& who, backup::Place* place) const;
  bool HasBackup(int site) const { return LastShipped(site) != 0; }
  WriteNumber LastShipped(int site) const {
    return last_shipped_.contains(site) ? last_shipped_.at(site) : 0;
  }
  // Returns the last write of a restored state, which must have been the end of a series.
  WriteNumber OnRestored(const std::string& who, const std::set<WriteNumber>& found) const;

 private:
  struct Write {
    WriteNumber previous = 0;
    WriteNumber first = 0;  // on its path
    Index index;            // none until it is applied
    bool is_acknowledged = false;
  };

  WriteNumber NumberOf(const Entry& entry) const;

  std::vector<Write> writes_{1};
  std::map<WriteNumber, WriteNumber> given_up_to_;  // by the first write of the recovered history
  std::map<std::string, Truth> series_ends_;
  std::map<int, WriteNumber> last_shipped_;  // by site
  std::set<WriteNumber> ever_last_{0};       // in a series
};

}  // namespace raftkv::sim::bad_days
