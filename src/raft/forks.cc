// Keeps logs apart that have committed different entries (lineage.h). A leader sends its lineage until
// the follower has it, and the follower compares it with its own before it takes anything, even the term.
#include <algorithm>
#include <utility>
#include "common/mutation.h"
#include "raft/core.h"

namespace raftkv::raft {
namespace {

bool CarriesTermId(const MessageBody& body) {
  return std::holds_alternative<AppendRequest>(body) || std::holds_alternative<Heartbeat>(body);
}

}  // namespace

Message Core::MakeMessage(Term in_term, NodeId to, MessageBody body) const {
  Message message{id(), to, in_term, std::move(body)};
  if (!UsesLineage()) return message;
  if (CarriesTermId(message.body)) message.term_id = lineage_.last().id;
  if (message.term_id != 0 ? !peers_.at(to).has_lineage
                           : std::holds_alternative<VoteRequest>(message.body)) {
    message.outline = outline();
  }
  return message;
}

// Returns false if the message must be ignored.
bool Core::CheckLineage(const Message& message) {
  if (!UsesLineage() || Mutated(Mutation::kForkUnnoticed)) return true;
  if (std::holds_alternative<InstallSnapshot>(message.body)) {
    // A snapshot says nothing about the entries before it, so a heartbeat must come first.
    return message.term < term() || admitted_ == std::pair(message.from, message.term);
  }
  if (CarriesTermId(message.body)) return AdmitLeader(message);
  if (message.outline.lineage.empty() || !HaveForked(outline(), message.outline)) return true;
  ReportContradiction(message.from, message.term, "it has committed other entries than this node");
  return false;
}

bool Core::AdmitLeader(const Message& message) {
  const Lineage& theirs = message.outline.lineage;
  const bool is_current = message.term >= term();
  // A deposed leader may lack what was committed after its time.
  const Index compared = is_current ? commit() : std::min(commit(), message.outline.commit);
  if (!theirs.empty() && (DifferAt(lineage_, theirs, compared) || ReuseTerm(lineage_, theirs))) {
    Contradict(message.from, message.term, "its log differs from what is committed here");
    return false;
  }
  if (!is_current) return true;

  if (!theirs.empty() || message.term_id == 0) {
    leader_lineage_ = theirs;
  } else if (message.term_id != leader_lineage_.last().id) {
    if (message.term_id != lineage_.last().id) {
      SendAt(message.term, message.from,
             HeartbeatResponse{.run = options_.run, .wants_lineage = true});
      return false;
    }
    leader_lineage_ = lineage_;
  }
  // After a contradiction, it is not enough that nothing is known against a leader.
  if (is_contradicted_ && !commit().none() && !leader_lineage_.At(commit())) return false;
  is_contradicted_ = false;
  admitted_ = {message.from, message.term};
  return true;
}

void Core::Contradict(NodeId leader, Term in_term, std::string what) {
  ReportContradiction(leader, in_term, std::move(what));
  // The side that has a working leader goes on.
  if (HearsFromLeader() && leader_ != leader) return;
  is_contradicted_ = UsesLineage() && !Mutated(Mutation::kForkUnnoticed);
  admitted_ = {};
  leader_lineage_ = {};
  if (is_contradicted_ && !leader_.none()) BecomeFollower(term(), NodeId());
}

void Core::ReportContradiction(NodeId from, Term in_term, std::string what) {
  if (std::exchange(reported_contradictions_[from], in_term) == in_term) return;
  contradiction_ = Contradiction{from, in_term, std::move(what)};
}

// A follower's log gets a new last term only by becoming a prefix of the leader's.
void Core::FollowLeadersLineage() {
  if (!UsesLineage() || lineage_.last().term == log_.last_position().term) return;
  lineage_ = (leader_lineage_.empty() ? lineage_ : leader_lineage_)
                 .FittedTo(log_.before_first(), log_.terms());
  must_store_lineage_ = true;
}

void Core::BeginOwnPeriod() {
  if (!UsesLineage()) return;
  lineage_ = lineage_.With({term_start_, term(), Rng(options_.random + term().value()).Next() | 1});
  must_store_lineage_ = true;
}

}  // namespace raftkv::raft
