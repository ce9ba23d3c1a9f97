// Takes a command of the log apart, to see which keys it reads and writes.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "rpc.pb.h"
#include "store/records/command.h"

namespace raftkv::tools::dump {

// A put, a delete, a transaction, or the end of leases. The lists cover all branches, and point into
// `request`.
struct LogWrite {
  // Other commands leave the lists empty.
  explicit LogWrite(const store::Command& command);
  LogWrite(const LogWrite&) = delete;
  LogWrite& operator=(const LogWrite&) = delete;

  // Returns whether it makes one revision whichever branch it takes, unless it fails.
  bool AlwaysPuts() const;

  etcdserverpb::TxnRequest request;
  std::vector<etcdserverpb::Compare*> compares;
  std::vector<const etcdserverpb::PutRequest*> puts;
  std::vector<const etcdserverpb::DeleteRangeRequest*> deletes;
  std::vector<int64_t> ended_leases;
  bool reads_old_revision = false;

 private:
  void Collect(etcdserverpb::TxnRequest* txn);
};

// Returns whether `key` is in the range of a request.
bool IsInRange(std::string_view key, std::string_view first, std::string_view range_end);

}  // namespace raftkv::tools::dump
