// Plays an operator's part in a cluster at two sites: switches them, and takes over after a loss.
#pragma once

#include <string>
#include <vector>

#include "sim/bad_days/site.h"

namespace raftkv::sim::bad_days {

class TwoSites {
 public:
  // The arguments must outlive this object. If `is_alone`, no other fault can excuse a failure.
  TwoSites(World* world, Site* machines, bool is_alone)
      : world_(world),
        rng_(world->RngOf(Fault::kMishap)),
        machines_(*machines),
        is_alone_(is_alone) {}

  // Call it whenever the cluster is whole. Throws Violation unless the members have their sites, and
  // exactly one site votes. Gives them sites if they have none and may have begun anew.
  void CheckOrSetUp();

  // Starts a switch, and crashes machines at one of its steps. Returns the site that was to vote.
  std::string BeginSwitch();
  // Repeats the request until that site leads.
  void FinishSwitch(const std::string& site);
  // Switches the active site off, takes over at the other one, and switches it on again.
  void LoseActiveSite();

 private:
  std::string SiteOf(const Host& host) const;
  std::vector<Host*> MachinesAt(const std::string& site) const;
  std::string StandbySite() const;
  bool Leads(const std::string& site) const;
  void RequestSwitch(Host* leader, const std::string& site);
  void SetUp(Host* leader);

  World* const world_;
  Rng& rng_;
  Site& machines_;
  const bool is_alone_;
  // These three are as of the last check.
  const Cluster* root_ = nullptr;
  uint64_t restores_ = 0;
  uint64_t recoveries_from_newcomers_ = 0;
};

}  // namespace raftkv::sim::bad_days
