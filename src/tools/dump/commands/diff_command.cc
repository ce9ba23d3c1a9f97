// raftkv-dump diff: compares two members, or one member at two times. It compares what both have:
// the log index by index, and the state at every revision that can be read in both. A difference is
// a problem; what only one has, or what can't be compared, is a note. Without a revision in common,
// it compares the newest states instead.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/core.h>
#include <rocksdb/iterator.h>

#include "common/formats/base64.h"
#include "store/engine/iterator.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_kinds.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/describe.h"
#include "tools/dump/read/account_compare.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/read/history_reader.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_compare.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/dump/verify/findings.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kIdentity[] = "identity";
constexpr char kLog[] = "log";
constexpr char kState[] = "state";

// One of the two.
struct Side {
  std::string name;  // "A"
  std::string path;
  const Input* input = nullptr;
  std::unique_ptr<NodeDirectory> directory;
  std::unique_ptr<RebuiltState> replayed;
  ClusterHistory history;
  LogMeta meta;
  LogBounds bounds;
  TimeOfDay times;
  store::AppliedRecord applied;

  store::Engine* log_engine() const { return directory->engine(); }
  store::Engine* state_engine() const {
    return replayed ? replayed->engine() : directory->engine();
  }
  // The highest index this side is known to have committed.
  Index committed() const {
    const Index hint = meta.hard_state.ok() ? meta.hard_state->commit : Index();
    return std::max(hint, applied.position.index);
  }
};

// What a damaged directory has in common with another can't be known.
Status Unreadable(const Side& side, const Status& status) {
  if (status.code() != Code::kCorruption) return status;
  return Status(Code::kFailedPrecondition, side.path + " can't be compared: " + status.message() +
                                               " (raftkv-dump verify says more); " +
                                               kSalvageAdvice);
}

Status Load(Side* side) {
  RAFTKV_ASSIGN_OR_RETURN(side->directory, NodeDirectory::Open(side->input->directory()));
  RAFTKV_ASSIGN_OR_RETURN(side->history, ReadHistory(*side->directory));
  side->meta = ReadLogMeta(side->log_engine());
  if (!side->meta.before_first.ok()) return side->meta.before_first.status();
  RAFTKV_ASSIGN_OR_RETURN(side->bounds, ReadLogBounds(side->log_engine(), side->meta));
  RAFTKV_ASSIGN_OR_RETURN(side->applied, ReadAppliedOrInitial(side->log_engine()));
  side->times = TimeOfDay(side->log_engine());
  return Status::Ok();
}

Status Replay(Side* side, const ScratchDirectory& scratch, Index through) {
  const Index to = std::max(side->applied.position.index, std::min(through, side->bounds.last));
  RebuildOptions options;
  options.target = {Target::Kind::kIndex, to.value()};
  RAFTKV_ASSIGN_OR_RETURN(side->replayed, RebuiltState::Make(*side->directory, scratch, options));
  RAFTKV_ASSIGN_OR_RETURN(side->applied, ReadAppliedOrInitial(side->state_engine()));
  return Status::Ok();
}

Json ToJson(const Side& side) {
  if (side.input->is_converted()) {
    return {{"type", "side"},
            {"side", side.name},
            {"path", side.path},
            {"source", side.input->source()["kind"]},
            {"revision", side.applied.revision},
            {"compact_revision", side.applied.compact_revision}};
  }
  const store::NodeIdentity& identity = side.log_engine()->identity();
  const bool hard_state = side.meta.hard_state.ok();
  return {{"type", "side"},
          {"side", side.name},
          {"path", side.path},
          {"cluster_id", IdText(identity.cluster.value())},
          {"node_id", IdText(identity.node.value())},
          {"node_name", identity.node_name},
          {"term", hard_state ? Json(side.meta.hard_state->term.value()) : Json(nullptr)},
          {"commit", hard_state ? Json(side.meta.hard_state->commit.value()) : Json(nullptr)},
          {"log_first", side.bounds.first.value()},
          {"log_last", side.bounds.last.value()},
          {"applied_index", side.applied.position.index.value()},
          {"revision", side.applied.revision},
          {"compact_revision", side.applied.compact_revision}};
}

std::string SideText(const Json& side) {
  std::string text = side["side"].get<std::string>() + ":";
  for (const auto& [name, value] : side.items()) {
    if (name == "type" || name == "side") continue;
    text += " " + name + " " +
            (value.is_string() ? EscapeText(value.get<std::string>()) : value.dump());
  }
  return text;
}

// The entries of one log, in order.
class Entries {
 public:
  Entries(store::Engine* engine, Index from) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    options.readahead_size = 2 << 20;
    it_ = store::OpenIterator(engine->db(), engine->raft_log(), options);
    it_->Seek(wal::LogKey(from));
  }
  // Nothing when there is none at `index`.
  std::optional<std::string_view> At(Index index) {
    const auto key = [this] { return it_->key().ToStringView(); };
    while (it_->Valid() && key() < wal::LogKey(index)) it_->Next();
    if (!it_->Valid() || key() != wal::LogKey(index)) return std::nullopt;
    return it_->value().ToStringView();
  }
  Status status() const { return store::FromRocksDb(it_->status(), "reading the log"); }

 private:
  std::unique_ptr<rocksdb::Iterator> it_;
};

std::string EntryText(const Side& side, Index index,
                      const std::optional<std::string_view>& record) {
  if (!record) return "nothing";
  const StatusOr<wal::EntryView> entry = wal::DecodeEntryView(index, *record);
  if (!entry.ok()) return entry.status().message();
  std::string text =
      "term " + std::to_string(entry->term.value()) + " " + std::string(EntryKindName(entry->kind));
  if (entry->kind == EntryKind::kCommand) {
    const StatusOr<Json> command =
        DescribeCommand(entry->payload, {.times = &side.times, .index = index});
    text += ", " + (command.ok() ? CommandText(*command) : command.status().message());
  }
  return text;
}

class Differ {
 public:
  Differ(Side* a, Side* b, uint64_t shown_max, Report* report)
      : a_(*a),
        b_(*b),
        report_(report),
        findings_(shown_max, [report](const Json& record) { ShowFinding(record, report); }) {}

  Status Run(bool only_newest) {
    const bool compares_logs = are_nodes() && !only_newest;
    if (compares_logs) CompareIdentity();
    for (const Side* side : {&a_, &b_}) {
      const Json json = ToJson(*side);
      report_->Print(SideText(json), json);
    }
    if (compares_logs) RAFTKV_RETURN_IF_ERROR(CompareLogs());
    for (const Side* side : {&a_, &b_}) NoteUnapplied(*side);
    RAFTKV_RETURN_IF_ERROR(only_newest ? CompareNewestStates() : CompareStates());
    End();
    return Status::Ok();
  }

 private:
  // Counts the keys of the two newest states.
  struct NewestCounts {
    uint64_t keys = 0;
    uint64_t only_a = 0;
    uint64_t only_b = 0;
    uint64_t changed = 0;

    uint64_t different() const { return only_a + only_b + changed; }
  };

  // A backup has no log, and etcd's has nothing in common with raftkv's.
  bool are_nodes() const { return !a_.input->is_converted() && !b_.input->is_converted(); }

  Status CompareAccounts() {
    if (a_.applied.revision != b_.applied.revision) {
      Note(kState, "leases, users and roles were not compared, because the revisions differ");
      return Status::Ok();
    }
    return CompareLeasesAndAccounts(a_.state_engine(), b_.state_engine(), [this](const auto& what) {
      Problem(kState, {}, what, "leases, users and roles can change without a new revision");
    });
  }

  void CompareIdentity() {
    const store::NodeIdentity& a = a_.log_engine()->identity();
    const store::NodeIdentity& b = b_.log_engine()->identity();
    const bool are_different = AreDifferent(a_.history, a.node, b_.history, b.node);
    const std::string histories = "they hold different histories: A has " +
                                  DescribeHistory(a_.history) + "; B has " +
                                  DescribeHistory(b_.history);
    // The only voter keeps its log when it is recovered, so there the entries decide.
    if (a.cluster == b.cluster && are_different && !FindRecovery(a_.history, b_.history) &&
        !FindRecovery(b_.history, a_.history)) {
      Problem(kIdentity, {}, histories,
              "the cluster id is the same only because the flags were; the two logs have nothing "
              "to do with each other");
    } else if (are_different && a_.history.id != b_.history.id) {
      Note(kIdentity, histories);
    }
    if (a.cluster != b.cluster) {
      Problem(kIdentity, {},
              "they belong to different clusters: A to " + IdText(a.cluster.value()) + ", B to " +
                  IdText(b.cluster.value()),
              "log positions of the two have nothing to do with each other; keys may still be the "
              "same, if one was restored from a backup of the other");
    }
    Note(kIdentity,
         !are_different && a.node == b.node
             ? "one member, at two times: " + EscapeText(a.node_name)
             : "two members: " + EscapeText(a.node_name) + " and " + EscapeText(b.node_name));
  }

  Status CompareLogs() {
    OnlyOneHas(a_, b_);
    OnlyOneHas(b_, a_);
    const Index from = std::max(a_.bounds.first, b_.bounds.first);
    const Index to = std::min(a_.bounds.last, b_.bounds.last);
    if (from > to) {
      Note(kLog, "the logs have no index in common: nothing was compared");
      return Status::Ok();
    }
    Entries of_a(a_.log_engine(), from);
    Entries of_b(b_.log_engine(), from);
    Progress progress("comparing the logs", "entries", to.value() - from.value() + 1);
    for (Index index = from; index <= to; ++index) {
      const auto entry_a = of_a.At(index);
      const auto entry_b = of_b.At(index);
      RAFTKV_RETURN_IF_ERROR(Unreadable(a_, of_a.status()));
      RAFTKV_RETURN_IF_ERROR(Unreadable(b_, of_b.status()));
      progress.Add();
      if (entry_a != entry_b) EntryDiffers(index, entry_a, entry_b);
    }
    findings_.Done(
        kLog, "the logs are the same from index " + Text(from) + " to " +
                  (first_index_ ? Text(*first_index_ - 1) + " and differ at " + Text(*first_index_)
                                : Text(to)));
    return Status::Ok();
  }

  void OnlyOneHas(const Side& one, const Side& other) {
    if (one.bounds.first > one.bounds.last) return;
    if (one.bounds.first < other.bounds.first) {
      Note(kLog, "only " + one.name + " has index " + Text(one.bounds.first) + " to " +
                     Text(std::min(one.bounds.last, other.bounds.first - 1)) +
                     ": they were cut off in " + other.name);
    }
    if (one.bounds.last > other.bounds.last) {
      Note(kLog, "only " + one.name + " has index " +
                     Text(std::max(one.bounds.first, other.bounds.last + 1)) + " to " +
                     Text(one.bounds.last) + ": " + other.name + " has not got that far");
    }
  }

  void EntryDiffers(Index index, const std::optional<std::string_view>& a,
                    const std::optional<std::string_view>& b) {
    if (!first_index_) first_index_ = index;
    const bool in_a = index <= a_.committed();
    const bool in_b = index <= b_.committed();
    Problem(
        kLog, {.index = index},
        "A has " + EntryText(a_, index, a) + "; B has " + EntryText(b_, index, b),
        in_a && in_b ? "both took it for committed: that must never happen. Stop the cluster "
                       "and keep both directories"
        : in_a || in_b
            ? "only " + std::string(in_a ? "A" : "B") +
                  " knows of a commit here; the other's entry was never committed, and Raft "
                  "replaces it"
            : "neither is known to be committed: a leader decides, and Raft replaces the other");
  }

  void NoteUnapplied(const Side& side) {
    if (side.bounds.last <= side.applied.position.index) return;
    unapplied_ += side.bounds.last - side.applied.position.index;
    Note(kState, fmt::format("the state of {} is that of index {}, and its log goes on to {}; "
                             "--newest applies all of it",
                             side.name, Text(side.applied.position.index), Text(side.bounds.last)));
  }

  Status CountNewest(const OnDifference& on_difference) {
    NewestCounts& counts = newest_.emplace(NewestCounts());
    const auto count = [&](const StateDifference& difference) {
      ++(!difference.in_b ? counts.only_a : !difference.in_a ? counts.only_b : counts.changed);
      on_difference(difference);
    };
    RAFTKV_ASSIGN_OR_RETURN(counts.keys,
                            CompareNewest(a_.state_engine(), b_.state_engine(), count));
    return Status::Ok();
  }

  std::string NewestText() const {
    return fmt::format(
        "{} of {} keys differ in the newest states: {} only in A, {} only in B, {} changed",
        newest_->different(), newest_->keys, newest_->only_a, newest_->only_b, newest_->changed);
  }

  Status CompareNewestStates() {
    agreement_ = "their newest states agree; older revisions were not compared";
    RAFTKV_RETURN_IF_ERROR(CountNewest([this](const StateDifference& difference) {
      if (!first_key_) first_key_ = difference.key;
      Problem(kState, {.key = difference.key},
              !difference.in_b   ? "only A has this key"
              : !difference.in_a ? "only B has this key"
                                 : "the key has another value or lease",
              "");
    }));
    RAFTKV_RETURN_IF_ERROR(
        CompareLeasesAndAccounts(a_.state_engine(), b_.state_engine(),
                                 [this](const auto& what) { Problem(kState, {}, what, ""); }));
    findings_.Done(kState, NewestText());
    return Status::Ok();
  }

  Status CompareStates() {
    const int64_t revision = std::min(a_.applied.revision, b_.applied.revision);
    const int64_t floor = std::max(a_.applied.compact_revision, b_.applied.compact_revision);
    if (floor > revision) {
      Note(kState,
           "there is no revision that can be read in both: A has " + Range(a_) + ", B has " +
               Range(b_) +
               "; so the newest states are compared, which also differ if one member merely lags");
      return CompareNewestStates();
    }
    if (revision <= 1) {
      Note(kState, std::string("one of them has no state yet") +
                       (a_.replayed ? "" : " that was flushed (--replay applies the logs first)"));
    }
    for (const Side* side : {&a_, &b_}) {
      if (side->applied.revision > revision) {
        Note(kState, fmt::format("only {} has revision {} to {}", side->name, revision + 1,
                                 side->applied.revision));
      }
    }
    const OnDifference report = [this](const StateDifference& difference) {
      StateDiffers(difference);
    };
    const StatusOr<uint64_t> compared =
        CompareVersions(a_.state_engine(), b_.state_engine(), floor, revision, report);
    RAFTKV_RETURN_IF_ERROR(compared.status());
    const bool same_index = a_.applied.position.index == b_.applied.position.index;
    if (!are_nodes()) {
      RAFTKV_RETURN_IF_ERROR(CompareAccounts());
    } else if (same_index) {
      if (a_.applied.session_limits != b_.applied.session_limits) LimitsDiffer();
      for (const char kind : store::ReplicatedKinds()) {
        // This index follows from the sessions, so it would report their differences a second time.
        if (kind == store::kSessionTimeKind) continue;
        RAFTKV_RETURN_IF_ERROR(
            CompareRecords(a_.state_engine(), b_.state_engine(), kind, report).status());
      }
    } else {
      Note(kState,
           "sessions, leases, users, members and alarms were not compared: A was applied up to "
           "index " +
               Text(a_.applied.position.index) + ", B up to " + Text(b_.applied.position.index));
    }
    std::string looked_at = Text(*compared) + " versions of keys, as read at any revision from " +
                            std::to_string(floor) + " to " + std::to_string(revision);
    if (first_key_) {
      looked_at += "; the first key that differs is \"" + store::Printable(*first_key_) +
                   "\", the first revision " + RevisionText(*first_revision_);
    }
    findings_.Done(kState, looked_at);
    if (a_.applied.revision == b_.applied.revision) return Status::Ok();
    // A member that lags is no problem, but the verdict must not read as if the keys were the same.
    RAFTKV_RETURN_IF_ERROR(CountNewest([](const StateDifference&) {}));
    agreement_ += fmt::format(", which ends at revision {}; {}{}", revision, NewestText(),
                              newest_->different() > 0 ? " (--newest lists them)" : "");
    return Status::Ok();
  }

  static std::string Range(const Side& side) {
    return std::to_string(side.applied.compact_revision) + " to " +
           std::to_string(side.applied.revision);
  }

  void StateDiffers(const StateDifference& difference) {
    Place place = PlaceOfRecord(difference.key);
    if (place.revision) {
      if (!first_key_) first_key_ = place.key;
      if (!first_revision_ || place.revision < first_revision_) first_revision_ = place.revision;
    }
    const std::string what = place.revision ? "version of the key" : "record";
    Problem(kState, std::move(place),
            difference.in_a && difference.in_b
                ? "the " + what + " is not the same in both"
                : "only " + std::string(difference.in_a ? "A" : "B") + " has this " + what,
            are_nodes() ? "the same log makes the same state: if the logs are the same, one of the "
                          "two states is damaged (raftkv-dump verify --deep on each)"
                        : "the two have different histories");
  }

  void LimitsDiffer() {
    const auto text = [](const store::SessionLimits& limits) {
      return Text(limits.sessions_max) + " for " + Text(limits.ttl_ms) + " ms";
    };
    Problem(kState, {.key = store::AppliedKey()},
            "the session limits are not the same in both: A remembers at most " +
                text(a_.applied.session_limits) + ", B " + text(b_.applied.session_limits),
            "the same log makes the same limits: one of the two is not what its log made");
  }

  std::string VerdictText() const {
    if (findings_.problems() > 0) return Text(findings_.problems()) + " difference(s)";
    if (report_->problems() > 0)
      return agreement_ + ", but not all was readable; see the problems above";
    if (unapplied_ == 0) return agreement_;
    return agreement_ + "; the states lack " + Text(unapplied_) + " entries of the logs";
  }

  void End() {
    Json json{{"type", "end"}, {"differences", findings_.problems()}};
    if (first_index_) json["first_index"] = first_index_->value();
    if (first_key_) json["first_key"] = ToBase64(*first_key_);
    if (first_revision_) json["first_revision"] = RevisionText(*first_revision_);
    json["unapplied_entries"] = unapplied_;
    if (newest_) {
      json["newest"] = {{"keys", newest_->keys},
                        {"only_a", newest_->only_a},
                        {"only_b", newest_->only_b},
                        {"changed", newest_->changed}};
    }
    report_->Print(VerdictText(), json);
  }

  void Problem(const std::string& check, Place place, std::string what, std::string means) {
    findings_.Problem({check, std::move(place), std::move(what), std::move(means), {}});
  }
  void Note(const std::string& check, std::string what) {
    findings_.Note(check, {}, std::move(what));
  }

  const Side& a_;
  const Side& b_;
  Report* const report_;
  Findings findings_;
  std::string agreement_ = "they agree on all that both have";  // the verdict without problems
  std::optional<NewestCounts> newest_;
  uint64_t unapplied_ = 0;
  std::optional<Index> first_index_;
  std::optional<std::string> first_key_;
  std::optional<store::Revision> first_revision_;
};

class DiffCommand : public Command {
 public:
  explicit DiffCommand(CLI::App* parent)
      : Command(parent, {.name = "diff",
                         .description =
                             "Compare two data directories, backups or etcd files. Exits with 1 if "
                             "they differ, and with 0 if they agree on everything that both have. "
                             "If they have no revision in common, their newest states are compared",
                         .example = "raftkv-dump diff data/n1 data/n2"}) {
    AddInput(&input_a_, "a");
    AddInput(&input_b_, "b");
    AddSalvage();
    ConvertIn(&scratch_parent_);
    app()
        ->add_option("--limit", shown_max_,
                     "Show this many differences of the log and of the state (0: all)")
        ->capture_default_str();
    app()->add_flag(
        "--replay", replay_,
        "First replay each log on a temporary copy, as far as both sides know it to be committed, "
        "so that writes that were not flushed before a crash are compared too");
    app()->add_flag("--newest", only_newest_,
                    "Compare only the newest keys, values, leases, users and roles, whatever the "
                    "revisions are. Applies each whole log first");
    app()->add_option("--scratch-dir", scratch_parent_,
                      "Directory for the temporary copies (default: $TMPDIR or /tmp)");
  }

 private:
  Status Prepare() override {
    replay_ = replay_ || only_newest_;
    if (!replay_) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(scratch_a_, ScratchDirectory::Make(scratch_parent_));
    RAFTKV_ASSIGN_OR_RETURN(scratch_b_, ScratchDirectory::Make(scratch_parent_));
    return Status::Ok();
  }

  Status Run(Report* report) override {
    Side a{.name = "A", .path = input_a_.given(), .input = &input_a_};
    Side b{.name = "B", .path = input_b_.given(), .input = &input_b_};
    for (Side* side : {&a, &b}) RAFTKV_RETURN_IF_ERROR(Unreadable(*side, Load(side)));
    if (replay_) {
      const bool are_nodes = !input_a_.is_converted() && !input_b_.is_converted();
      const Index through = only_newest_ ? std::max(a.bounds.last, b.bounds.last)
                            : are_nodes  ? std::min(a.committed(), b.committed())
                                         : std::max(a.committed(), b.committed());
      RAFTKV_RETURN_IF_ERROR(Unreadable(a, Replay(&a, *scratch_a_, through)));
      RAFTKV_RETURN_IF_ERROR(Unreadable(b, Replay(&b, *scratch_b_, through)));
    }
    RAFTKV_RETURN_IF_ERROR(Differ(&a, &b, shown_max_, report).Run(only_newest_));
    for (const Side* side : {&a, &b}) RAFTKV_RETURN_IF_ERROR(side->directory->CheckNotRunning());
    return Status::Ok();
  }

  Input input_a_;
  Input input_b_;
  bool replay_ = false;
  bool only_newest_ = false;
  std::string scratch_parent_;
  uint64_t shown_max_ = 20;
  std::unique_ptr<ScratchDirectory> scratch_a_;
  std::unique_ptr<ScratchDirectory> scratch_b_;
};

}  // namespace

std::unique_ptr<Command> MakeDiffCommand(CLI::App* app) {
  return std::make_unique<DiffCommand>(app);
}

}  // namespace raftkv::tools::dump
