#include "start/assess.h"

#include <fmt/core.h>

#include <algorithm>

#include "backup/histories.h"
#include "common/text.h"
#include "common/utf8.h"
#include "start/choices.h"
#include "start/desk.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

using raftkvpb::Situation;
using Line = Situation::Node;

// A member may have several URLs, and the asked node may know its own by another name.
void DropRepeatedNodes(std::vector<Peer>* nodes) {
  std::vector<Peer> kept;
  for (const Peer& node : *nodes) {
    const auto is_it = [&node](const Peer& other) {
      return Responds(other) && &other != &node &&
             (Responds(node) ? &other < &node && OwnUrlsOf(other) == OwnUrlsOf(node)
                             : ShareUrl(OwnUrlsOf(other), {node.url}));
    };
    if (std::ranges::none_of(*nodes, is_it)) kept.push_back(node);
  }
  *nodes = std::move(kept);
}

Wait WaitOf(const Peer& node) {
  if (node.standing) return node.standing->wait;
  return node.waiting ? node.waiting->wait : Wait::kNone;
}

class Assessment {
 public:
  Assessment(const Survey& survey, const RecoverRequest& wish)
      : survey_(survey), wish_(wish), sides_(FindSides(survey)) {}

  StatusOr<Situation> Run() && {
    if (wish_.offers_only_going_on()) return OfferGoingOn();
    ShowNodes();
    ShowBackups();
    const auto is_intact = [](const Side& side) { return !UsableData(*side.best)->is_damaged; };
    const auto held = std::ranges::find_if(survey_.nodes, IsHeldByBackup);
    if (sides_.empty()) {
      AssessWithoutData();
    } else if (IsAnyRunning(Wait::kAtWork)) {
      Busy("The members are about to restore the backup.");
    } else if (held != survey_.nodes.end() && !std::ranges::any_of(sides_, &Side::witness)) {
      AssessOldData(*held);
    } else if (std::ranges::none_of(sides_, is_intact)) {
      AssessDamage();
    } else {
      AssessSides();
    }
    // --yes must not choose between two ways.
    if (std::ranges::count_if(out_.choices(), &Choice::is_default) > 1) {
      for (Choice& choice : *out_.mutable_choices()) choice.set_is_default(false);
    }
    out_.set_summary(AsProtoText(Join(sentences_, " ")));
    return std::move(out_);
  }

 private:
  const Side* SideOf(const Peer& node) const {
    const auto side =
        std::ranges::find_if(sides_, [&](const Side& each) { return each.Has(node); });
    return side == sides_.end() ? nullptr : &*side;
  }
  bool IsAnyRunning(Wait wait) const {
    return std::ranges::any_of(survey_.nodes, [wait](const Peer& node) {
      return node.standing && node.standing->wait == wait;
    });
  }
  void Say(std::string sentence) { sentences_.push_back(std::move(sentence)); }
  void Busy(std::string sentence) {
    Say(std::move(sentence));
    out_.set_is_busy(true);
  }
  void Offer(Choice choice) { *out_.add_choices() = std::move(choice); }

  StatusOr<Situation> OfferGoingOn() {
    const Peer& own = survey_.nodes.front();
    const Side* const side = SideOf(own);
    if (side == nullptr) {
      return Status(Code::kFailedPrecondition,
                    NameOf(own) +
                        " has no data to go on with. raftkvctl recover, without a "
                        "directory, shows the choices");
    }
    RAFTKV_ASSIGN_OR_RETURN(*out_.add_choices(),
                            wish_.is_takeover() ? ChooseToTakeOver(survey_, *side, wish_)
                                                : ChooseToGoOnAlone(survey_, *side, own, wish_));
    return std::move(out_);
  }

  // --- What each has ------------------------------------------------------------------------------

  // Returns whether the node is a member that has its role, and hears its leader.
  bool HasItsPlace(const Peer& node) const {
    const Side* const side = SideOf(node);
    if (!node.standing || !node.has_majority() || side == nullptr) return false;
    const Membership& members = UsableData(*side->witness)->membership;
    const NodeId id = node.standing->member;
    return !members.IsJoint() &&
           (members.IsVoter(id) || (members.Contains(id) && !members.IsMeantToVote(id)));
  }

  Line::State StateOf(const Peer& node) const {
    if (!Responds(node)) return Line::STATE_NO_RESPONSE;
    if (node.waiting && !node.standing) {
      if (node.waiting->contents == Contents::kBroken) return Line::STATE_DAMAGED;
      return node.waiting->data ? Line::STATE_WAITS : Line::STATE_NO_DATA;
    }
    const Standing& data = *UsableData(node);
    if (data.is_damaged) return Line::STATE_DAMAGED;
    if (data.wait != Wait::kNone || data.is_contradicted) return Line::STATE_WAITS;
    if (!node.has_majority()) return Line::STATE_NO_LEADER;
    if (!HasItsPlace(node)) return Line::STATE_CATCHING_UP;
    if (data.leader == data.member) return Line::STATE_LEADER;
    if (data.membership.IsStandby(data.member)) return Line::STATE_STANDBY;
    return data.membership.IsLearner(data.member) ? Line::STATE_LEARNER : Line::STATE_FOLLOWER;
  }

  std::string NameOfSilent(const std::string& url) const {
    for (const Peer& node : survey_.nodes) {
      for (const ClusterMember& member : node.members) {
        if (!member.removed && ShareUrl(member.peer_urls, {url})) return member.name;
      }
    }
    for (const ClusterMember& member : survey_.in_flags) {
      if (ShareUrl(member.peer_urls, {url})) return member.name;
    }
    return "";
  }

  void ShowNodes() {
    for (const Peer& node : survey_.nodes) {
      Line& line = *out_.add_nodes();
      line.set_name(AsProtoText(Responds(node) ? NameOf(node) : NameOfSilent(node.url)));
      line.set_peer_url(AsProtoText(node.url));
      line.set_state(StateOf(node));
      if (node.waiting) line.set_detail(AsProtoText(node.waiting->why));
      const Standing* const data = UsableData(node);
      if (data == nullptr) continue;
      if (node.standing) line.set_detail(AsProtoText(data->why));
      line.set_is_whole(sides_.size() == 1 && HasItsPlace(node) && !data->is_damaged &&
                        data->wait == Wait::kNone);
      line.set_history(HistoryIdText(data->history.id));
      line.set_revision(data->revision);
      line.set_last_write_ms(data->applied_ms);
      line.set_last_index(data->last.index.value());
    }
    std::sort(out_.mutable_nodes()->begin(), out_.mutable_nodes()->end(),
              [](const auto& a, const auto& b) {
                return std::tuple(a.name().empty(), a.name(), a.peer_url()) <
                       std::tuple(b.name().empty(), b.name(), b.peer_url());
              });
  }

  void ShowBackups() {
    out_.set_backup_place(AsProtoText(survey_.backup_place));
    if (!survey_.backups) return;
    if (!survey_.backups->ok())
      return out_.set_backup_error(AsProtoText(survey_.backups->status().message()));
    for (const backup::Series& series : **survey_.backups) {
      Situation::Backup& line = *out_.add_backups();
      line.set_history(HistoryIdText(series.id()));
      line.set_series(AsProtoText(series.name));
      line.set_revision(StandingOf(series).revision);
      line.set_time_ms(series.LastTimeMs());
    }
  }

  // --- What can be done ---------------------------------------------------------------------------

  // Offers each backup that no other has replaced. After a restore has stalled, it names the series, which
  // settles the doubts of an automatic one.
  void OfferBackups() {
    if (!survey_.backups || !survey_.backups->ok()) return;
    const std::vector<backup::Series>& all = **survey_.backups;
    std::vector<const backup::Series*> latest;
    for (const backup::Series& series : all) {
      const auto replaces = [&series](const backup::Series& other) {
        return other.HasOrHadCopy() && backup::IsAncestor(series, other) &&
               other.Supersedes(series);
      };
      if (series.HasOrHadCopy() && (survey_.is_restoring || std::ranges::none_of(all, replaces)))
        latest.push_back(&series);
    }
    if (latest.size() == 1 && !survey_.is_restoring)
      return Offer(ChooseToRestore(survey_, latest.front(), /*names_series=*/false));
    // The members that are left out may be all that a restore waits for.
    if (survey_.is_restoring && !latest.empty() && !SilentExpected().empty())
      Offer(ChooseToRestore(survey_, latest.front(), /*names_series=*/false));
    for (const backup::Series* series : latest)
      Offer(ChooseToRestore(survey_, series, /*names_series=*/true));
  }

  Urls SilentExpected() const {
    Urls silent;
    for (const Peer& node : survey_.nodes) {
      if (!Responds(node) && ShareUrl(survey_.expected, {node.url})) silent.push_back(node.url);
    }
    return silent;
  }

  void AssessWithoutData() {
    if (std::ranges::contains(survey_.nodes, Wait::kAtWork, WaitOf))
      return Busy(survey_.is_restoring ? "The members are restoring the backup."
                                       : "The members are starting.");
    const Urls silent = SilentExpected();
    Say(silent.empty() ? "No member has data." : "No member that responds has data.");
    const bool is_listed = survey_.backups && survey_.backups->ok();
    const bool has_backup = is_listed && !(*survey_.backups)->empty();
    if (has_backup) {
      Say("The cluster has a backup, so its volumes are lost or not mounted.");
    } else if (!survey_.backup_place.empty()) {
      Say(is_listed ? "There is no backup of this cluster." : "The backup can't be read.");
    }
    if (!silent.empty()) Say("Start the members at " + Join(silent, ", ") + " if you can.");
    OfferBackups();
    const auto is_empty = [](const Peer& node) {
      return !node.waiting || node.waiting->contents == Contents::kEmpty;
    };
    if (!survey_.backup_place.empty() && std::ranges::all_of(survey_.nodes, is_empty))
      Offer(ChooseToBeginEmpty(survey_));
  }

  void AssessOldData(const Peer& held) {
    const Side& side = *SideOf(held);
    Say("The members' data is older than the backup, as after a rollback of their disks.");
    const Urls silent = SilentMembers(survey_, side);
    // The members restore only if all of them find the backup newer.
    const bool are_all_behind = std::ranges::all_of(survey_.nodes, [](const Peer& node) {
      return !node.standing || node.standing->rollback != Rollback::kNone;
    });
    if (!silent.empty()) {
      Say("Start the members at " + Join(silent, ", ") +
          " if you can, with an empty directory if their data is gone.");
    }
    if (silent.empty() && are_all_behind) {
      Offer(ChooseNewerBackup(survey_, side, held));
    } else {
      for (const Side& each : sides_) OfferToKeep(each, /*may_be_default=*/false);
    }
    Offer(ChooseOlderData(survey_, side, held));
  }

  void AssessDamage() {
    Say("No member that responds has intact data. raftkv-dump salvage may get most of it back.");
    OfferBackups();
    for (Choice& choice : *out_.mutable_choices()) choice.set_is_default(false);
    for (const Side& side : sides_) {
      if (side.witness == nullptr) OfferToKeep(side, /*may_be_default=*/false);
    }
  }

  void OfferToKeep(const Side& side, bool may_be_default) {
    StatusOr<Choice> choice = ChooseToKeep(survey_, sides_, side, wish_);
    if (!choice.ok()) {
      if (sides_.size() == 1) Say("A recovery is refused: " + choice.status().message() + ".");
      return;
    }
    if (choice->steps().empty()) return;
    choice->set_is_default(choice->is_default() && may_be_default);
    // Two sides may have a member of the same name.
    if (std::ranges::contains(out_.choices(), choice->name(), &Choice::name))
      choice->set_name(choice->name() + "-" + std::to_string(out_.choices_size() + 1));
    Offer(*std::move(choice));
  }

  void AssessSides() {
    const auto is_leaving = [this](const Side& side) {
      return std::ranges::any_of(sides_, [&side](const Side& other) {
        return &other != &side && std::ranges::all_of(side.nodes, [&](const Peer* node) {
          return IsAboutToJoin(other, *node);
        });
      });
    };
    std::vector<const Side*> staying;
    for (const Side& side : sides_) {
      if (!is_leaving(side)) staying.push_back(&side);
    }
    const auto is_replaced = [this](const Side& side) {
      return FindLaterHistory(survey_, *UsableData(*side.best)) != nullptr;
    };
    if (std::ranges::none_of(survey_.nodes,
                             [](const Peer& node) { return node.standing.has_value(); }) &&
        std::ranges::any_of(sides_, is_replaced)) {
      Say("The backup has a later history than the members that still have data.");
      OfferBackups();
      for (const Side& side : sides_) OfferToKeep(side, /*may_be_default=*/false);
      return;
    }
    if (staying.size() != 1) {
      Say("The nodes hold different histories, so only the data of one side can be kept.");
      for (const Side& side : sides_) OfferToKeep(side, /*may_be_default=*/true);
      return;
    }
    const Side& side = *staying.front();
    if (side.witness != nullptr) return AssessWorkingSide(side);
    if (MayElect(side)) {
      Busy("A majority of the members runs, but has no leader yet.");
    } else {
      Say("A majority of the voters is missing, so there is no leader. If they can be started "
          "with their data, do that, and nothing is lost.");
    }
    OfferToKeep(side, /*may_be_default=*/!out_.is_busy());
  }

  void AssessWorkingSide(const Side& side) {
    if (side.witness->standing->name.empty()) {
      return Say("The cluster works, but this node does not reach the others at their peer URLs.");
    }
    OfferToKeep(side, /*may_be_default=*/true);
    const bool needs_healing = !out_.choices().empty();
    if (needs_healing) Say("The cluster has a leader, but some nodes need a copy of its data.");
    const bool is_any_joining = std::ranges::any_of(survey_.nodes, [&](const Peer& node) {
      return Responds(node) && (side.Has(node) ? !HasItsPlace(node) : IsAboutToJoin(side, node));
    });
    if (is_any_joining && side.witness->standing->is_damaged) {
      Say("Members wait for data from " + NameOf(*side.witness) +
          ", whose own is damaged. If that lasts, stop the damaged members, and run raftkvctl "
          "recover at an intact one.");
    } else if (is_any_joining) {
      Busy("Members are catching up.");
    }
    const Urls silent = SilentMembers(survey_, side);
    for (const Wait doubt : {Wait::kOtherSite, Wait::kSplit}) {
      if (!IsAnyRunning(doubt) || sides_.size() > 1) continue;
      Say(doubt == Wait::kOtherSite
              ? "This site has started without reaching the other site, which may have taken over."
              : "Nodes with another history of this cluster were seen. They no longer respond, or "
                "have lost that data.");
      Offer(ChooseToServe(survey_, doubt));
      return;
    }
    if (!silent.empty()) Say("Start the members at " + Join(silent, ", ") + ", or heal them.");
    for (const ClusterMember& member : side.witness->members) {
      if (!member.removed && !member.name.empty() && ShareUrl(member.peer_urls, silent))
        Offer(ChooseToHeal(survey_, side, member));
    }
    // A member that a recovery has left out may be unable to start, and so to ask for its place.
    for (const ClusterMember& member : survey_.in_flags) {
      const auto is_silent = [&member](const Peer& node) {
        return !Responds(node) && ShareUrl(member.peer_urls, {node.url});
      };
      if (FindMember(*side.witness, member.peer_urls) == nullptr &&
          (std::ranges::any_of(survey_.nodes, is_silent) ||
           ShareUrl(member.peer_urls, survey_.outsiders)))
        Offer(ChooseToHeal(survey_, side, member));
    }
    const auto is_well = [](const Line& node) {
      return node.is_whole() || node.state() == Line::STATE_NO_RESPONSE;
    };
    out_.set_is_whole(silent.empty() && std::ranges::all_of(out_.nodes(), is_well));
    if (out_.is_whole()) {
      Say(std::ranges::all_of(out_.nodes(), &Line::is_whole)
              ? "The cluster is whole."
              : "The cluster serves. The nodes that don't respond are no longer its members.");
    }
    if (sentences_.empty()) Say("The cluster has a leader, but not all members serve.");
  }

  const Survey& survey_;
  const RecoverRequest& wish_;
  const std::vector<Side> sides_;
  Situation out_;
  std::vector<std::string> sentences_;
};

}  // namespace

StatusOr<Situation> Assess(Survey survey, const RecoverRequest& wish) {
  DropRepeatedNodes(&survey.nodes);
  return Assessment(survey, wish).Run();
}

RecoverResponse ResponseToSurvey(Survey survey, const RecoverRequest& wish) {
  StatusOr<Situation> situation = Assess(std::move(survey), wish);
  if (!situation.ok()) return ResponseOf(situation.status());
  RecoverResponse response;
  *response.mutable_situation() = *std::move(situation);
  return response;
}

}  // namespace raftkv::start
