// Takes an operator's requests to a node, and returns the responses.
//
// A request begins as a file in some node's data directory, which proves the right to make it. If it is for
// another node, this one tells that node to come and fetch it. A node fetches only at addresses that it
// knows, so no caller can give it orders.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "start/surroundings.h"

namespace raftkv::start {

RecoverResponse ResponseOf(const StatusOr<std::string>& result);
Status StatusOf(const RecoverResponse& response);
// For a request that was made from a survey which no longer holds.
Status ErrOutdated(const std::string& what);

class Desk {
 public:
  // Returns nothing if the response follows later, by Respond.
  using Handler = std::function<std::optional<RecoverResponse>(const RecoverRequest&)>;

  explicit Desk(rocksdb::Env* env) : env_(env) {}

  // One thread calls these.

  void SetNode(const Flags& flags);
  // Keeps a request that an earlier run has taken from being fetched again.
  void NoteTaken(const RecoverRequest& request) { fetched_id_ = request.id(); }
  // Returns whether Serve has something to do.
  bool is_due() const;
  bool is_passing_on() const { return passed_on_.has_value(); }
  // `known` are the peer URLs from which requests are accepted.
  void Serve(Surroundings* world, const Urls& known, const Handler& handle);
  void Respond(const RecoverRequest& request, RecoverResponse response);
  // Tells raftkvctl why the node takes long to respond.
  void ShowProgress(const std::string& text);
  // Shows a choice to all nodes that ask.
  void Share(const std::optional<RecoverRequest>& choice);
  void SetWaiting(std::optional<Waiting> waiting, Rollback state);

  // Adds what this node tells to one that asks. `request_at` is as in Questions. Thread-safe.
  void Tell(const std::string& request_at, Peer* answer);

 private:
  void Fetch(Surroundings* world, const Urls& known, const Handler& handle);
  void Remove(const RecoverRequest& request);
  void AwaitResponse(Surroundings* world, const RecoverRequest& request);
  void PassOn(std::optional<RecoverRequest> request);

  rocksdb::Env* const env_;
  std::string name_;
  std::string own_url_;
  std::string data_dir_;
  uint64_t fetched_id_ = 0;
  int64_t passed_on_ms_ = 0;

  mutable std::mutex mutex_;
  std::optional<RecoverRequest> passed_on_;  // only the one thread writes it
  std::optional<RecoverRequest> shared_;
  std::optional<RecoverResponse> last_response_;  // to a request that was fetched
  std::string request_at_;
  std::optional<Waiting> waiting_;
  Rollback state_ = Rollback::kNone;
};

}  // namespace raftkv::start
