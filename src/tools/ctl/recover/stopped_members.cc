#include "tools/ctl/recover/stopped_members.h"

#include <absl/strings/str_split.h>
#include <fmt/core.h>

#include <optional>

#include "common/utf8.h"
#include "datadir/force_new_cluster.h"
#include "datadir/open.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl {
namespace {

using raftkvpb::RecoverRequest;
using raftkvpb::Situation;

StatusOr<datadir::Survivor> ExamineStopped(const std::string& data_dir, Situation::Node* line) {
  const Progress progress("reading " + data_dir);
  RAFTKV_ASSIGN_OR_RETURN(const datadir::Directory directory,
                          datadir::Open({data_dir, datadir::Purpose::kInspect}));
  RAFTKV_ASSIGN_OR_RETURN(const datadir::Recovered recovered,
                          datadir::Recover(directory.engine.get(), {data_dir}));
  RAFTKV_ASSIGN_OR_RETURN(const datadir::Survivor survivor,
                          datadir::ExamineSurvivor(directory.engine.get(), recovered));
  line->set_name(AsProtoText(survivor.identity.node_name));
  line->set_history(HistoryIdText(survivor.history.id));
  line->set_last_write_ms(survivor.last_write_ms);
  line->set_last_index(survivor.last.index.value());
  return survivor;
}

Situation::Choice GoOnWith(const datadir::Survivor& survivor, const RecoverRequest& wish) {
  Situation::Choice choice;
  const std::string name = AsProtoText(survivor.identity.node_name);
  choice.set_name("keep-" + name);
  choice.set_title("Go on with the data of " + name + " at its next start");
  const std::string loss = AsProtoText(datadir::DescribeLoss(survivor, wish.keeps_revisions()));
  for (const absl::string_view line : absl::StrSplit(loss, '\n', absl::SkipEmpty()))
    choice.add_effects(std::string(line));
  choice.add_effects("With --backup-to, it first takes the newer writes that the backup has.");
  choice.add_effects("The start refuses this if it finds a better survivor or a majority.");
  RecoverRequest& step = *choice.add_steps();
  step.set_kind(RecoverRequest::GO_ON_ALONE);
  step.set_keeps_revisions(wish.keeps_revisions());
  step.set_ignores_better_survivors(wish.ignores_better_survivors());
  return choice;
}

Situation::Choice GiveWayToBackup(RecoverRequest wish) {
  Situation::Choice choice;
  choice.set_name("restore");
  choice.set_title("Restore the continuous backup at the next start");
  choice.add_effects(
      "Writes that never reached the backup are lost. The damaged data is kept in a folder "
      "set-aside.TIME, where raftkv-dump salvage may find them.");
  choice.add_effects("Other members whose databases don't open set their data aside too.");
  choice.add_effects(
      "The start does this only if there is a backup, and no other member with data responds.");
  wish.set_kind(RecoverRequest::RESTORE);
  *choice.add_steps() = std::move(wish);
  return choice;
}

}  // namespace

StatusOr<StoppedMembers> ExamineStoppedMembers(const std::vector<std::string>& directories,
                                               const RecoverRequest& wish) {
  StoppedMembers found{.data_dir = directories.front()};
  std::optional<datadir::Survivor> best;
  for (const std::string& directory : directories) {
    Situation::Node& line = *found.situation.add_nodes();
    const StatusOr<datadir::Survivor> survivor = ExamineStopped(directory, &line);
    line.set_state(survivor.ok() ? Situation::Node::STATE_STOPPED : Situation::Node::STATE_DAMAGED);
    if (!survivor.ok()) {
      line.set_detail(AsProtoText(directory + " can't be used: " + survivor.status().message()));
      continue;
    }
    if (best && AreDifferent(best->history, best->identity.node, survivor->history,
                             survivor->identity.node)) {
      return Status(Code::kFailedPrecondition,
                    directory + " and " + found.data_dir +
                        " are of different clusters or histories; name only those to keep");
    }
    line.set_detail(
        AsProtoText(fmt::format("{} has the log up to entry {} of term {}", directory,
                                survivor->last.index.value(), survivor->last.term.value())));
    if (best && datadir::IsAtLeastAsGood(best->last, survivor->last)) continue;
    best = *survivor;
    found.data_dir = directory;
  }
  found.situation.set_summary(
      best ? "No node runs there. Start the members that are left and run the command again, to "
             "compare them with each other and with the backup."
           : "No survivor is intact there. If another member is, run the command on its machine.");
  *found.situation.add_choices() = best ? GoOnWith(*best, wish) : GiveWayToBackup(wish);
  return found;
}

}  // namespace raftkv::tools::ctl
