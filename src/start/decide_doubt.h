// Decides whether a running member has reason to think that its cluster is split. It then goes on with Raft,
// so that an operator can log in and other nodes can join it, but refuses all calls about keys and leases.
#pragma once

#include <span>
#include <vector>

#include "start/facts.h"

namespace raftkv::start {

struct Doubts {
  // The member has started, and no node has shown since that the other site has not taken over.
  bool of_other_site = false;
  // Nodes that only the flags name answer as another cluster, or have not been asked yet. Or another member
  // reports a rival, or another cluster lists this node. This lasts only while they respond.
  bool by_answers = false;
  std::vector<StartRecord::Rival> rivals = {};

  Wait wait() const;
};

// Returns the peer URLs in the flags that the cluster has never had, if they are half of them or more. A
// list that is merely out of date has fewer.
Urls UrlsOnlyInFlags(const Standing& own, const Flags& flags);

// Returns the doubts of a member that has asked nobody yet.
Doubts DoubtsAtStart(const Standing& own, const Flags& flags, const StartRecord& record);

// `peers` are the responses at addresses that the member or its flags know. Rivals that are
// silent remain.
Doubts ReviseDoubts(Doubts doubts, const Standing& own, const Flags& flags,
                    std::span<const Peer> peers);

}  // namespace raftkv::start
