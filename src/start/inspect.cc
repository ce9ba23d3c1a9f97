#include "start/inspect.h"

#include <algorithm>

#include "common/errors/reason.h"
#include "common/log.h"
#include "common/mutation.h"
#include "common/stop.h"
#include "datadir/history_record.h"
#include "start/member_note.h"
#include "start/rules.h"
#include "store/engine/iterator.h"
#include "store/files/engine_files.h"
#include "store/records/command.h"

namespace raftkv::start {
namespace {

// Reads every record, which makes RocksDB check its checksum.
Status ReadAllRecords(store::Engine* engine, const std::stop_token& stop) {
  rocksdb::ReadOptions read;
  read.total_order_seek = true;
  read.fill_cache = false;
  const store::FamilyHandle kv = engine->kv();
  const auto it = store::OpenIterator(engine->db(), kv.get(), read);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    if (stop.stop_requested()) return ErrStopRequested();
  }
  return store::FromRocksDb(it->status(), "reading all data");
}

class Inspector {
 public:
  Inspector(const Flags& flags, const StartRecord& record, const store::EngineOptions& engine,
            std::stop_token stop)
      : flags_(flags), record_(record), engine_(engine), env_(engine.env), stop_(std::move(stop)) {}

  Inspection Run() && {
    if (Mutated(Mutation::kBootstrapAgain) && record_.has_name() && !Has("db/CURRENT")) {
      (void)store::RemoveTree(datadir::DatabasePath(flags_.data_dir), env_);
      return {};
    }
    ReadRecord();
    if (!datadir::PathExists(datadir::DatabasePath(flags_.data_dir), env_)) {
      LookWithoutDatabase();
    } else if (facts_.removal == Removal::kRemoved) {
      LookAtBrokenDatabase();
    } else if (const Status opened = OpenAndCheck(); opened.ok()) {
      DescribeOpenDatabase();
    } else {
      data_.reset();
      facts_.fault = opened;
      facts_.contents = Contents::kUnusable;
      if (opened.reason() == Reason::kRemoved) facts_.removal = Removal::kRemoved;
      if (opened.code() == Code::kCorruption || facts_.removal == Removal::kRemoved) {
        LookAtBrokenDatabase();
      }
    }
    AddUrls(UrlsOfOthers(facts_.membership, facts_.standing.member, flags_), {},
            &facts_.known_urls);
    facts_.standing.peer_urls = flags_.peer_urls;
    facts_.standing.is_contradicted = record_.is_contradicted();
    facts_.standing.membership = facts_.membership;
    facts_.standing.is_damaged = facts_.contents != Contents::kSound;
    return {std::move(facts_), std::move(data_)};
  }

 private:
  bool Has(const char* name) const {
    return datadir::PathExists(flags_.data_dir + "/" + name, env_);
  }

  void ReadRecord() {
    const std::string& path = flags_.data_dir;
    facts_.record = record_;
    note_ = DecodeMemberNote(record_.member_note()).value_or(MemberNote());
    facts_.standing.name = record_.name();
    AddUrls({record_.known_urls().begin(), record_.known_urls().end()}, flags_.peer_urls,
            &facts_.known_urls);
    if (!record_.has_removal()) return;
    if (record_.removal().contains(datadir::kLeftOutNote)) {
      facts_.removal = Removal::kLeftOut;
      facts_.fault = {Code::kFailedPrecondition,
                      path + " belongs to a member that was removed: " + datadir::kLeftOutNote};
      return;
    }
    facts_.removal = Removal::kRemoved;
    facts_.fault = {Code::kFailedPrecondition,
                    path +
                        " belongs to a member that was removed from its cluster and can't come "
                        "back; to join again, remove the directory, run raftkvctl member add and "
                        "start with --initial-cluster-state existing"};
  }

  void LookWithoutDatabase() {
    // A node that lost its log must not come back empty, with the same vote.
    const bool has_held_member = record_.has_name() || record_.has_damage() || Has(wal::kFenceFile);
    if (facts_.removal == Removal::kNone && (!has_held_member || facts_.is_catching_up())) return;
    facts_.contents = Contents::kLost;
    if (facts_.removal != Removal::kNone) return;
    facts_.fault = {Code::kCorruption,
                    flags_.data_dir +
                        " belonged to a node, but its database (db) is gone. Starting empty under "
                        "the same identity could lose acknowledged writes"};
  }

  StatusOr<store::Engine*> Open(bool merges) {
    data_.reset();
    store::EngineOptions engine = engine_;
    engine.merges_tables = engine.merges_tables && merges;
    RAFTKV_ASSIGN_OR_RETURN(
        datadir::Directory opened,
        datadir::Open({flags_.data_dir, datadir::Purpose::kStart, engine, stop_}));
    const wal::RecoveredLog& log = opened.recovered.log;
    facts_.membership = log.configs.empty() ? log.membership : log.configs.back().membership;
    return data_.emplace(std::move(opened)).engine.get();
  }

  // Opening does not notice damage in the applied state. That may end a node at every start, while it
  // replays or merges, so a run that ended early is a reason to read everything.
  Status OpenAndCheck() {
    const bool is_suspect = flags_.heals && (record_.has_damage() || !record_.is_sound());
    RAFTKV_ASSIGN_OR_RETURN(store::Engine* const engine, Open(/*merges=*/!is_suspect));
    Status damage;
    if (record_.has_damage()) {
      damage = {Code::kCorruption, record_.damage()};
    } else if (is_suspect) {
      LogInfo("reading all data, to see whether this member needs healing");
      damage = ReadAllRecords(engine, stop_);
      if (!damage.ok() && damage.code() != Code::kCorruption) return damage;
    }
    facts_.contents = damage.ok() ? Contents::kSound : Contents::kDamaged;
    if (facts_.fault.ok()) facts_.fault = damage;
    // Merges are of no use to a member that is about to be healed.
    const bool awaits_healing = !damage.ok() && facts_.membership.All().size() >= 3;
    if (!is_suspect) return Status::Ok();
    if (!awaits_healing) return Open(/*merges=*/true).status();
    LogWarning("the tables of the applied state are not merged until this member is healed");
    // The log goes on growing, and the start has checked it.
    engine->db()->EnableAutoCompaction({engine->raft_log()}).PermitUncheckedError();
    return Status::Ok();
  }

  void DescribeOpenDatabase() {
    if (!data_) return;
    const datadir::Recovered& recovered = data_->recovered;
    Standing& own = facts_.standing;
    own.name = data_->engine->identity().node_name;
    own.member = data_->engine->identity().node;
    own.history = recovered.history;
    own.last = wal::EndOf(recovered.log);
    own.outline = {recovered.log.lineage, recovered.ReplayTo()};
    own.revision = recovered.kv_store->revision();
    if (AreDifferent(note_.history, note_.member, own.history, own.member)) note_ = {};
    facts_.may_be_given_up = note_.may_be_given_up;
    FindLastWrite(recovered, recovered.log.first, own.last, note_, &own);
    // After its upgrade, a member must restart even beside one that was forgotten.
    const bool has_run_this_version =
        std::ranges::any_of(recovered.published, [&own](const etcdserverpb::Member& member) {
          return member.id() == own.member.value() &&
                 std::max(member.feature_level(), member.supported_level()) >
                     store::kOldestFeatureLevel;
        });
    if (has_run_this_version) return;
    facts_.old_members = datadir::FindOldMembers(recovered.published, own.member);
    std::erase_if(facts_.old_members,
                  [this](const auto& old) { return !facts_.membership.Contains(old.first); });
  }

  void LookAtBrokenDatabase() {
    facts_.contents = Contents::kBroken;
    Standing& own = facts_.standing;
    own.member = note_.member;
    own.history = note_.history;
    // Without the log, any write may have arrived during the last run.
    own.worked_ms = MayHaveWorkedUntil(note_);
    own.last_write = {Index(UINT64_MAX), Term(UINT64_MAX)};
    if (own.member.none()) {
      const auto first =
          wal::FirstStart::OfStarted(flags_.data_dir + "/" + wal::kFirstStartFile, env_);
      if (first.ok()) own.history.founders = (*first)->Directories(flags_.id);
    }
    store::EngineOptions without_log = engine_;
    without_log.skips_log = true;
    const auto directory =
        datadir::Open({flags_.data_dir, datadir::Purpose::kInspect, without_log});
    if (!directory.ok()) return;
    store::Engine* const engine = directory->engine.get();
    own.name = engine->identity().node_name;
    own.member = engine->identity().node;
    // The note may have an id that raft_meta lacks.
    const auto stored = datadir::ReadClusterHistory(engine, flags_.data_dir, env_);
    if (stored.ok() &&
        (own.history.id.none() || AreDifferent(*stored, NodeId(), own.history, NodeId()))) {
      own.history = *stored;
    }
    const auto cluster = store::ReadClusterState(engine->db(), engine->kv());
    const std::optional<Membership> applied = cluster.ok() ? cluster->configuration : std::nullopt;
    const StatusOr<Membership> base = wal::LogStore(engine).BaseMembership();
    facts_.membership = applied.value_or(base.ok() ? *base : Membership());
  }

  const Flags& flags_;
  const StartRecord& record_;
  const store::EngineOptions& engine_;
  rocksdb::Env* const env_;
  const std::stop_token stop_;
  MemberNote note_;
  DirectoryFacts facts_;
  std::optional<datadir::Directory> data_;
};

}  // namespace

Inspection Inspect(const Flags& flags, const StartRecord& record,
                   const store::EngineOptions& engine, const std::stop_token& stop) {
  return Inspector(flags, record, engine, stop).Run();
}

void AddClientUrls(const Membership& members, std::span<const etcdserverpb::Member> published,
                   Questions* questions) {
  for (const etcdserverpb::Member& member : published) {
    const NodeId id(member.id());
    if (!members.Contains(id) || !members.info.contains(id) || member.clienturls().empty())
      continue;
    for (const std::string& url : members.info.at(id).peer_urls) {
      questions->client_urls[url] = {id, member.clienturls(0)};
    }
  }
}

}  // namespace raftkv::start
