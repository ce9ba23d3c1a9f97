// The fault "a member's disk was replaced": its whole data directory is gone, and somebody starts
// it as ever.
//
// Such a member has forgotten its votes and what it acknowledged, so it must not come back as who
// it was: raftkvd has to refuse the start, and to say that the member is to be removed and added
// anew. That is then done.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/rng.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "tools/ctl/client.h"
#include "torture/cluster.h"
#include "torture/recorder.h"

namespace raftkv::torture {

// For one member, once. On the thread that made the cluster.
class Wipe {
 public:
  // Chooses the victim at random. The pointers must outlive this object. `say` prints a line.
  Wipe(Cluster* cluster, const Recorder* recorder, Rng* rng,
       std::function<void(const std::string&)> say);

  // Which node, and whether others were down.
  std::string what() const;

  // Ends when the member votes again. kUnavailable when it started without a word, or refused and
  // did not say what to do; kDeadlineExceeded when something did not come to its end.
  Status Run();

 private:
  enum class Outcome { kRefused, kServed, kNeither };

  // Stops the victim. If `behind_` is not empty, stops those nodes first, and later all others too:
  // the victim and they then start as a majority that lacks acknowledged writes.
  Status Stop();
  Status StartAllBut(int except);
  // Waits up to `seconds` for the victim to refuse its start without data, or to serve.
  Outcome Look(double seconds);
  Status ExpectRefusal();
  Status Repair();
  // Takes the next step in replacing the member `old_id` by a new one at the same address. Returns
  // kUnavailable until that is done.
  Status ChangeMembers(uint64_t old_id);
  // The member at the wiped node's address, as the members say now; id 0: there is none.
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
