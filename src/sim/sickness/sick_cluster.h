// Runs a cluster with raftkvd's default timeouts through a few illnesses, one at a time. Each member
// has a client that writes, reads and renews a lease. Other runs mix so many faults that nobody can
// say who must be served when; here the judge can.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "sim/cluster.h"
#include "sim/sickness/availability_judge.h"
#include "sim/sickness/illness.h"

namespace raftkv::sim::sickness {

class SickCluster {
 public:
  SickCluster(const Plan& plan, bool trace);

  // Throws as Cluster::Run does.
  RunSummary Run();
  RunSummary summary() const;

 private:
  struct Member {
    std::unique_ptr<SimNode> node;
    bool is_syncing = false;
    bool is_applying = false;
    uint64_t wake_at = 0;
    uint64_t link_free_at = 0;  // for entries that are sent to it
    int64_t lease = 0;
    server::Health traced;
  };
  using OnAnswer = std::function<void(const Answer&)>;

  void At(uint64_t delay_us, std::function<void()> run);
  void RunSpell(const Illness& illness);
  void Trace(const std::string& event) const;
  NodeId Leader() const;

  // Runs `input` on the node, and schedules all that follows from it.
  void Do(Member* member, const std::function<void(SimNode&)>& input);
  void UseDisk(Member* member, bool is_ill, bool* is_busy, std::function<void(SimNode&)> work);
  void Send(Packet packet);

  uint64_t Expect(OnAnswer on_answer);
  void UseKeys(Member* member);
  void KeepLease(Member* member);

  const bool trace_;
  Rng rng_;
  const Membership membership_;
  Checker checker_;
  AvailabilityJudge judge_;
  std::vector<Member> members_;
  Illness illness_;
  uint64_t now_ = 0;
  uint64_t spell_ends_at_ = 0;
  std::multimap<uint64_t, std::function<void()>> events_;
  std::map<uint64_t, OnAnswer> expected_;
  uint64_t last_request_ = 0;
  int64_t answered_revision_ = 0;
  RunSummary summary_;
};

}  // namespace raftkv::sim::sickness
