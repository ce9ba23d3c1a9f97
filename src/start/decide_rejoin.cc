#include "start/decide_rejoin.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/errors/reason.h"
#include "common/mutation.h"
#include "common/text.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

constexpr char kWhyNotEmpty[] = "Starting empty under the same id could lose acknowledged writes";

// Says how a cluster lists this node's peer URLs. A node prefers the highest.
enum class Place : uint8_t { kNone, kFormer, kMember, kAwaited };

// Describes a cluster with a majority, from this node's point of view.
struct Candidate {
  size_t peer = 0;
  const Standing* standing = nullptr;
  Place place = Place::kNone;
  NodeId listed_as;
  bool is_own_history = false;
  bool may_replace_data = false;
};

class Rejoin {
 public:
  Rejoin(const Facts& facts, std::span<const Peer> peers, Status problem)
      : facts_(facts),
        flags_(facts.flags),
        directory_(facts.directory),
        peers_(peers),
        problem_(std::move(problem)) {
    for (size_t i = 0; i < peers.size(); ++i) {
      const std::optional<Standing>& standing = peers[i].standing;
      // A new member would not know that its site has started without the other.
      if (standing && standing->wait == Wait::kOtherSite) continue;
      if (standing && peers[i].has_majority()) clusters_.push_back(Judge(i, *standing));
    }
    std::ranges::stable_sort(clusters_, std::greater(), [](const Candidate& cluster) {
      return std::pair(cluster.may_replace_data, cluster.place);
    });
  }

  Decision Decide() const {
    const Candidate* const best =
        !clusters_.empty() && clusters_.front().may_replace_data ? &clusters_.front() : nullptr;
    const Place place = best != nullptr ? best->place : Place::kNone;
    if (const Candidate* const rival = place != Place::kNone ? RivalOf(*best) : nullptr) {
      return WaitBecause(
          Wait::kSplit,
          fmt::format("two clusters list this node: {} holds {}, and {} holds {}. raftkvctl "
                      "recover shows the choices",
                      best->standing->name, DescribeHistory(best->standing->history),
                      rival->standing->name, DescribeHistory(rival->standing->history)));
    }
    if (place == Place::kAwaited) {
      return {Action::kJoin,
              fmt::format("the cluster has added member {:x} with this node's peer URLs",
                          best->listed_as.value()),
              Code::kOk, best->peer};
    }
    for (const Candidate& cluster : clusters_) {
      if (!WasRestoredOtherwise(peers_[cluster.peer], directory_.standing)) continue;
      return {
          Action::kRefuse,
          fmt::format("this member holds {}, but {} holds {}; restore all members from the same "
                      "backup, or run raftkvctl member heal {} to take the others' data",
                      DescribeHistory(directory_.standing.history), cluster.standing->name,
                      DescribeHistory(cluster.standing->history), flags_.name),
          Code::kFailedPrecondition};
    }
    if (directory_.contents == Contents::kSound && StaysInOwnHistory()) {
      return {Action::kOpen, "no operator has given up the writes of this member's " +
                                 DescribeHistory(directory_.standing.history)};
    }
    const Status problem = problem_.ok() ? ProblemOfNewcomer(best) : problem_;
    if (heals() && place != Place::kNone && MayAskToHeal()) {
      return {Action::kHeal,
              directory_.has_data() ? problem.message()
                                    : "the cluster knows this node, but its data is gone",
              Code::kOk, best->peer};
    }
    return WithoutCluster(problem, best);
  }

 private:
  bool was_left_out() const { return directory_.removal == Removal::kLeftOut; }
  // The operator who has recovered the cluster has decided about this member's data already.
  bool heals() const { return flags_.heals || was_left_out(); }
  // Such a node has nothing that a tool could examine or salvage while it is stopped.
  bool has_lost_all() const {
    return !directory_.has_data() && directory_.removal != Removal::kRemoved;
  }

  Candidate Judge(size_t index, const Standing& standing) const {
    const Peer& peer = peers_[index];
    Candidate cluster{index, &standing};
    if (const ClusterMember* const member = FindMember(peer, flags_.peer_urls)) {
      // A learner has promised nothing, so one that is told to join may begin again under its id.
      const bool is_newcomer =
          directory_.contents == Contents::kEmpty && flags_.state != InitialState::kNew;
      const bool is_awaited = member->learner && (member->name.empty() || is_newcomer);
      cluster.place = is_awaited ? Place::kAwaited : Place::kMember;
      cluster.listed_as = member->id;
    } else if (FindMember(peer, flags_.peer_urls, /*removed=*/true) != nullptr) {
      cluster.place = Place::kFormer;
    }
    Standing own = directory_.standing;
    if (own.member.none()) own.member = cluster.listed_as;
    cluster.is_own_history = !HoldsOtherHistory(own, standing) && !own.is_contradicted;
    const auto recovery = FindRecoveryWithout(own, standing);
    // A removed member's data is kept by its own history, which may have been lost since.
    const bool is_added_again =
        directory_.removal == Removal::kRemoved && cluster.place == Place::kAwaited;
    // A node whose database does not open exits, so `recover` can't learn its history. For `heal-NAME`, it puts
    // the cluster's own history into the new id instead.
    const bool is_chosen_to_heal =
        directory_.contents == Contents::kBroken &&
        IsGivenUpBy(peer, {.peer_urls = own.peer_urls, .history = standing.history});
    cluster.may_replace_data = !directory_.has_data() || cluster.is_own_history || is_added_again ||
                               is_chosen_to_heal || IsGivenUpBy(peer, own) ||
                               (recovery && !WentOnAfter(*recovery, peer, own, peers_)) ||
                               Mutated(Mutation::kHealAcrossHistories);
    // Intact data is no reason to heal within its own history.
    if (cluster.is_own_history && directory_.contents == Contents::kSound) {
      cluster.may_replace_data = false;
    }
    return cluster;
  }

  // Returns a cluster of another history that has an equal claim to this node.
  const Candidate* RivalOf(const Candidate& best) const {
    const auto rival = std::ranges::find_if(clusters_, [&best](const Candidate& other) {
      return other.may_replace_data && other.place == best.place &&
             HoldsOtherHistory(*best.standing, *other.standing) &&
             HoldsOtherHistory(*other.standing, *best.standing);
    });
    return rival == clusters_.end() ? nullptr : &*rival;
  }

  // A write may have arrived after the running member had decided to leave, so this looks again.
  bool StaysInOwnHistory() const {
    if (!was_left_out()) return true;
    const Standing& own = directory_.standing;
    bool sees_recovery = false;
    for (const Peer& peer : peers_) {
      if (!peer.standing) continue;
      const auto recovery = FindRecoveryWithout(own, *peer.standing);
      if (recovery && !WentOnAfter(*recovery, peer, own, peers_)) return false;
      sees_recovery = sees_recovery || recovery.has_value();
    }
    return sees_recovery || std::ranges::any_of(clusters_, &Candidate::is_own_history);
  }

  bool MayAskToHeal() const {
    if (facts_.heal_failure.ok()) return true;
    // The others may need this member's vote while it waits for its turn, so it waits running.
    const bool can_run = directory_.contents == Contents::kDamaged && !was_left_out();
    return !can_run && facts_.heal_failure.code() == Code::kUnavailable &&
           (facts_.waited_ms < kMajorityPatienceMs || flags_.state == InitialState::kAuto);
  }

  Status ProblemOfNewcomer(const Candidate* cluster) const {
    const std::string urls = Join(flags_.peer_urls, ",");
    if (peers_.empty()) {
      return InvalidArgument(
          "--initial-cluster-state existing needs the other members in --initial-cluster: they say "
          "which member this node is");
    }
    if (cluster == nullptr) {
      const Status& failure = peers_.back().failure;
      if (failure.code() == Code::kFailedPrecondition) return failure;
      return {Code::kUnavailable, "none of the other members in --initial-cluster answers (" +
                                      failure.message() +
                                      "); start them, or correct their peer URLs"};
    }
    if (cluster->place == Place::kMember) {
      return {Code::kCorruption, "the member with the peer URLs " + urls +
                                     " votes in the cluster already, so it has run before, and its "
                                     "data directory is gone. " +
                                     kWhyNotEmpty};
    }
    if (cluster->place == Place::kFormer) {
      return {Code::kFailedPrecondition,
              "the member with the peer URLs " + urls +
                  " was removed from the cluster; run raftkvctl member add to add it again"};
    }
    return {Code::kNotFound, "the cluster has no member with exactly the peer URLs " + urls +
                                 "; run raftkvctl member add with them first, or correct "
                                 "--initial-advertise-peer-urls"};
  }

  // Returns why no cluster heals this node, or "" if nobody has asked for that.
  std::string Obstacle(const Candidate* best) const {
    if (best == nullptr && !clusters_.empty() && !clusters_.front().is_own_history) {
      return DescribeConflict(directory_.standing, *clusters_.front().standing);
    }
    if (!heals()) return "";
    if (peers_.empty()) return "no other member is known; name them in --initial-cluster";
    if (best == nullptr) return "no majority of the other members answers";
    return best->place == Place::kNone ? "no member has exactly these peer URLs"
                                       : facts_.heal_failure.message();
  }

  std::string WithRemedy(const Status& problem, const Candidate* best) const {
    std::string text = problem.message();
    const std::string obstacle = Obstacle(best);
    const bool is_stranger = problem_.ok() && (best == nullptr || best->place == Place::kNone);
    if (!obstacle.empty() && !is_stranger) {
      text += ". It can't be healed, and its files are untouched: " + obstacle;
    }
    if (problem.code() != Code::kCorruption) {
      // An emptied member that was healed before calls the others by the id in its flags.
      const bool may_be_healed =
          directory_.contents == Contents::kEmpty && problem.reason() == Reason::kRemoved;
      if (heals()) return text;
      if (!may_be_healed) return text;
      return text +
             ". If it was healed before and has lost its data again, run raftkvctl recover, or "
             "start it with --heal";
    }
    if (peers_.empty()) {
      return "this member's data is damaged or gone: " + text +
             ". No other member is known; if there are any, name them in --initial-cluster. "
             "Otherwise restore a backup" +
             (flags_.has_backup() ? " with raftkvctl recover " + flags_.data_dir : "") +
             ", or run raftkv-dump salvage";
    }
    if (heals()) return text + ". If no majority is left, run raftkvctl recover";
    return "this member's data is damaged or gone: " + text +
           ". To get the data from the other members, run raftkvctl recover on one of their "
           "machines, or start this one with --heal";
  }

  Decision WithoutCluster(const Status& problem, const Candidate* best) const {
    const std::string why = WithRemedy(problem, best);
    if (directory_.opens() && StaysInOwnHistory()) {
      // What is intact may be all that is left, and reads of the rest fail.
      return {Action::kOpen, "going on with damaged data: " + why};
    }
    const bool is_auto = flags_.state == InitialState::kAuto;
    const bool is_damage = problem.code() == Code::kCorruption;
    if (is_auto && !is_damage && best != nullptr) {
      return {Action::kWait,
              "waiting to be added: " + flags_.peer_urls.front() +
                  " is no member of the cluster. It joins by itself after raftkvctl member add or "
                  "member set"};
    }
    if (best == nullptr && !clusters_.empty() && (heals() || is_auto)) {
      return WaitBecause(Wait::kSplit, "waiting for an operator: " + why);
    }
    const bool is_former = best != nullptr && best->place == Place::kFormer;
    const bool was_removed =
        !facts_.heal_failure.ok() && facts_.heal_failure.code() == Code::kNotFound;
    if (!was_removed && (has_lost_all() ? is_damage || problem.reason() == Reason::kLeftOut ||
                                              (problem.reason() == Reason::kRemoved && !is_former)
                                        : was_left_out())) {
      return WaitBecause(Wait::kLostData, why);
    }
    const bool needs_majority =
        clusters_.empty() && !peers_.empty() && (heals() || problem.code() == Code::kUnavailable);
    if ((is_auto && !is_damage) || (needs_majority && facts_.waited_ms < kMajorityPatienceMs)) {
      return {Action::kWait, "waiting for a majority of the cluster: " + why};
    }
    // `member add` may be under way. Only the leader's word ends the wait at once.
    const bool has_leader_answered = std::ranges::any_of(clusters_, [](const Candidate& cluster) {
      return cluster.standing->leader == cluster.standing->member;
    });
    if (problem_.ok() && !is_damage && best != nullptr && !has_leader_answered &&
        facts_.waited_ms < kMajorityPatienceMs) {
      return {Action::kWait, "waiting to be added: " + why};
    }
    return {Action::kRefuse, why, problem.code()};
  }

  const Facts& facts_;
  const Flags& flags_;
  const DirectoryFacts& directory_;
  const std::span<const Peer> peers_;
  const Status problem_;
  std::vector<Candidate> clusters_;  // the best first
};

}  // namespace

Status ErrLostDirectory(const std::string& witness) {
  return {Code::kCorruption,
          "this member belongs to a cluster that has started already, as member " + witness +
              " says, and its data directory is gone. " + kWhyNotEmpty +
              ". If the cluster has never served a request, remove the data directories of all "
              "members instead and start them together"};
}

Decision DecideRejoin(const Facts& facts, const Status& problem) {
  if (!facts.peers) return {Action::kAskPeers};
  return Rejoin(facts, *facts.peers, problem).Decide();
}

}  // namespace raftkv::start
