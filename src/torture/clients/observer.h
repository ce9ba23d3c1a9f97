// Asks the nodes which of them leads, and checks that they hold the same data.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "common/status.h"
#include "tools/client/client.h"
#include "torture/clients/crew.h"
#include "torture/clients/recorder.h"
#include "torture/judges/revision_judge.h"

namespace raftkv::torture {

// Asks every node all the time, on a thread of its own.
class Observer {
 public:
  // Starts asking the nodes at `endpoints`. `names` are their names in messages.
  Observer(std::vector<std::string> endpoints, std::vector<std::string> names, bool has_power_cuts);

  void Stop() { crew_.Stop(); }
  // Returns the changes of the leader. Call it after Stop.
  const std::vector<LeaderChange>& leader_changes() const { return changes_; }
  // Describes a term that had two leaders; empty if there was none.
  const std::string& two_leaders() const { return two_leaders_; }
  const RevisionJudge& revisions() const { return revisions_; }

 private:
  void Run();

  const std::vector<std::string> endpoints_;
  const std::vector<std::string> names_;
  std::vector<LeaderChange> changes_;
  std::map<uint64_t, uint64_t> leader_of_term_;
  std::map<uint64_t, std::string> name_of_member_;
  std::string two_leaders_;
  RevisionJudge revisions_;
  Crew crew_;
};

// Returns OK if the call succeeded, and otherwise kUnavailable with `what` before its error.
Status FromResult(const tools::ctl::CallResult& result, const std::string& what);

// Calls `done` until it returns OK or kCorruption, and returns that. After `seconds`, returns
// kDeadlineExceeded with the last message.
Status Until(double seconds, const std::function<Status()>& done);

// Waits until every node serves reads. After `seconds`, returns kDeadlineExceeded and names a node
// that does not. Calls `watch` meanwhile, and gives up at its first error.
Status WaitUntilAllServe(
    const std::vector<std::string>& endpoints, double seconds,
    const std::function<Status()>& watch = [] { return Status::Ok(); });

// Waits until every node has applied what the newest one had at the call, and compares the hashes
// of what they hold at that revision. Returns kCorruption if the hashes differ.
Status CompareHashes(const std::vector<std::string>& endpoints, double seconds);

}  // namespace raftkv::torture
