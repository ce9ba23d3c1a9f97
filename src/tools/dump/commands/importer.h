// Puts keys into a cluster, in transactions that never overwrite an unexpected value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/dump/commands/export_format.h"

namespace raftkv::tools::dump {

struct ImportCounts {
  uint64_t created = 0;
  uint64_t present = 0;      // keys that already had the same value
  uint64_t overwritten = 0;  // keys that had another value
  uint64_t leases = 0;       // keys whose lease was left out
};

// Imports keys in batches. Each transaction puts up to 128 keys if none of them has changed since
// it was last read, and otherwise reads them. A transaction carries a session, so that the client
// may send it again. A whole import may be repeated, because keys that have the right value are
// left alone.
//
// Calls block. Not thread-safe.
class Importer {
 public:
  // Creates an importer. `client` must outlive it. Without `overwrite` a key that has another value
  // is an error.
  Importer(ctl::Client* client, bool overwrite) : client_(client), overwrite_(overwrite) {}

  // Raises the revision of an empty cluster above `revision`, since it takes the place of the
  // exported one. A cluster with keys has clients of its own, whose history must stay. Returns
  // whether the cluster is known to be still behind. Call it before the first Add.
  StatusOr<bool> RaiseIfEmpty(int64_t revision);

  // Adds a key to the import. Returns kAlreadyExists if a key has another value, and kUnavailable
  // if the cluster does not accept the write or the outcome is unknown. After an error no more keys
  // may be added.
  Status Add(ExportedKey key);
  // Puts the pending keys. Call it after the last Add.
  Status Flush();

  const ImportCounts& counts() const { return counts_; }

 private:
  struct Pending {
    ExportedKey key;
    int64_t seen = 0;  // its mod revision in the cluster when it was last looked at; 0: none
  };

  // Tries once to put all pending keys, and reads their current state if one has changed. Returns
  // true if they were put.
  StatusOr<bool> Try();
  etcdserverpb::TxnRequest MakeTxn() const;
  Status Learn(const etcdserverpb::TxnResponse& response);

  ctl::Client* const client_;
  const bool overwrite_;
  std::vector<Pending> pending_;
  size_t pending_bytes_ = 0;
  ImportCounts counts_;
};

}  // namespace raftkv::tools::dump
