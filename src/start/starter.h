// Takes a node from its flags to an open data directory. It gathers the facts, lets Decide choose,
// and carries out the choice, until the choice is to open or to refuse.
//
// Every action leaves a directory that the next inspection understands, so a crash may come at any
// point. The class has no threads and no clock, so the simulator runs it too.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "datadir/open.h"
#include "start/decide.h"
#include "start/decide_doubt.h"
#include "start/desk.h"
#include "start/member_note.h"
#include "start/set_aside.h"
#include "start/surroundings.h"

namespace raftkv::start {

// Does the parts of a start that depend on the machine.
class StartHost {
 public:
  virtual ~StartHost() = default;

  // Makes and locks the data directory, and returns the flags as they apply to it. Returns nothing
  // if the directory holds etcd's data, and is then called again after ConvertEtcdData. It is also
  // called again after the data was set aside for a restore.
  virtual StatusOr<std::optional<Flags>> ClaimDirectory() = 0;
  virtual Status ConvertEtcdData() = 0;
  // Returns the flags as if --initial-cluster had these members, with the ids that follow from that.
  virtual Flags AssumeMembers(const std::vector<ClusterMember>& members) = 0;
  // Answers other nodes from `desk`, and founders from `record` if there is one. A null `desk` ends that.
  virtual Status Listen(const wal::FirstStart* record, Desk* desk) = 0;
  // Returns the peer URLs that DNS has, if the node is told to look there.
  virtual Urls DiscoverPeers() = 0;
  // Returns the backup's place, unless its disk seems to be missing.
  virtual StatusOr<backup::Place*> ReachBackup() = 0;
  // These two are for showing progress.
  virtual void OnDecision(const Decision& /*decision*/) {}
  virtual void OnBackupRead(uint64_t /*bytes*/) {}
};

// Holds what the running member takes over from its start.
struct Started {
  Flags flags;
  Standing standing;
  MemberNote note;
  Urls known_urls;
  datadir::Directory data;  // call datadir::BeginRun next
  std::shared_ptr<datadir::StartRecordFile> record;
  std::shared_ptr<Desk> desk;
  Doubts doubts;
  bool has_waited_for_backup = false;  // in vain
};

class Starter {
 public:
  // How long the caller waits between two steps.
  static constexpr int64_t kPauseMs = 200;

  // The pointers must outlive this object. All files are reached through `engine.env`.
  Starter(StartHost* host, Surroundings* world, store::EngineOptions engine,
          std::stop_token stop = {});
  ~Starter();

  // Goes on as far as it can. Returns null if the node has to wait, and an error if it must not
  // start.
  StatusOr<std::unique_ptr<Started>> Step();

 private:
  void InspectDirectory();
  Status ClaimAndInspect();
  void CloseDirectory();
  void LogDecision();
  // Returns false if the node has to wait.
  StatusOr<bool> CarryOut();

  Urls UrlsToAsk() const;
  Status AskPeers();
  void ListBackups();
  void NoteListed(const std::set<std::string>& series);
  Status AskOwnAddress();
  Status NoteFounding();
  void NoteOrigin(HistoryId history, StartRecord* record) const;
  Status Bootstrap(std::span<const Peer> peers);
  Status Join(const Peer& cluster);
  bool Heal(const Peer& cluster);
  Status Force();
  Status DeclineRecovery(const Status& refusal);
  StatusOr<std::unique_ptr<Started>> Open();
  Status CreateDatabase(const ClusterHistory& history, NodeId member, const Membership& members);

  AsideMove MoveNow() const;

  // These are in starter_requests.cc.
  Status ShowWaiting(Wait reason);
  void ServeRequests();
  std::optional<RecoverResponse> Handle(const RecoverRequest& request);
  RecoverResponse MakeSurvey(const RecoverRequest& wish);
  void Adopt(const RecoverRequest& choice);
  void AdoptChoiceOf(const Peer& peer);

  // These are in starter_restore.cc.
  void InspectRestore();
  void Offer(const std::optional<wal::RestoreOffer>& offer);
  int64_t RetryTime(int64_t began_ms) const;
  void FindBackup();
  Status PrepareRestore();
  Status BuildRestore(const backup::LostBackup& found);
  Status DiscardRestore();
  Status Restore();
  Status SetAsideForRestore();
  StatusOr<backup::RebuildOptions> MakeRoomToRebuild();
  void CompareBackup();
  // Returns whether it has closed the directory, which must then be inspected again.
  bool CatchUpFromBackup();

  StartHost* const host_;
  Surroundings* const world_;
  const store::EngineOptions engine_;
  rocksdb::Env* const env_;
  const std::stop_token stop_;

  const std::shared_ptr<Desk> desk_ = std::make_shared<Desk>(env_);
  std::shared_ptr<datadir::StartRecordFile> record_;
  Waiting waiting_;
  std::vector<ClusterMember> given_members_;  // set once others are assumed
  bool is_listening_ = false;
  std::optional<std::set<std::string>> listed_series_;  // none until the storage has responded
  uint64_t backup_bytes_read_ = 0;
  int64_t next_progress_ms_ = 0;
  bool is_claimed_ = false;
  bool is_inspected_ = false;
  bool has_forced_ = false;
  // What a recovery has found in the backup.
  std::optional<std::string> backup_report_;
  int64_t backup_revision_ = 0;
  int64_t inspected_ms_ = 0;
  Facts facts_;
  std::optional<datadir::Directory> data_;
  std::unique_ptr<wal::FirstStart> first_start_;
  // A founder that has answered need not stay up, so its last answer is kept.
  std::map<std::string, wal::FirstStartAnswer> founder_answers_;
  // Stays the same until the leader has agreed, so that a repeated request adds only one member.
  NodeId fresh_id_;
  int64_t next_slow_retry_ms_ = 0;
  int64_t next_look_ms_ = 0;
  int64_t next_restore_ms_ = 0;
  std::string backup_version_;
  int64_t backup_changed_ms_ = 0;

  Decision decision_;
  std::string logged_;
  int64_t logged_ms_ = 0;
};

}  // namespace raftkv::start
