// Saves a backup from a running node, inspects a backup file, and restores data directories from
// it. Every function prints and returns the exit code (commands.h).
#pragma once

#include <string>

#include "tools/client/client.h"
#include "tools/ctl/commands.h"
#include "tools/support/new_cluster.h"

namespace raftkv::tools::ctl {

struct SaveFlags {
  bool wants_etcd_format = false;
  // If no endpoint can show that its data is current and sound, take a snapshot all the same.
  bool allows_stale = false;
};

// Streams a snapshot from the first endpoint that gives a current one into `path`. Replaces the file
// atomically, and only after the whole snapshot has been checked and is on disk. With "-", writes it
// to standard output as it arrives.
int RunSnapshotSave(Client* client, const Output& output, const std::string& path,
                    const SaveFlags& flags = {});

// Checks all of the file, and says what is in it. An etcd file without a SHA-256 can't be checked, so
// that fails unless `skips_hash_check`.
int RunSnapshotStatus(const Output& output, const std::string& path, bool skips_hash_check = false);

struct RestoreFlags : NewClusterFlags {
  std::string path;
  std::string data_dir;  // empty: <name>.raftkv
  bool keeps_existing = false;
  // These two are etcdutl's.
  bool skip_hash_check = false;
  bool asks_to_mark_compacted = false;
};

// Makes the data directory of one node of a new cluster; every node restores the same file.
int RunSnapshotRestore(const Output& output, const RestoreFlags& flags);

}  // namespace raftkv::tools::ctl
