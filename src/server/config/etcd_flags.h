// Handles etcd's flags that raftkv does not implement. Most are accepted and ignored, so that a
// node starts with the flags that its operator uses for etcd. Those that would mislead are
// refused.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "common/status.h"

namespace CLI {
class App;
}

namespace raftkv::server {

class EtcdFlags {
 public:
  // Adds the flags to `app`, but not to its --help. This object must outlive the parsing.
  void Define(CLI::App* app);

  // Checks the flags that were given. Returns kInvalidArgument if one is refused, with a message
  // that says what to do instead. Otherwise adds a sentence to `notes` for each flag that has no
  // effect.
  Status Check(std::vector<std::string>* notes) const;

 private:
  std::deque<std::string> values_;  // in the order of the table of flags; "": not given
};

}  // namespace raftkv::server
