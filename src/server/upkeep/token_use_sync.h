// Keeps a simple token valid on every member, and across restarts, for as long as it is in use.
//
// A token expires when it has not been used for a while, but only the member that serves a call sees
// that use. So each member regularly asks the others for the uses that they know, and saves all of
// them in a file. They are not written to Raft's log, because losing one is harmless: at worst a
// client has to log in again.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <stop_token>
#include <string>
#include <thread>

#include "common/types.h"
#include "common/url.h"
#include "server/auth/tokens.h"
#include "server/net/dialer.h"
#include "server/net/peer_cluster.h"

namespace raftkv::server {

class TokenUseSync {
 public:
  struct Options {
    std::string data_dir;
    std::chrono::milliseconds token_ttl{0};
    PeerCluster cluster;
    NodeId self;
    Dialer dialer = {};
    // These two are called on this object's thread.
    std::function<bool()> auth_is_on;
    std::function<std::map<NodeId, Url>()> other_members;  // with their peer URLs
  };

  // Reads the saved uses into `tokens`, which must outlive this object.
  TokenUseSync(Options options, Tokens* tokens);

  // Starts the thread.
  void Start();
  // Saves the uses once more, and ends the thread. Idempotent.
  void Stop();

 private:
  void Run(const std::stop_token& stop);
  void AskOtherMembers(const std::stop_token& stop);
  void Save();

  const Options options_;
  Tokens* const tokens_;
  const std::string path_;
  // How often uses are exchanged and saved. Those of the last period are lost in a crash.
  const std::chrono::milliseconds period_;
  std::string saved_;  // the uses in the file
  bool save_failed_ = false;
  std::jthread thread_;  // last, because it uses the others
};

}  // namespace raftkv::server
