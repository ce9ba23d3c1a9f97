// Asks the user before a change of members or sites that leaves the cluster less safe. The leader
// judges that (server/replica/change_safety.h).
#pragma once

#include "cluster.pb.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

inline constexpr const char* kYesHelp =
    "Don't ask, even if the cluster will survive fewer failures afterwards";

// Holds the user's consent to one command, which asks at most once.
class Consent {
 public:
  // `is_given` is true after --yes.
  Consent(Client* client, const Output& output, bool is_given)
      : client_(client), output_(output), is_given_(is_given) {}

  // Returns kDone if the change may be sent. Otherwise nothing was changed: the leader would refuse,
  // can't be asked, or the user has not agreed, for which the code is CANCELLED.
  CallResult Obtain(const raftkvpb::PreviewRequest& change);

 private:
  Client* const client_;
  const Output output_;
  bool is_given_;
};

// Does the same for a command that makes one call. Prints why not, and returns the exit code.
int ObtainConsent(Client* client, const Output& output, const char* command, bool is_given,
                  const raftkvpb::PreviewRequest& change);

}  // namespace raftkv::tools::ctl
