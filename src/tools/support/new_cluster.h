// Helps the commands that make a node's directory: snapshot restore, replay, salvage.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "common/status.h"
#include "common/types.h"
#include "store/snapshot/restore.h"

namespace CLI {
class App;
}

namespace raftkv::tools {

// Describes the new node. The fields have the meaning of raftkvd's flags of the same names.
struct NewClusterFlags {
  std::string name = "default";
  std::string initial_cluster;  // empty: this node alone
  std::string initial_cluster_token = "raftkv-cluster";
  std::string initial_advertise_peer_urls = "http://127.0.0.1:2380";
  std::optional<int64_t> bump_revision;  // none: by the clock, at the first start
  bool mark_compacted = true;
  bool drop_auth = false;  // leave out users and roles
};

// Adds a flag for each field of `flags`.
void AddNewClusterOptions(CLI::App* command, NewClusterFlags* flags);

// Returns the identity, members and settings of the new node in `data_dir`. Returns
// kInvalidArgument if the flags contradict each other.
StatusOr<store::RestoreOptions> NewClusterOptions(const NewClusterFlags& flags,
                                                  const std::string& data_dir);

// Returns kAlreadyExists if `data_dir` exists and is not an empty directory.
Status CheckNewDirectory(const std::string& data_dir);
// Makes and locks `data_dir` as a start does, has `build` make the database in it, and makes the
// directory durable. `build` may use RestoreScratchIn(data_dir).
Status MakeNewDirectory(const std::string& data_dir, const std::function<Status()>& build);
std::string RestoreScratchIn(const std::string& data_dir);

// Returns the words that say at which revision a cluster goes on that is restored from `revision`.
std::string WhereItGoesOn(int64_t revision, const store::RestoreOptions& options);

// Returns instructions for starting a node on the new directory.
std::string HowToStart(const NewClusterFlags& flags, const std::string& data_dir);

}  // namespace raftkv::tools
