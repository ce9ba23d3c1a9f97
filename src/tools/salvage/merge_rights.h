// Adds users and roles to a draft. Damage may lock somebody out, but it must not let anybody in.
#pragma once

#include <string>

#include "tools/salvage/draft.h"
#include "tools/salvage/remains/log_remains.h"
#include "tools/salvage/sources.h"

namespace raftkv::tools::dump {

// Leaves out each user and role of which a newer record may be lost. If it is not known whether
// authentication was on, it is on. `secret` signs tokens if their key is lost.
Status MergeRights(const Sources& sources, const LogRemains& log, const std::string& secret,
                   Draft* draft, store::AppliedRecord* applied);

// Turns authentication on in an open draft. If root is missing, it gets no password.
Status RequireLogins(const std::string& secret, Draft* draft);

// Reports what the user must know about authentication in the finished draft.
void ReportRights(Draft* draft);

}  // namespace raftkv::tools::dump
