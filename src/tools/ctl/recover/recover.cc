#include "tools/ctl/recover/recover.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <iostream>

#include "common/formats/moment.h"
#include "common/text.h"
#include "datadir/file_names.h"
#include "tools/ctl/call.h"
#include "tools/ctl/recover/local_node.h"
#include "tools/ctl/recover/node_door.h"
#include "tools/ctl/recover/situation_text.h"
#include "tools/ctl/recover/stopped_members.h"

namespace raftkv::tools::ctl {
namespace {

using raftkvpb::Situation;
using start::Choice;

class Recovery {
 public:
  Recovery(const Output& output, const RecoverFlags& flags) : output_(output), flags_(flags) {}

  int Run() {
    const int code = Dispatch();
    if (!output_.is_json) return code;
    json_["done"] = code == kExitOk && json_.contains("chosen");
    *output_.out << json_.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << "\n";
    return code;
  }

 private:
  bool is_shortcut() const { return flags_.wish.offers_only_going_on(); }

  int Refuse(const Status& why) {
    json_["error"] = why.message();
    return Fail(output_, flags_.command, why.message(),
                why.code() == Code::kOutcomeUnknown ? kExitUnknown : kExitFailed);
  }
  int Refuse(const std::string& why) { return Refuse({Code::kFailedPrecondition, why}); }
  void Print(const std::string& text) {
    if (!output_.is_json) *output_.out << text << std::flush;
  }

  int Dispatch() {
    std::vector<std::string> directories;
    for (const std::string& given : flags_.data_dirs) {
      const StatusOr<std::string> own = OwnDirectory(given);
      if (!own.ok()) return Refuse(own.status());
      directories.push_back(*own);
    }
    const auto running = static_cast<size_t>(std::ranges::count_if(directories, IsInUse));
    if (flags_.fixed) return Rollback(directories.front(), *flags_.fixed);
    if (running == directories.size()) return AtRunning(directories);
    if (running > 0)
      return Refuse("some of these members run and some don't; start all of them, or stop all");
    if (!flags_.wish.is_takeover()) return AtStopped(directories);
    return Refuse("no node runs in " + directories.front() +
                  ". Start the site's members first, so that they can compare their logs");
  }

  int Rollback(const std::string& data_dir, const Choice& fixed) {
    const bool keeps_data = fixed.steps(0).kind() == raftkvpb::RecoverRequest::KEEP_DATA;
    if (!IsInUse(data_dir)) {
      Print(DescribeEffects(fixed, ""));
      return Leave(data_dir, fixed);
    }
    NodeDoor door(data_dir, output_.prose());
    const StatusOr<Situation> situation = start::LookAround(&door, flags_.wish);
    if (!situation.ok()) return Refuse(situation.status());
    const auto offered = std::ranges::find_if(situation->choices(), [&](const Choice& choice) {
      // Only the steps that follow a rollback name a node but no members.
      const raftkvpb::RecoverRequest& step = choice.steps(0);
      return step.kind() == fixed.steps(0).kind() && !step.node().empty() &&
             step.peer_urls().empty();
    });
    const bool is_offered = offered != situation->choices().end();
    if (!is_offered && !keeps_data) {
      return Refuse("nothing was changed, because the members can't restore the backup now. " +
                    situation->summary() + " raftkvctl recover shows the choices");
    }
    const Choice& choice = is_offered ? *offered : fixed;
    Print(DescribeEffects(choice, ""));
    const std::optional<int> code = CarryOut(&door, choice);
    return code ? *code : Refuse(ErrUnfinished());
  }

  static Status ErrUnfinished() {
    return {Code::kOutcomeUnknown,
            "the work has begun, but not all members serve yet; run raftkvctl recover again"};
  }

  // Members that have data take the backup's newest moment.
  Status CheckPoint(const Choice& choice) const {
    const raftkvpb::RecoverRequest& step = choice.steps(0);
    if (!flags_.wish.has_to_ms() && !flags_.wish.has_to_revision()) return Status::Ok();
    if (step.kind() == raftkvpb::RecoverRequest::RESTORE && step.node().empty())
      return Status::Ok();
    return InvalidArgument(
        "nothing was changed, because --to is only for restoring members that have no data. Stop "
        "them, move their directories away, and start them again");
  }

  int AtStopped(const std::vector<std::string>& directories) {
    const StatusOr<StoppedMembers> found = ExamineStoppedMembers(directories, flags_.wish);
    if (!found.ok()) return Refuse(found.status());
    const Situation& situation = found->situation;
    json_.update(SituationAsJson(situation));
    Print(DescribeSituation(situation) + DescribeChoices(situation));
    if (is_shortcut() && situation.choices(0).steps(0).kind() == raftkvpb::RecoverRequest::RESTORE)
      return Refuse("no survivor is intact; add --choose restore, or try raftkv-dump salvage");
    if (flags_.is_dry_run) return kExitOk;
    const StatusOr<const Choice*> choice = Choose(situation);
    return choice.ok() ? Leave(found->data_dir, **choice) : Refuse(choice.status());
  }

  int Leave(const std::string& data_dir, const Choice& choice) {
    if (const Status fits = CheckPoint(choice); !fits.ok()) return Refuse(fits);
    if (const Status left = LeaveRequest(data_dir, choice.steps(0)); !left.ok())
      return Refuse(left);
    json_["chosen"] = choice.name();
    *output_.prose() << "Now start the node of " << data_dir
                     << " as usual, and then the other members. To call this off, remove "
                     << data_dir << "/" << datadir::kRequestFile << "\n";
    return kExitOk;
  }

  int AtRunning(const std::vector<std::string>& directories) {
    std::optional<NodeDoor> door;
    StatusOr<Situation> situation = Situation();
    for (const std::string& directory : directories) {
      situation = start::LookAround(&door.emplace(directory, output_.prose()), flags_.wish);
      // Another survivor has newer writes.
      if (situation.status().code() != Code::kOutOfRange) break;
    }
    if (!door || !situation.ok()) return Refuse(situation.status());
    for (bool is_first = true; situation.ok(); is_first = false) {
      if (flags_.wish.has_to_ms() || flags_.wish.has_to_revision()) NotePoint(&*situation);
      json_.update(SituationAsJson(*situation));
      Print(is_shortcut() ? DescribeEffects(situation->choices(0), "")
                          : DescribeSituation(*situation) + DescribeChoices(*situation));
      // A restore that was asked for, and not done, must not pass for done.
      const bool wants_no_more =
          !is_first || flags_.chosen.empty() ||
          (flags_.chosen.starts_with("keep-") && flags_.chosen != "keep-old");
      if (flags_.is_dry_run || (situation->is_whole() && wants_no_more)) return kExitOk;
      if (situation->is_busy() && situation->choices().empty()) break;
      // A confirmation that was given beforehand was for the first situation.
      if (!is_first && (flags_.is_confirmed || !flags_.chosen.empty())) break;
      const StatusOr<const Choice*> choice = Choose(*situation);
      if (!choice.ok() && is_first) return Refuse(choice.status());
      if (!choice.ok()) break;
      if (const std::optional<int> code = CarryOut(&*door, **choice)) return *code;
      situation = start::LookAround(&*door, flags_.wish);
    }
    return Refuse(ErrUnfinished());
  }

  void NotePoint(Situation* situation) const {
    const std::string point = flags_.wish.has_to_ms()
                                  ? FormatMoment(flags_.wish.to_ms())
                                  : "revision " + std::to_string(flags_.wish.to_revision());
    for (Choice& choice : *situation->mutable_choices()) {
      if (!CheckPoint(choice).ok()) continue;
      choice.set_title("Restore the backup, up to " + point);
      choice.add_effects("Loses all writes after that. The backup keeps them.");
    }
  }

  // Returns nothing if the cluster needs another choice.
  std::optional<int> CarryOut(NodeDoor* door, const Choice& choice) {
    if (const Status fits = CheckPoint(choice); !fits.ok()) return Refuse(fits);
    json_["chosen"] = choice.name();
    if (!choice.awaited().empty()) *output_.prose() << "\nCarrying out " << choice.name() << ".\n";
    const StatusOr<start::Outcome> outcome = start::CarryOut(door, choice, flags_.wish);
    json_["reports"] = door->reports();
    if (!outcome.ok()) return Refuse(outcome.status());
    if (!outcome->is_done) return std::nullopt;
    if (choice.awaited().empty()) return kExitOk;
    json_["after"] = SituationAsJson(outcome->situation);
    Print("\n" + DescribeSituation(outcome->situation));
    return kExitOk;
  }

  StatusOr<const Choice*> Choose(const Situation& situation) const {
    const auto& choices = situation.choices();
    std::vector<std::string> names;
    for (const Choice& choice : choices) names.push_back(choice.name());
    const auto refusal = [](const std::string& why) { return Status(Code::kCancelled, why); };
    if (choices.empty() && flags_.chosen.empty())
      return refusal("there is nothing to choose, so nothing was changed");
    std::string answer = flags_.chosen;
    if (answer.empty() && !flags_.is_confirmed) {
      *output_.err << (choices.size() == 1 ? "Go on? [y/N] "
                                           : "\nWhich one? [" + Join(names, "/") + "/NONE] ")
                   << std::flush;
      std::getline(std::cin, answer);
      absl::StripAsciiWhitespace(&answer);
      const std::string word = absl::AsciiStrToLower(answer);
      if (choices.size() == 1 && (word == "y" || word == "yes")) return &choices[0];
    } else if (answer.empty()) {
      const auto found = std::ranges::find_if(choices, &Choice::is_default);
      if (is_shortcut() || found != choices.end()) return is_shortcut() ? &choices[0] : &*found;
      return refusal(
          "nothing was changed, because no choice is safe enough to be the default. "
          "Name one with --choose: " +
          Join(names, ", "));
    }
    const auto found = std::ranges::find_if(choices, [&answer](const Choice& choice) {
      return choice.name() == answer || (answer.starts_with("keep-") &&
                                         std::ranges::contains(choice.kept(), answer.substr(5)));
    });
    if (found != choices.end()) return &*found;
    if (flags_.chosen.empty()) {
      return refusal(is_shortcut() ? "nothing was changed; answer y, or use --yes"
                                   : "nothing was changed; answer the question, or use --choose");
    }
    return refusal("nothing was changed, because '" + answer + "' is not among the choices" +
                   (names.empty() ? "" : ": " + Join(names, ", ")));
  }

  const Output& output_;
  const RecoverFlags& flags_;
  nlohmann::ordered_json json_ = nlohmann::ordered_json::object();
};

}  // namespace

int RunRecover(const Output& output, const RecoverFlags& flags) {
  return Recovery(output, flags).Run();
}

}  // namespace raftkv::tools::ctl
