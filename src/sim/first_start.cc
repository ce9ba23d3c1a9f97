// The first start of a cluster's members: each asks all others before it creates its database.
#include <set>
#include <string>

#include "sim/cluster.h"

namespace raftkv::sim {
namespace {

constexpr uint64_t kAskAgainUs = 200'000;

}  // namespace

// Whether the node has a database, or may create one now. If not, it goes on asking, and starts
// when the last answer has come.
bool Cluster::MayCreateDatabase(Host* host) {
  SimNode& node = host->node;
  if (node.has_database() || !first_members_.Contains(node.id())) return true;
  if (node.first_start() == nullptr) {
    std::set<NodeId> others = first_members_.All();
    others.erase(node.id());
    const Status opened = node.BeginFirstStart(others);
    if (!opened.ok()) {
      Ended(host, opened.message());
      return false;
    }
  }
  if (node.first_start()->may_start()) return true;
  AskOthers(host);
  return false;
}

void Cluster::AskOthers(Host* host) {
  for (const NodeId id : host->node.first_start()->missing()) AskToStart(host, hosts_.Find(id));
  At(kAskAgainUs, [this, host, epoch = host->epoch] {
    if (host->epoch == epoch && !host->lost && !host->node.has_database()) AskOthers(host);
  });
}

// The question and the answer each take a while, and either may be lost.
void Cluster::AskToStart(Host* host, Host* other) {
  const NodeId asker = host->node.id();
  const NodeId asked = other->node.id();
  At(network_.Latency(), [this, host, other, asker, asked, epoch = host->epoch] {
    const wal::FirstStart* const known = other->node.first_start();
    if (known == nullptr || !network_.Reaches(asker, asked) || !network_.Reaches(asked, asker)) {
      return;
    }
    At(network_.Latency(), [this, host, asked, epoch, answer = known->Answer(asker)] {
      if (host->epoch == epoch && !host->lost && !host->node.has_database()) {
        TakeFirstStartAnswer(host, asked, answer);
      }
    });
  });
}

void Cluster::TakeFirstStartAnswer(Host* host, NodeId from, const wal::FirstStartAnswer& answer) {
  const Status taken = host->node.TakeFirstStartAnswer(from, answer);
  if (taken.code() == Code::kFailedPrecondition) {
    if (!host->damaged) {
      throw Crashed(host->node.name() + " refuses its first start: " + taken.message());
    }
    Trace(host->node.name() + " does not start: " + taken.message());
    GiveUp(host);
  } else if (!taken.ok()) {
    Ended(host, taken.message());
  } else if (host->node.first_start()->may_start()) {
    Start(host);
  }
}

}  // namespace raftkv::sim
