// Reads and writes the two files through which `raftkvctl recover` talks to a node (file_names.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "datadir/start_record.h"

namespace raftkv::datadir {

using raftkvpb::RecoverRequest;
using raftkvpb::RecoverResponse;

// Keeps the requests of other kinds that the node has yet to read.
Status AddRequest(const std::string& data_dir, const RecoverRequest& request,
                  rocksdb::Env* env = nullptr);
std::vector<RecoverRequest> ReadRequests(const std::string& data_dir, rocksdb::Env* env = nullptr);
// Removes the request with this id, and returns whether it was still there.
StatusOr<bool> RemoveRequest(const std::string& data_dir, uint64_t id, rocksdb::Env* env = nullptr);

Status WriteResponse(const std::string& data_dir, const RecoverResponse& response,
                     rocksdb::Env* env);
std::optional<RecoverResponse> ReadResponse(const std::string& data_dir,
                                            rocksdb::Env* env = nullptr);

}  // namespace raftkv::datadir
