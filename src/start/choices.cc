#include "start/choices.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "backup/histories.h"
#include "common/formats/moment.h"
#include "common/text.h"
#include "common/utf8.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

constexpr char kWatchersReadAgain[] =
    "The revision will be raised and the key history compacted, so watchers must read again.";

Choice NewChoice(const std::string& name, const std::string& title) {
  Choice choice;
  choice.set_name(AsProtoText(name));
  choice.set_title(AsProtoText(title));
  return choice;
}

void Say(const std::string& effect, Choice* choice) { choice->add_effects(AsProtoText(effect)); }

RecoverRequest* AddStep(RecoverRequest::Kind kind, const Peer& at, Choice* choice) {
  RecoverRequest* const step = choice->add_steps();
  step->set_kind(kind);
  step->set_node(AsProtoText(NameOf(at)));
  step->set_node_url(at.url);
  if (at.standing) step->set_run(at.standing->run);
  return step;
}

void AwaitAll(const Survey& survey, Choice* choice) {
  for (const Peer& node : survey.nodes) {
    if (Responds(node)) choice->add_awaited(AsProtoText(NameOf(node)));
  }
}

void Keep(const Side& side, Choice* choice) {
  for (const std::string& name : side.Names()) choice->add_kept(AsProtoText(name));
}

std::span<const backup::Series> BackupsIn(const Survey& survey) {
  return survey.backups && survey.backups->ok() ? **survey.backups
                                                : std::span<const backup::Series>();
}

// Returns the series that goes on from the member's log, or from a later history of its cluster.
const backup::Series* NewerSeries(const Survey& survey, const Standing& data) {
  for (const backup::Series& series : BackupsIn(survey)) {
    const Standing backed_up = StandingOf(series);
    if (!DescendsFrom(data.history, series.id()) &&
        SharedTo(backed_up, data) < backed_up.last.index)
      return &series;
  }
  return nullptr;
}

std::string UpTo(const Standing& data) {
  return fmt::format("up to revision {}{}", data.revision,
                     data.applied_ms == 0 ? "" : " of " + FormatMoment(data.applied_ms));
}

void GiveUpBackup(const Survey& survey, const backup::Series& series, const Standing* kept,
                  Choice* choice) {
  const Standing lost = StandingOf(series);
  const bool has_beginning = kept != nullptr && SharedTo(lost, *kept) >= kept->last_write.index &&
                             lost.revision > kept->revision;
  Say(fmt::format("Loses the writes in the backup {}{}. The backup keeps them.",
                  has_beginning ? fmt::format("from revision {} ", kept->revision + 1) : "",
                  UpTo(lost)),
      choice);
  choice->add_list_lost_writes(AsProtoText(
      fmt::format("raftkv-dump changes {} --series {}{}", survey.backup_place, series.name,
                  has_beginning ? fmt::format(" --since revision:{}", kept->revision + 1) : "")));
  choice->add_gives_up("backup " + series.name);
}

// Returns whether it has found writes that only `node` has.
bool GiveUpLog(const Peer& node, const std::string& owners, const Standing& kept, Choice* choice) {
  const Standing& lost = *UsableData(node);
  const Index shared = SharedTo(lost, kept);
  if (lost.last_write.index <= shared) return false;
  Say(shared.none()
          ? fmt::format("Loses all data of {}, {}.", owners, UpTo(lost))
          : fmt::format("Loses the writes of {} in entries {} to {} of their log, {}.", owners,
                        shared.value() + 1, lost.last_write.index.value(), UpTo(lost)),
      choice);
  choice->add_list_lost_writes(AsProtoText(fmt::format(
      "raftkv-dump log DATA-DIR-OF-{} --live --from {}", NameOf(node), shared.value() + 1)));
  return true;
}

// Damaged members, and those that a recovery has left out, still have data. Returns whether they have writes
// that `series` lacks. Members that have compared themselves with the backup are left to the caller.
bool GiveUpUnusedData(const Survey& survey, const backup::Series* series, Choice* choice) {
  bool loses_writes = false;
  for (const Peer& node : survey.nodes) {
    if (UsableData(node) == nullptr ||
        (node.standing && node.standing->rollback != Rollback::kNone))
      continue;
    if (!GiveUpLog(node, NameOf(node), series ? StandingOf(*series) : Standing(), choice)) continue;
    choice->add_gives_up(AsProtoText("writes of " + NameOf(node)));
    loses_writes = true;
  }
  return loses_writes;
}

void DescribeGoingOn(const Survey& survey, const Side& side, const Standing& survivor,
                     const RecoverRequest& request, Choice* choice) {
  const Membership& members = survivor.membership;
  const std::string& site = members.InfoOf(survivor.member).site;
  Say(fmt::format(
          "{} has {} log{}: up to entry {}, and at least revision {}.", survivor.name,
          request.is_takeover() || UsableData(*side.best) == &survivor ? "the newest" : "its",
          request.is_takeover() ? " at the site " + site : "", survivor.last.index.value(),
          survivor.revision),
      choice);
  if (members.voters == std::set{survivor.member}) return;
  if (survivor.applied_ms != 0)
    Say("Its last write is from " + FormatMoment(survivor.applied_ms) + ".", choice);
  if (survivor.heard_leader_ms != 0)
    Say("It last knew a leader at " + FormatMoment(survivor.heard_leader_ms) + ".", choice);
  const backup::Series* const newer = NewerSeries(survey, survivor);
  if (const backup::Series* const other = FindLaterHistory(survey, survivor)) {
    GiveUpBackup(survey, *other, nullptr, choice);
    Say("Other writes that it lacks will be lost too.", choice);
  } else if (newer != nullptr && newer->id() == survivor.history.id) {
    Say("It first takes the newer writes in the backup, " + UpTo(StandingOf(*newer)) +
            ". Any later ones will be lost.",
        choice);
  } else {
    Say(survey.backup_place.empty()
            ? "Writes that it lacks will be lost, even if they were acknowledged."
            : "Writes that it lacks will be lost, unless the continuous backup has them.",
        choice);
  }
  Urls silent = SilentMembers(survey, side);
  if (request.is_takeover()) {
    std::erase_if(silent, [&](const std::string& url) {
      return members.InfoOf(ListedAt(members, url)).site != site;
    });
  }
  if (!silent.empty()) {
    Say(fmt::format("These members{} don't respond, and may have newer writes: {}",
                    request.is_takeover() ? " of the site" : "", Join(silent, ", ")),
        choice);
  }
  if (!request.keeps_revisions()) Say(kWatchersReadAgain, choice);
  if (request.is_takeover()) {
    Say("If another site still runs, there will be two clusters. Make sure that it is down.",
        choice);
  } else if (!silent.empty()) {
    Say("If those still run, there will be two clusters. Make sure that they are down.", choice);
  }
}

// Returns the URLs by which the side lists the node or has listed it, or else its own.
Urls UrlsAtSide(const Side& side, const Peer& node) {
  for (const ClusterMember& member : side.witness->members) {
    if (ShareUrl(member.peer_urls, {node.url})) return member.peer_urls;
  }
  return OwnUrlsOf(node);
}

const Standing* AnyDataOf(const Peer& node) {
  if (node.standing) return &*node.standing;
  return node.waiting && node.waiting->data ? &*node.waiting->data : nullptr;
}

void AddAdmission(const Survey& survey, const Side& side, const Urls& urls, const Standing* data,
                  Choice* choice) {
  RecoverRequest* const step = AddStep(RecoverRequest::ADMIT, *side.witness, choice);
  step->mutable_peer_urls()->Add(urls.begin(), urls.end());
  if (const ClusterMember* const old = FindMember(*side.witness, urls))
    step->set_old_id(old->id.value());
  const uint64_t random = survey.random + (static_cast<uint64_t>(choice->steps_size()) << 32);
  step->set_new_id(data != nullptr ? IdThatGivesUp(data->history, random).value() : random);
}

// A node that was restored without its address has recorded another, at which nobody could reach it.
bool IsAloneAtOtherAddress(const Standing& data) {
  return data.membership.All().size() == 1 &&
         !ShareUrl(data.membership.InfoOf(data.member).peer_urls, data.peer_urls);
}

// A node with another cluster's volume also asks that cluster's members, which must be left alone.
bool IsNamesake(const Side& side, const Peer& node) {
  return !side.Has(node) && std::ranges::contains(side.Names(), NameOf(node)) &&
         !std::ranges::contains(backup::PeerUrlsOf(UsableData(*side.best)->membership), node.url);
}

void AddAdmissions(const Survey& survey, const Side& side, Choice* choice) {
  const Standing& leader = *UsableData(*side.witness);
  if (leader.leader != leader.member) return;
  const Peer* damaged = nullptr;
  bool is_any_missing = !SilentMembers(survey, side).empty();
  for (const Peer& node : survey.nodes) {
    if (!Responds(node) || IsNamesake(side, node)) continue;
    if (side.Has(node) && node.standing) {
      // The leader sends the data, so it goes last.
      if (node.standing->is_damaged && (damaged == nullptr || damaged == side.witness))
        damaged = &node;
      is_any_missing = is_any_missing || !leader.membership.Contains(node.standing->member) ||
                       (leader.membership.IsLearner(node.standing->member) &&
                        leader.membership.IsMeantToVote(node.standing->member));
      continue;
    }
    is_any_missing = true;
    if (!IsAboutToJoin(side, node))
      AddAdmission(survey, side, UrlsAtSide(side, node), AnyDataOf(node), choice);
  }
  // Damaged members may be needed for the quorum until the missing ones are back.
  if (damaged != nullptr && (!is_any_missing || leader.membership.voters.size() > 3))
    AddAdmission(survey, side, UrlsAtSide(side, *damaged), nullptr, choice);
}

// Nodes without data take only the members that respond.
void NameMembers(const Survey& survey, RecoverRequest* step, Choice* choice) {
  Urls silent;
  for (const std::string& url : survey.expected) {
    const auto is_it = [&url](const Peer& node) {
      return Responds(node) && (node.url == url || ShareUrl(OwnUrlsOf(node), {url}));
    };
    const auto node = std::ranges::find_if(survey.nodes, is_it);
    if (node == survey.nodes.end()) {
      silent.push_back(url);
      continue;
    }
    step->add_peer_urls(url);
    if (!std::ranges::contains(choice->awaited(), AsProtoText(NameOf(*node))))
      choice->add_awaited(AsProtoText(NameOf(*node)));
  }
  if (silent.empty()) return;
  Say("Leaves out the members at " + Join(silent, ", ") +
          ", which don't respond and may have newer data. If they can be started, do that first.",
      choice);
  for (const std::string& url : silent) choice->add_gives_up("member " + url);
  choice->set_is_default(false);
}

}  // namespace

StatusOr<Choice> ChooseToGoOnAlone(const Survey& survey, const Side& side, const Peer& survivor,
                                   const RecoverRequest& wish) {
  const Standing& data = *UsableData(survivor);
  RecoverRequest request;
  request.set_keeps_revisions(wish.keeps_revisions());
  request.set_ignores_better_survivors(wish.ignores_better_survivors());
  request.set_is_takeover(wish.is_takeover() || data.membership.IsStandby(data.member));
  std::vector<Peer> others;
  for (const Peer& node : survey.nodes) {
    // The leader may reach a member that can't call it.
    if (&node != &survivor || data.membership.voters != std::set{data.member})
      others.push_back(node);
  }
  RAFTKV_RETURN_IF_ERROR(CheckMayGoOnAlone(data, others, request));
  const auto is_back = [&survey](const Peer& node) {
    return node.url == survey.going_alone && node.standing;
  };
  if (!survey.going_alone.empty() && std::ranges::none_of(survey.nodes, is_back)) {
    return Status(Code::kFailedPrecondition,
                  "the member at " + survey.going_alone +
                      " has just begun to take over. If it has failed, stop it, and try again in "
                      "a minute");
  }
  // The operator is shown what the backup has, so the survivor need not refuse for that.
  if (!wish.offers_only_going_on() && FindLaterHistory(survey, data) != nullptr)
    request.set_ignores_later_history(true);
  Choice choice = NewChoice("keep-" + data.name, "Go on with the data of " + data.name);
  DescribeGoingOn(survey, side, data, request, &choice);
  if (wish.ignores_better_survivors() && side.best != &survivor)
    GiveUpLog(*side.best, NameOf(*side.best), data, &choice);
  for (const Peer* node : side.nodes) {
    if (request.is_takeover() && node != &survivor && node->standing &&
        data.membership.InfoOf(node->standing->member).site ==
            data.membership.InfoOf(data.member).site) {
      request.add_peer_urls(node->url);
    }
  }
  AddStep(RecoverRequest::GO_ON_ALONE, survivor, &choice)->MergeFrom(request);
  choice.add_kept(AsProtoText(data.name));
  choice.add_gives_up(
      fmt::format("after {} entry {}", HistoryIdText(data.history.id), data.last.index.value()));
  return choice;
}

StatusOr<Choice> ChooseToTakeOver(const Survey& survey, const Side& side,
                                  const RecoverRequest& wish) {
  const Peer* nominee = &survey.nodes.front();
  const Standing& own = *UsableData(*nominee);
  const std::string& site = own.membership.InfoOf(own.member).site;
  if (site.empty()) {
    return Status(Code::kFailedPrecondition,
                  own.name + " has no site. To go on with this member, use raftkvctl recover");
  }
  for (const Peer* node : side.nodes) {
    const Standing& data = *UsableData(*node);
    if (own.membership.MembersAt(site).contains(data.member) &&
        IsBetterSurvivor(data, *UsableData(*nominee))) {
      nominee = node;
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(Choice choice, ChooseToGoOnAlone(survey, side, *nominee, wish));
  if (!UsableData(*nominee)->is_damaged) return choice;
  return Status(Code::kFailedPrecondition,
                "no intact member of the site responds; start one, or restore the backup");
}

bool IsAboutToJoin(const Side& side, const Peer& node) {
  if (side.witness == nullptr) return false;
  const ClusterMember* const place = FindMember(*side.witness, UrlsAtSide(side, node));
  if (place == nullptr || !place->learner || !place->name.empty()) return false;
  const Standing* const data = AnyDataOf(node);
  return data == nullptr || !HoldsOtherHistory(*data, *UsableData(*side.witness)) ||
         place->id == IdThatGivesUp(data->history, place->id.value());
}

StatusOr<Choice> ChooseToKeep(const Survey& survey, std::span<const Side> sides, const Side& side,
                              const RecoverRequest& wish) {
  const Standing& kept = *UsableData(*side.best);
  Side sources = side;
  std::erase_if(sources.nodes, [&](const Peer* node) {
    return UsableData(*node)->is_damaged && !kept.is_damaged;
  });
  Choice choice = NewChoice("keep-" + sources.Names().front(),
                            "Go on with the data of " + Join(sources.Names(), ", "));
  const auto held =
      std::ranges::find_if(side.nodes, [](const Peer* node) { return IsHeldByBackup(*node); });
  if (side.witness == nullptr && held != side.nodes.end() && sides.size() > 1 && MayElect(side)) {
    // It would have a leader, if the backup did not show the other side.
    AddStep(RecoverRequest::KEEP_DATA, **held, &choice);
    choice.add_gives_up("backup");
    Keep(side, &choice);
  } else if (side.witness == nullptr || (sides.size() > 1 && IsAloneAtOtherAddress(kept))) {
    RAFTKV_ASSIGN_OR_RETURN(choice, ChooseToGoOnAlone(survey, side, *side.best, wish));
  } else {
    AddAdmissions(survey, side, &choice);
    Keep(side, &choice);
  }
  bool loses_writes = side.witness == nullptr && FindLaterHistory(survey, kept) != nullptr;
  Urls healed;
  for (const Side& other : sides) {
    if (&other == &side) continue;
    const auto stays = [&side](const Peer* node) { return !IsAboutToJoin(side, *node); };
    if (std::ranges::none_of(other.nodes, stays)) continue;
    if (GiveUpLog(*other.best, Join(other.Names(), ", "), kept, &choice)) {
      loses_writes = true;
      // A node that starts later may have more.
      for (const std::string& name : other.Names())
        choice.add_gives_up(AsProtoText("writes of " + name));
    }
    choice.add_gives_up("history " + HistoryIdText(UsableData(*other.best)->history.id));
  }
  for (const Peer& node : survey.nodes) {
    const bool is_intact = side.Has(node) && node.standing && !node.standing->is_damaged;
    if (!Responds(node) || IsNamesake(side, node) || is_intact || &node == side.best ||
        IsAboutToJoin(side, node))
      continue;
    healed.push_back(NameOf(node));
    const Standing* const data = AnyDataOf(node);
    if (data == nullptr || UsableData(node) != nullptr || !HoldsOtherHistory(*data, kept)) continue;
    Say("Loses the data of " + NameOf(node) + ", which is damaged and of another history.",
        &choice);
    choice.add_gives_up("history " + HistoryIdText(data->history.id));
    loses_writes = true;
  }
  if (!healed.empty()) {
    Say("Gives a copy of that data to " + Join(healed, ", ") +
            ". What they have now is kept in a folder set-aside.TIME.",
        &choice);
  }
  if (side.witness != nullptr && !loses_writes) Say("No write is lost.", &choice);
  choice.set_is_default(!loses_writes && (side.witness != nullptr || sides.size() == 1));
  AwaitAll(survey, &choice);
  return choice;
}

Choice ChooseToHeal(const Survey& survey, const Side& side, const ClusterMember& member) {
  const std::string& name = member.name;
  Choice choice = NewChoice("heal-" + name, "Give " + name + " a fresh copy of the data");
  const bool is_member = FindMember(*side.witness, member.peer_urls) != nullptr;
  Say(fmt::format(
          "Choose this if its data is damaged or gone. {} Start {} afterwards, and it sets its "
          "old data aside and joins.",
          is_member ? "No write is lost."
                    : "It is no member now, so writes that only it has stay lost.",
          name),
      &choice);
  AddAdmission(survey, side, member.peer_urls, is_member ? nullptr : UsableData(*side.witness),
               &choice);
  choice.add_gives_up("member " + member.peer_urls.front());
  return choice;
}

Choice ChooseToServe(const Survey& survey, Wait doubt) {
  Choice choice = NewChoice("serve", "Serve without the nodes that don't respond");
  Say(doubt == Wait::kOtherSite
          ? "If the other site has taken over, this loses its writes since then, and there will "
            "be two clusters. Make sure that it has not."
          : "This loses the writes that only those nodes have. If they still run, there will be "
            "two clusters. Make sure that they are down.",
      &choice);
  for (const Peer& node : survey.nodes) {
    if (node.standing && node.standing->wait == doubt)
      AddStep(RecoverRequest::SERVE, node, &choice);
  }
  choice.add_gives_up(fmt::format("doubt {}", static_cast<int>(doubt)));
  AwaitAll(survey, &choice);
  return choice;
}

Choice ChooseNewerBackup(const Survey& survey, const Side& side, const Peer& held) {
  const backup::Series* const series = NewerSeries(survey, *UsableData(*side.best));
  Choice choice =
      NewChoice("restore", "Restore the backup" + (series ? ", " + UpTo(StandingOf(*series)) : ""));
  const bool loses_writes = GiveUpUnusedData(survey, series, &choice);
  // Members of other histories follow the choice too. One of each history stands for the rest.
  std::set<HistoryId> ahead;
  for (const Peer& node : survey.nodes) {
    if (!node.standing || node.standing->rollback != Rollback::kConflict ||
        !ahead.insert(node.standing->history.id).second)
      continue;
    if (series == nullptr || !GiveUpLog(node, NameOf(node), StandingOf(*series), &choice))
      Say("Loses the writes of " + NameOf(node) + " that the backup lacks.", &choice);
  }
  if (ahead.empty()) {
    Say(std::string(loses_writes ? "" : "Loses no write that a member has. ") +
            "Writes that never reached the backup stay lost.",
        &choice);
    choice.set_is_default(!loses_writes);
  } else {
    choice.add_gives_up("writes that the backup lacks");
  }
  Say("The members' data is kept in a folder set-aside.TIME. " + std::string(kWatchersReadAgain),
      &choice);
  AddStep(RecoverRequest::RESTORE, held, &choice);
  for (const Peer& node : survey.nodes) {
    if (!node.standing && UsableData(node) != nullptr)
      AddStep(RecoverRequest::RESTORE, node, &choice);
  }
  choice.add_gives_up("history " + HistoryIdText(UsableData(held)->history.id));
  AwaitAll(survey, &choice);
  return choice;
}

Choice ChooseOlderData(const Survey& survey, const Side& side, const Peer& held) {
  const Standing* newest = UsableData(held);
  for (const Peer* node : side.nodes) {
    const Standing* const data = UsableData(*node);
    if (data->rollback != Rollback::kNone && IsBetterSurvivor(*data, *newest)) newest = data;
  }
  const Standing& kept = *newest;
  Choice choice = NewChoice("keep-old", "Go on with the members' older data, " + UpTo(kept));
  if (const backup::Series* const series = NewerSeries(survey, kept)) {
    GiveUpBackup(survey, *series, &kept, &choice);
  } else {
    Say("Loses the newer writes in the backup. The backup keeps them.", &choice);
    choice.add_gives_up("backup");
  }
  Say("Leases go back too, so restart the clients that hold locks. The revision will be raised.",
      &choice);
  AddStep(RecoverRequest::KEEP_DATA, held, &choice);
  AwaitAll(survey, &choice);
  return choice;
}

Choice ChooseToRestore(const Survey& survey, const backup::Series* series, bool names_series) {
  Choice choice = NewChoice("restore", "Restore the backup");
  RecoverRequest step;
  step.set_kind(RecoverRequest::RESTORE);
  choice.set_is_default(!names_series);
  if (series != nullptr) {
    const std::string history = HistoryIdText(series->id());
    choice.set_title("Restore the backup, " + UpTo(StandingOf(*series)));
    if (names_series) {
      choice.set_name("restore-" + (series->id().none() ? series->name : history.substr(0, 8)));
      step.set_history(series->name);
      choice.add_gives_up("all but " + series->name);
      Say("It is " + backup::DescribeSeries(*series) + ". The writes of any other are lost.",
          &choice);
    }
  }
  std::string effect = "Writes that never reached the backup are lost. ";
  if (std::ranges::any_of(survey.nodes, [](const Peer& node) {
        return Responds(node) && AnyDataOf(node) == nullptr;
      }))
    effect += "If the volumes are only late, mount them instead. ";
  if (std::ranges::any_of(survey.nodes, AnyDataOf))
    effect += "The members' data is kept in a folder set-aside.TIME. ";
  Say(effect + std::string(kWatchersReadAgain), &choice);
  choice.add_gives_up("the volumes");
  if (GiveUpUnusedData(survey, series, &choice)) choice.set_is_default(false);
  NameMembers(survey, &step, &choice);
  for (const Peer& node : survey.nodes) {
    if (const Standing* const data = UsableData(node))
      choice.add_gives_up("history " + HistoryIdText(data->history.id));
  }
  // Nodes that wait learn the choice from each other, but those that run must be told. This node passes the
  // steps on, so it goes last.
  for (const Peer& node : survey.nodes | std::views::drop(1)) {
    if (node.standing) AddStep(RecoverRequest::RESTORE, node, &choice)->MergeFrom(step);
  }
  *choice.add_steps() = std::move(step);
  return choice;
}

Choice ChooseToBeginEmpty(const Survey& survey) {
  Choice choice = NewChoice("begin-empty", "Begin a new cluster without keys, users or logins");
  for (const backup::Series& series : BackupsIn(survey))
    GiveUpBackup(survey, series, nullptr, &choice);
  Say(BackupsIn(survey).empty()
          ? "Loses any data that the cluster has had."
          : "raftkvctl doctor reports that old backup until you move it away.",
      &choice);
  choice.add_gives_up("everything");
  RecoverRequest* const step = choice.add_steps();
  step->set_kind(RecoverRequest::BEGIN_EMPTY);
  NameMembers(survey, step, &choice);
  return choice;
}

}  // namespace raftkv::start
