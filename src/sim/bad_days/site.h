// Holds the machines that are meant to be one cluster, and repairs them as an operator would.
#pragma once

#include <map>
#include <vector>

#include "sim/cluster.h"
#include "start/choices.h"

namespace raftkv::sim::bad_days {

class Site : public Hosts {
 public:
  // Switches the machines on.
  Site(World* world, int number) : Hosts(world->AddSite(number)), world_(world), number_(number) {}

  // Returns `count` different machines.
  std::vector<Host*> Draw(size_t count) const;
  void SwitchOn() const;
  // Starts or stops a client that puts a new key now and then, to whichever history it finds.
  void SetWriting(bool is_writing);
  void Put(Host* host);
  // Returns when such a put last succeeded.
  uint64_t acknowledged_at() const { return acknowledged_at_; }

  // Returns whether the member has applied all that the leader has, and lacks nothing that it promised.
  static bool HasCaughtUp(const Host& host, const Host& leader);
  // Returns whether all become intact voters or standbys of one cluster, which takes a new write.
  bool AwaitWhole(uint64_t patience_us) const;
  // Runs `raftkvctl recover` until the cluster is whole. If that can't help, as with another cluster's
  // volumes, it uses the other commands. Throws Stuck if those don't help either.
  void Repair();
  // Returns whether the machine has intact data of this site, from which a cluster could go on.
  bool CanSurvive(const Host& host) const;
  // Describes all members, for a message.
  std::string ToString() const;

 private:
  void KeepWriting();
  Host* ChooseLeader(const Cluster* kept) const;
  // Returns a history with a leader, by a recovery if need be, or null.
  const Cluster* ChooseHistory(bool prefers_working);
  void HealOne(Host* leader);
  void FoundAgain() const;
  // Returns whether the cluster is whole.
  bool RepairByRecover();
  bool MustRecoverHelp() const;
  bool IsFit(const start::Choice& choice) const;

  World* const world_;
  const int number_;
  bool is_writing_ = false;
  uint64_t acknowledged_at_ = 0;
  std::map<const Host*, uint64_t> left_alone_until_;
};

}  // namespace raftkv::sim::bad_days
