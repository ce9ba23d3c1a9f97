// Adds to a draft the records that have no revisions: leases, sessions, times and the rest.
//
// These change in place, so another source can supply one only if it is known to be the same there.
#pragma once

#include "tools/salvage/draft.h"
#include "tools/salvage/sources.h"

namespace raftkv::tools::dump {

// `attachments` are those of MergeVersions. Fits the counts in `applied` to the result.
Status MergeRecords(const Sources& sources, Draft* draft, SortedRemains* attachments,
                    store::AppliedRecord* applied);

// Returns whether `other` has the same records of this kind as `base`, apart from damage.
bool HasSameRecords(const StateRemains& base, const StateRemains& other, char kind);
// Returns where all such sources have gaps in this kind.
KeySpans CommonGaps(const Sources& sources, char kind);

}  // namespace raftkv::tools::dump
