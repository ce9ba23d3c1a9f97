// Makes the calls to other nodes by which a node finds its cluster, heals itself, or prepares to go
// on alone. It is the real network and clock for the code in src/start.
#pragma once

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "backup/place/place_options.h"
#include "raft.pb.h"
#include "server/config/member_identity.h"
#include "server/net/dialer.h"
#include "start/surroundings.h"

namespace raftkv::server {

// The calls block, and end early if `stop` is requested. Thread-safe.
class RecoveryCalls final : public start::Surroundings {
 public:
  // `identity` must outlive this object. The dialers are for peer URLs and for client URLs.
  RecoveryCalls(const MemberIdentity& identity, Dialer peers, Dialer clients,
                backup::PlaceOptions backup, std::stop_token stop)
      : identity_(identity),
        peers_(std::move(peers)),
        clients_(std::move(clients)),
        backup_(std::move(backup)),
        stop_(std::move(stop)) {}

  StatusOr<std::vector<start::Peer>> Ask(const start::Questions& questions) override;
  Status AskToHeal(const start::Peer& cluster, const start::HealCall& call) override;
  using Backups = StatusOr<std::vector<backup::Series>>;
  Backups ListBackups(int64_t patience_ms, bool may_create) override;
  Backups ReadBackupEnds(ClusterId cluster, int64_t patience_ms) override;
  int64_t WallMs() override;
  int64_t SteadyMs() override;
  uint64_t Random() override;

 private:
  // Says how long the calls of one Ask may take.
  struct Patience {
    std::chrono::milliseconds for_each;
    std::stop_token stop;
  };

  start::Peer AskAt(const std::string& text, const start::Questions& questions,
                    const Patience& patience);
  start::Peer AskAtPeerUrl(const std::string& text, const start::Questions& questions,
                           const Patience& patience);
  Status AskFounder(const Url& url, NodeId member, start::Peer* peer) const;
  Status AskStanding(const Url& url, const start::Questions& questions, const Patience& patience,
                     start::Peer* peer);
  Status AskMembers(const Url& url, const Patience& patience, start::Peer* peer) const;
  std::optional<start::Peer> FindMajorityAtClientUrl(NodeId member, const std::string& url,
                                                     const start::Standing& own,
                                                     const Patience& patience) const;
  Backups ReadBackup(int64_t patience_ms, std::function<Backups(backup::Place*)> read) const;

  const MemberIdentity& identity_;
  const Dialer peers_;
  const Dialer clients_;
  const backup::PlaceOptions backup_;
  const std::stop_token stop_;
};

}  // namespace raftkv::server
