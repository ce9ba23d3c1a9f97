// Makes the choices that `raftkvctl recover` offers: what each does and loses, and the requests that carry
// it out. All functions are pure.
#pragma once

#include <span>

#include "start/survey.h"

namespace raftkv::start {

using Choice = raftkvpb::Situation::Choice;

// Makes a cluster of `survivor`. `wish` has the options. Fails as CheckMayGoOnAlone does.
StatusOr<Choice> ChooseToGoOnAlone(const Survey& survey, const Side& side, const Peer& survivor,
                                   const RecoverRequest& wish);
// Does that with the member of the asked node's site that has the newest log.
StatusOr<Choice> ChooseToTakeOver(const Survey& survey, const Side& side,
                                  const RecoverRequest& wish);

// Returns whether the side's cluster has a place for `node`, which it takes by itself.
bool IsAboutToJoin(const Side& side, const Peer& node);
// Keeps the data of `side`, and has all other nodes that respond get it. The choice has no steps if nothing
// is left to do, or if only time can tell.
StatusOr<Choice> ChooseToKeep(const Survey& survey, std::span<const Side> sides, const Side& side,
                              const RecoverRequest& wish);
// For a member of a working side that does not respond.
Choice ChooseToHeal(const Survey& survey, const Side& side, const ClusterMember& member);
Choice ChooseToServe(const Survey& survey, Wait doubt);

// These two are for a side that is older than the backup. `held` is one of its nodes that knows so.
Choice ChooseNewerBackup(const Survey& survey, const Side& side, const Peer& held);
Choice ChooseOlderData(const Survey& survey, const Side& side, const Peer& held);

// These two are for nodes without usable data. `series` is null if the backup is not known.
Choice ChooseToRestore(const Survey& survey, const backup::Series* series, bool names_series);
Choice ChooseToBeginEmpty(const Survey& survey);

}  // namespace raftkv::start
