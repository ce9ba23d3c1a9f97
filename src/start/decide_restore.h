// Decides how members that are all empty come back from their backup. They do that if an operator has
// chosen it, or with --restore-if-empty. Otherwise a backup keeps them from beginning empty.
//
// Each member first prepares a whole database beside its place, and offers the id of its history to
// the others. That id is a digest of the restored log entry and of all members' directories. A member
// takes the database into use once all offer that id, or once another member runs with it. Until
// then nothing is decided, so any member may fail, or be started with other flags.
//
// Two members can't take different ones: each makes its offer before it asks for the others', and
// makes no other once they match. So whichever asks last sees the offer that the first has taken.
#pragma once

#include <map>
#include <optional>

#include "start/decide.h"

namespace raftkv::start {

// Returns the newest series of each log in `all` that has the cluster id or an address in the flags.
std::vector<backup::Series> BackupsOfCluster(const Flags& flags,
                                             const std::vector<backup::Series>& all);
// Does that for the listing in the facts, if there is one.
std::vector<backup::Series> BackupsOfCluster(const Facts& facts);
// Returns the peer URLs of the members that are to be restored. They differ from those in the flags if the
// backup shows that those are out of date, or if an operator has left some out.
Urls UrlsToRestore(const Facts& facts);
// Returns what leads to those members, unless the flags have them already. For an empty node that has met no
// member with data.
std::optional<Decision> FindMembersToRestore(const Facts& facts);

// Call it if all listed members have answered that they are empty. Returns nothing if none of them
// has a backup to restore.
std::optional<Decision> DecideRestore(const Facts& facts);

// Returns kRestore if another member runs with what this one has prepared.
std::optional<Decision> FollowRestore(const Facts& facts);

// Returns the random id of each listed member's directory.
std::map<NodeId, uint64_t> DirectoriesOf(const Facts& facts);
// Returns a digest of all that a prepared database depends on.
uint64_t InputsOfRestore(const Facts& facts, const backup::LostBackup& backup);

}  // namespace raftkv::start
