// Reads and writes the files by which `raftkvctl recover` and `raftkvctl site take-over` talk to a node
// (markers.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/status.h"
#include "datadir/marker_files.h"

namespace raftkv::datadir {

struct RecoverRequest {
  bool keeps_revisions = false;
  bool ignores_better_survivors = false;
  bool is_takeover = false;  // the survivor's site becomes the only active one
};

enum class TakeoverStep : uint8_t { kPlan, kCarryOut };

Status WriteTakeoverRequest(const std::string& data_dir, TakeoverStep step,
                            rocksdb::Env* env = nullptr);
// Returns and removes the request, so that it is carried out at most once.
std::optional<TakeoverStep> TakeTakeoverRequest(const std::string& data_dir,
                                                rocksdb::Env* env = nullptr);

Status WriteRecoverRequest(const std::string& data_dir, const RecoverRequest& request,
                           rocksdb::Env* env = nullptr);
std::optional<RecoverRequest> ReadRecoverRequest(const std::string& data_dir,
                                                 rocksdb::Env* env = nullptr);

// Ends the request with a report, or with the reason why it is refused.
Status AnswerRecoverRequest(const std::string& data_dir, const StatusOr<std::string>& answer,
                            rocksdb::Env* env = nullptr);
// Returns and removes the answer, once the request has ended. A refusal is kOutOfRange if another
// survivor has more, and else kFailedPrecondition.
std::optional<StatusOr<std::string>> TakeRecoverAnswer(const std::string& data_dir,
                                                       rocksdb::Env* env = nullptr);

}  // namespace raftkv::datadir
