// How a Starter deals with operators: it says why it waits, and takes their choices.
#include <algorithm>

#include "common/events/events.h"
#include "start/assess.h"
#include "start/decide_restore.h"
#include "start/decide_rollback.h"
#include "start/rules.h"
#include "start/starter.h"

namespace raftkv::start {
namespace {

// Returns whether an operator has left the choice in a stopped node's directory. It then names no members, and
// is meant for all whose databases don't open.
bool IsChosenForAllBroken(const RecoverRequest& choice) {
  return choice.kind() == RecoverRequest::RESTORE && choice.serial() != 0 &&
         choice.peer_urls().empty();
}

}  // namespace

Status Starter::ShowWaiting(Wait reason) {
  const DirectoryFacts& directory = facts_.directory;
  waiting_ = {facts_.flags.name, facts_.flags.peer_urls, reason, decision_.why, directory.contents};
  if (directory.has_data()) waiting_.data = directory.standing;
  if (directory.removal == Removal::kRemoved) waiting_.contents = Contents::kLost;
  Rollback state = Rollback::kNone;
  if (directory.contents == Contents::kEmpty)
    state = directory.is_catching_up() ? Rollback::kSetAside : Rollback::kEmpty;
  desk_->SetWaiting(waiting_, state);
  if (std::exchange(is_listening_, true)) return Status::Ok();
  return host_->Listen(first_start_.get(), desk_.get());
}

void Starter::ServeRequests() {
  const Contents contents = facts_.directory.contents;
  if (contents == Contents::kUnusable || contents == Contents::kEtcd || !desk_->is_due()) return;
  desk_->Serve(world_, UrlsToAsk(), std::bind_front(&Starter::Handle, this));
  facts_.directory.record = record_->Get();
}

std::optional<RecoverResponse> Starter::Handle(const RecoverRequest& request) {
  const DirectoryFacts& directory = facts_.directory;
  const std::string& name = facts_.flags.name;
  const RecoverRequest::Kind kind = request.kind();
  if (kind == RecoverRequest::SURVEY) return MakeSurvey(request);
  if (request.run() != 0) return ResponseOf(ErrOutdated(name + " has started again"));
  if ((kind == RecoverRequest::RESTORE && directory.is_unusable()) ||
      (kind == RecoverRequest::BEGIN_EMPTY && directory.contents == Contents::kEmpty)) {
    RecoverRequest choice = request;
    choice.set_serial(facts_.choice ? facts_.choice->serial() + 1 : 1);
    Adopt(choice);
    return ResponseOf(std::string());
  }
  const bool is_about_backup = kind == RecoverRequest::KEEP_DATA || kind == RecoverRequest::RESTORE;
  if (!directory.opens() || (kind != RecoverRequest::GO_ON_ALONE && !is_about_backup))
    return ResponseOf(ErrOutdated("the data of " + name + " has changed"));
  const Status stored = record_->Update([&](StartRecord* record) {
    if (is_about_backup) return NoteChoice(request, directory.standing.history.id, record);
    *record->mutable_go_on_alone() = request;
  });
  if (!stored.ok()) return ResponseOf(stored);
  if (is_about_backup) return ResponseOf(std::string());
  return std::nullopt;
}

RecoverResponse Starter::MakeSurvey(const RecoverRequest& wish) {
  if (decision_.action != Action::kWait) {
    RecoverResponse response;
    response.mutable_situation()->set_summary("The node is starting.");
    response.mutable_situation()->set_is_busy(true);
    return response;
  }
  const Flags& flags = facts_.flags;
  Survey survey{.nodes = {{.url = flags.peer_urls.front(), .waiting = waiting_}},
                .backup_place = flags.backup_place,
                .is_restoring = facts_.restore_flags().if_empty,
                .random = world_->Random()};
  if (flags.has_backup() && (!facts_.backups || (!wish.skips_backup() && facts_.backups->ok())))
    ListBackups();
  if (facts_.backups && facts_.backups->ok()) {
    std::vector<backup::Series> own = BackupsOfCluster(facts_);
    // A cluster that has moved has neither its id nor its addresses there.
    if (own.empty() && survey.is_restoring) own = **facts_.backups;
    survey.backups = std::move(own);
  } else {
    survey.backups = facts_.backups;
  }
  survey.expected = UrlsToRestore(facts_);
  StatusOr<std::vector<Peer>> peers = world_->Ask({.urls = UrlsToAsk(), .is_urgent = true});
  if (!peers.ok()) return ResponseOf(peers.status());
  for (Peer& peer : *peers) {
    // A member that was removed is no longer expected.
    const bool counts = UsableData(peer) != nullptr || facts_.directory.has_data() ||
                        std::ranges::contains(survey.expected, peer.url);
    if (counts) survey.nodes.push_back(std::move(peer));
  }
  return ResponseToSurvey(std::move(survey), wish);
}

void Starter::Adopt(const RecoverRequest& choice) {
  facts_.choice = choice;
  desk_->Share(choice);
  facts_.restore.backup.reset();
  facts_.restore.failure = Status::Ok();
  if (choice.serial() == 0) return;
  LogEvent(EventKind::kRepair, LogLevel::kWarning, "an operator has chosen to {}",
           choice.kind() == RecoverRequest::RESTORE ? "restore the backup" : "begin empty");
}

// An operator answers at one node for all that have no usable data.
void Starter::AdoptChoiceOf(const Peer& peer) {
  // Such a restore was chosen for the case that no member with data responds. Once one does, serial 0
  // keeps broken members from adopting the choice later.
  if (facts_.choice && IsChosenForAllBroken(*facts_.choice) && peer.standing &&
      !peer.standing->is_held_by_backup() && HasIntactData(*peer.standing)) {
    facts_.choice->set_serial(0);
    desk_->Share(facts_.choice);
  }
  if (!peer.waiting || !peer.request || !peer.request->node().empty() ||
      !facts_.directory.is_unusable()) {
    return;
  }
  const RecoverRequest& choice = *peer.request;
  const bool is_meant = choice.peer_urls().empty()
                            ? facts_.directory.contents == Contents::kEmpty ||
                                  (IsChosenForAllBroken(choice) && !facts_.directory.opens())
                            : ShareUrl({choice.peer_urls().begin(), choice.peer_urls().end()},
                                       facts_.flags.peer_urls);
  if (is_meant && (!facts_.choice || choice.serial() > facts_.choice->serial())) Adopt(choice);
}

}  // namespace raftkv::start
