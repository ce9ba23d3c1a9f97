// Describes what an undo does to each key, and keeps that in a file, because it may not fit into
// memory.
#pragma once

#include <cstdint>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"

namespace raftkv::tools::ctl::undo {

enum class Action : char {
  kPutBack,     // the key was deleted since
  kChangeBack,  // it has another value or lease now
  kDelete,      // it was created since
  kKeep,        // it was created since, and stays
  kLeaveOut,    // its lease has ended
};

struct Step {
  Action action = Action::kPutBack;
  bool loses_lease = false;  // its lease has ended, and it is written without one
  // What to write. Its mod_revision is the one that the key must still have; 0: it must be absent.
  mvccpb::KeyValue kv;
  bool frees_room = false;  // it deletes the key, or gives it a shorter value

  bool writes() const { return action != Action::kKeep && action != Action::kLeaveOut; }
};

// Counts keys.
struct Tally {
  int64_t put_back = 0;
  int64_t changed_back = 0;
  int64_t deleted = 0;
  int64_t kept = 0;
  int64_t left_out = 0;
  // These two are among the first two.
  int64_t with_lease = 0;
  int64_t without_lease = 0;

  void Add(const Step& step);
  int64_t writes() const { return put_back + changed_back + deleted; }
};

// Holds steps in a file without a name. It is written first, and can then be read several times.
class StepFile {
 public:
  // Makes the file in ScratchParent(scratch_dir).
  static StatusOr<std::unique_ptr<StepFile>> Make(const std::string& scratch_dir);

  Status Append(const Step& step);
  // Ends writing, and goes to the first step.
  Status Rewind();
  // Returns nothing after the last step.
  StatusOr<std::optional<Step>> Next();
  // From now on, Next gives the steps in the order in which their keys were once created. That takes
  // memory, so more than a million stay as they are.
  Status SortByCreation();

  int64_t size() const { return written_; }

 private:
  StepFile() = default;
  Status Check(const std::string& verb) const;

  std::string directory_;
  std::fstream file_;
  int64_t written_ = 0;
  int64_t read_ = 0;
  std::vector<std::pair<int64_t, std::streamoff>> order_;  // create revisions and places
};

}  // namespace raftkv::tools::ctl::undo
