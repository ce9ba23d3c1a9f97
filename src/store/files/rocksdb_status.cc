#include "store/files/rocksdb_status.h"

#include "common/errors/remedies.h"

namespace raftkv::store {

Status FromRocksDb(const rocksdb::Status& status, const std::string& what) {
  if (status.ok()) return Status::Ok();
  const std::string message = what + ": " + status.ToString();
  if (status.IsNotFound()) return Status(Code::kNotFound, message);
  if (status.IsCorruption()) return Status(Code::kCorruption, message);
  return Status(Code::kIoError, message + (status.IsNoSpace() ? full_disk_remedy.load() : ""));
}

}  // namespace raftkv::store
