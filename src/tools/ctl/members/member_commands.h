// Runs the subcommands that change the member list. Every function prints and returns the exit code
// (commands.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

struct NewMember {
  std::string name;
  std::vector<std::string> peer_urls;  // already checked by ParsePeerUrls
  bool learner = false;
  std::string site = {};
  uint32_t leader_priority = 0;
};

// Parses a list such as "http://a:1,http://b:2" into canonical URLs, or returns kInvalidArgument.
StatusOr<std::vector<std::string>> ParsePeerUrls(const std::string& list);

// Ask for the change once, and print nothing.
CallResult AddMember(Client* client, const NewMember& added,
                     etcdserverpb::MemberAddResponse* response);
CallResult RemoveMember(Client* client, uint64_t id, etcdserverpb::MemberRemoveResponse* response);

int RunMemberAdd(Client* client, const Output& output, const NewMember& added);
// Unless `is_confirmed`, these ask before a change that leaves the cluster less safe (consent.h).
int RunMemberRemove(Client* client, const Output& output, uint64_t id, bool is_confirmed = false);
int RunMemberPromote(Client* client, const Output& output, uint64_t id, bool is_confirmed = false);
int RunMemberUpdate(Client* client, const Output& output, uint64_t id,
                    const std::vector<std::string>& peer_urls, bool is_confirmed = false);

// Puts `added` in the place of the member `old_id`: adds it as a learner, says how to start it,
// promotes it once it has caught up, and removes the old one. It gets the old one's site, and
// stays a standby if that was one. Continues where an earlier run
// stopped, so an interrupted run can simply be repeated. Gives up waiting after `timeout`.
int RunMemberReplace(Client* client, const Output& output, uint64_t old_id, const NewMember& added,
                     std::chrono::milliseconds timeout, bool is_confirmed = false);

}  // namespace raftkv::tools::ctl
