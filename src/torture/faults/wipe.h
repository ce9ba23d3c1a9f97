// Simulates the replacement of a member's disk: deletes its whole data directory, and starts the
// member as usual.
//
// Such a member has forgotten its votes and what it acknowledged, so it must not come back under
// its old identity. raftkvd has to refuse the start, and to say that the member must be removed and
// added anew. Wipe then follows that advice.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/rng.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "torture/clients/recorder.h"
#include "torture/cluster.h"

namespace raftkv::torture {

// An object wipes one member, once. Use it only on the thread that made the cluster.
class Wipe {
 public:
  // Chooses the victim at random. The pointers must outlive this object. `say` prints a line.
  Wipe(Cluster* cluster, const Recorder* recorder, Rng* rng,
       std::function<void(const std::string&)> say);

  // Describes which node is wiped, and whether others were down.
  std::string what() const;

  // Carries out the fault, and returns when the member votes again. Returns kUnavailable if the
  // member did not refuse to start, or refused and did not say what to do. Returns
  // kDeadlineExceeded if a step did not finish in time.
  Status Run();

 private:
  enum class Outcome { kRefused, kServed, kNeither };

  // Stops the victim. If `behind_` is not empty, stops those nodes first, and later all others too.
  // The victim and the nodes in `behind_` then start as a majority that lacks acknowledged writes.
  Status Stop();
  Status StartAllBut(int except);
  // Waits up to `seconds` for the victim to refuse its start without data, or to serve.
  Outcome Look(double seconds);
  Status ExpectRefusal();
  Status Repair();
  // Takes the next step in replacing the member `old_id` by a new one at the same address. Returns
  // kUnavailable until that is done.
  Status ChangeMembers(uint64_t old_id);
  // Asks the cluster which member is at the wiped node's address now. The id is 0 if there is none.
  Status Find(etcdserverpb::Member* member);
  void WaitForOperations(uint64_t count) const;

  Cluster* const cluster_;
  const Recorder* const recorder_;
  const std::function<void(const std::string&)> say_;
  const int victim_;
  const bool is_stopped_well_;  // by SIGTERM
  std::vector<int> behind_;     // nodes that are down before; none: only the victim goes down
  tools::ctl::Client client_;
};

}  // namespace raftkv::torture
