// Reads and writes the files by which `raftkvctl recover` and a node talk to each other (markers.h).
#pragma once

#include <optional>
#include <string>

#include "common/status.h"

namespace raftkv::datadir {

struct RecoverRequest {
  bool keeps_revisions = false;
  bool ignores_better_survivors = false;
};

Status WriteRecoverRequest(const std::string& data_dir, const RecoverRequest& request);
std::optional<RecoverRequest> ReadRecoverRequest(const std::string& data_dir);

// Ends the request with a report, or with the reason why it is refused.
Status AnswerRecoverRequest(const std::string& data_dir, const StatusOr<std::string>& answer);
// Returns and removes the answer, once the request has ended. A refusal is kOutOfRange if another
// survivor has more, and else kFailedPrecondition.
std::optional<StatusOr<std::string>> TakeRecoverAnswer(const std::string& data_dir);

// Returns the content of a small file, or nothing if it can't be read.
std::optional<std::string> ReadMarker(const std::string& data_dir, const char* name);
// Removes a file durably, if it exists.
Status RemoveMarker(const std::string& data_dir, const char* name);

}  // namespace raftkv::datadir
