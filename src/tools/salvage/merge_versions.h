// Adds the versions of keys to a draft, and makes the revision index anew from them.
//
// A version never changes, so any source of the same history can supply it. The revision index names
// those that no source has.
#pragma once

#include "tools/salvage/draft.h"
#include "tools/salvage/sources.h"

namespace raftkv::tools::dump {

// Adds to `attachments` the records that attach the keys to their leases, and fits `applied` to the result.
Status MergeVersions(const Sources& sources, Draft* draft, SortedRemains* attachments,
                     store::AppliedRecord* applied);

}  // namespace raftkv::tools::dump
