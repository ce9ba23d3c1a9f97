// Carries the members' sites and roles through a recovery or a restore. Both make a configuration
// without Raft.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "common/membership.h"
#include "rpc.pb.h"
#include "store/snapshot/restore.h"

namespace raftkv::datadir {

// Returns the lowest feature level that any of `members` has published, or this version's if none
// has. Of several records of one member, the last counts.
uint32_t LowestPublishedLevel(const Membership& members,
                              std::span<const etcdserverpb::Member> published);

// Says what the members that a recovery leaves out will be when they come back.
enum class ReturningRoles : uint8_t {
  kAsBefore,
  kSurvivorsSiteVotes,  // members of other sites are its standby
};

// Returns the configuration in which `self` is the only member.
Membership AloneIn(Membership members, NodeId self, const std::vector<std::string>& peer_urls,
                   ReturningRoles roles);

struct RestoredMember {
  NodeId id;
  std::string name;
  std::vector<std::string> peer_urls;
};

// Returns the first configuration of a restored cluster. A member gets the site and role of the former
// one at its address, or else of the former one with its name, if that had a site. All others vote.
Membership RestoredMembership(const std::vector<RestoredMember>& members, const Membership& former,
                              std::span<const etcdserverpb::Member> published);

// Makes `options` restore a cluster with that configuration.
void SetRestoredMembers(std::vector<RestoredMember> members, store::RestoreOptions* options);

// Notes the feature level of the data in a new database, at which --hold-upgrades goes on.
Status WriteRestoredLevel(const store::EngineOptions& engine, uint32_t level);

// Returns the feature level of the cluster that the directory was restored from, or this version's.
uint32_t ReadRestoredLevel(const std::string& data_dir, rocksdb::Env* env);

}  // namespace raftkv::datadir
