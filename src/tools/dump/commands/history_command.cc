// raftkv-dump history: every version of one key, and the log entries that made them.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include <rocksdb/iterator.h>

#include "common/crc32c.h"
#include "common/formats/base64.h"
#include "common/formats/moment.h"
#include "store/engine/iterator.h"
#include "store/records/command.h"
#include "store/records/mvcc.h"
#include "tools/ctl/printer.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/commands/key_changes.h"
#include "tools/dump/describe.h"
#include "tools/dump/facts.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/rebuild/rebuild_flags.h"
#include "tools/dump/verify/findings.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

// An entry that may have changed the key.
struct Candidate {
  Index index;
  Term term;
  std::string op;
  uint64_t request_id = 0;
  uint64_t time_ms = 0;
  store::SessionRef session;
  std::vector<KeyEffect> effects;
  bool repeated = false;                // a retry: an earlier entry has its session and sequence
  std::optional<store::Revision> made;  // the version that it made
};

struct Version {
  bool tombstone = false;
  int64_t create_revision = 0;
  int64_t version = 0;
  uint64_t value_bytes = 0;
  uint32_t value_crc = 0;
  int64_t lease = 0;    // of a tombstone: the one whose end deleted the key
  std::string value;    // with --values or --decode
  int64_t time_ms = 0;  // when it was made; 0: not known
  const Candidate* by = nullptr;
  bool certain = false;  // by replay, not by what the entry says alone
};

using Versions = std::map<store::Revision, Version>;

class HistoryCommand : public DirectoryCommand {
 public:
  explicit HistoryCommand(CLI::App* app)
      : DirectoryCommand(app, {.name = "history",
                               .description = "Show every stored version of a key, oldest first, "
                                              "with the log entries that wrote them",
                               .example = "raftkv-dump history data/n1 config/limits"}) {
    this->app()->add_option("key", key_, "The key")->required();
    AddHexInput("The key is hexadecimal");
    this->app()->add_flag("--values", values_, "Show the values too");
    AddDecode()->excludes("--values");
    flags_.AddTo(this->app(), /*to_is_required=*/false);
    AddSalvage();
    ConvertIn(&flags_.scratch_parent());
  }

 private:
  Status PrepareOptions() override;
  Status RunOn(const NodeDirectory& directory, Report* report) override;

  Status ReadLog(const NodeDirectory& directory, Report* report);
  Status ReadVersions(store::Engine* engine, Report* report);
  Status Replay(const NodeDirectory& directory);
  Status ReadTimes(const NodeDirectory& directory, Report* report);
  void MatchTheOlder();
  void FindEndedLeases();
  void ReportLog(Report* report) const;
  void ReportVersion(store::Revision revision, const Version& version, Report* report) const;
  void ReportIdle(const Candidate& candidate, Report* report) const;
  std::string ByText(const Version& version) const;

  std::string key_;
  bool values_ = false;
  RebuildFlags flags_;

  LogBounds bounds_;
  std::vector<Candidate> candidates_;  // in order of the log
  Versions versions_;
  std::set<int64_t> leases_;    // that the key has or had
  store::AppliedRecord state_;  // what versions_ are of
  LogPosition replayed_from_;   // entries after it were replayed
  int64_t replayed_from_revision_ = 1;
  bool replayed_ = false;
};

Status HistoryCommand::PrepareOptions() {
  RAFTKV_RETURN_IF_ERROR(ApplyHexInput(&key_));
  RAFTKV_RETURN_IF_ERROR(flags_.Prepare());
  AimBackupAt(flags_.BackupTarget());
  return Status::Ok();
}

Status HistoryCommand::RunOn(const NodeDirectory& directory, Report* report) {
  RAFTKV_RETURN_IF_ERROR(flags_.FindTarget(directory, report));
  RAFTKV_RETURN_IF_ERROR(ReadVersions(directory.engine(), report));
  RAFTKV_RETURN_IF_ERROR(ReadLog(directory, report));
  if (const Status status = Replay(directory); status.code() == Code::kCorruption) {
    report->Problem("what the log adds to the stored state can't be had: " + status.message());
  } else if (status.code() == Code::kOutOfRange && flags_.IsTargetIn(state_)) {
    state_.revision = static_cast<int64_t>(flags_.options().target.value);
  } else if (!status.ok()) {
    return status;
  }
  MatchTheOlder();
  FindEndedLeases();
  if (!flags_.options().target.IsNewest()) {
    // The stored state may be newer than the target.
    versions_.erase(versions_.lower_bound({state_.revision + 1, 0}), versions_.end());
  }
  // Damage that was reported already is the likely reason, and the versions are worth showing.
  if (const Status status = ReadTimes(directory, report); !status.ok() && report->problems() == 0) {
    if (status.code() != Code::kCorruption) return status;
    report->Problem("the times of the versions can't be read: " + status.message());
  }
  ReportLog(report);
  auto idle = candidates_.begin();
  const auto report_idle_before = [&](Index index) {
    for (; idle != candidates_.end() && idle->index <= index; ++idle) {
      if (!idle->made && replayed_ && idle->index > replayed_from_.index) ReportIdle(*idle, report);
    }
  };
  for (const auto& [revision, version] : versions_) {
    if (version.by != nullptr) report_idle_before(version.by->index);
    ReportVersion(revision, version, report);
  }
  report_idle_before(flags_.options().target.IsNewest() ? bounds_.last : state_.position.index);
  report->Print(
      std::to_string(versions_.size()) + " versions",
      Json{{"type", "end"}, {"versions", versions_.size()}, {"problems", report->problems()}});
  return Status::Ok();
}

// Fills candidates_.
Status HistoryCommand::ReadLog(const NodeDirectory& directory, Report* report) {
  const LogMeta meta = ReadLogMeta(directory.engine());
  RAFTKV_ASSIGN_OR_RETURN(bounds_, ReadLogBounds(directory.engine(), meta));
  if (bounds_.first > bounds_.last) return Status::Ok();
  std::set<std::pair<std::string, uint64_t>> seen;
  const TimeOfDay times(directory.engine());
  return ForEachRecord(
      directory.engine(), bounds_.first, bounds_.last, [&](const LogRecord& record) {
        if (!record.missing_to.none()) {
          report->Problem("log entries " + std::to_string(record.index.value()) + " to " +
                          std::to_string(record.missing_to.value()) + " are missing");
          return;
        }
        if (!record.entry.ok()) {
          report->Problem(record.entry.status().message());
          return;
        }
        const wal::EntryView& entry = *record.entry;
        if (entry.kind != EntryKind::kCommand) return;
        const StatusOr<store::Command> command = store::DecodeCommand(entry.payload);
        if (!command.ok()) return;
        std::vector<KeyEffect> effects = EffectsOn(*command, key_, leases_);
        if (effects.empty()) return;
        for (const KeyEffect& effect : effects) {
          if (effect.lease != 0) leases_.insert(effect.lease);
        }
        Candidate candidate{.index = record.index,
                            .term = entry.term,
                            .op = std::string(store::CommandTypeName(command->type)),
                            .request_id = command->request_id,
                            .time_ms = times.OfEntry(record.index, command->time_ms),
                            .session = command->session,
                            .effects = std::move(effects)};
        if (command->session.present()) {
          candidate.repeated =
              !seen.emplace(command->session.client, command->session.sequence).second;
        }
        candidates_.push_back(std::move(candidate));
      });
}

// Adds to versions_ what `engine` holds, and takes its applied record for what they are of. Damage
// is passed over without a `report`: of a copy of what was read before.
Status HistoryCommand::ReadVersions(store::Engine* engine, Report* report) {
  StatusOr<store::AppliedRecord> applied = ReadApplied(engine);
  if (applied.ok()) {
    state_ = *applied;
  } else if (applied.status().code() != Code::kNotFound && report != nullptr) {
    report->Problem(applied.status().message());
  }
  const auto add = [this](const KeyState& found) {
    const store::DataRecord& record = found.record;
    Version& version = versions_[found.mod];
    version.tombstone = record.tombstone;
    version.create_revision = record.create_revision;
    version.version = record.version;
    version.lease = record.lease;
    if (record.lease != 0) leases_.insert(record.lease);
    version.value_bytes = record.value.size();
    version.value_crc = Crc32c(record.value);
    if (values_ || decoder() != nullptr) version.value = record.value;
    return true;
  };
  const DataRange range{store::DataPrefix(key_), store::DataPrefix(key_ + '\0'), "the versions"};
  return ForEachVersion(engine, range, add, [report](const Status& damage) {
    if (report != nullptr) report->Problem(damage.message());
  });
}

// Applies the log to the stored state, or from the start where that is in the log, and sees which
// entry makes which version.
Status HistoryCommand::Replay(const NodeDirectory& directory) {
  std::map<Index, Candidate*> by_index;
  for (Candidate& candidate : candidates_) by_index.emplace(candidate.index, &candidate);
  const std::string prefix = store::DataPrefix(key_);
  std::map<Index, store::Revision> newest;  // the key's newest version after each entry
  RebuildOptions& options = flags_.options();
  options.prefer_empty = true;
  options.alone = [&](const Entry& entry) { return by_index.contains(entry.index); };
  Status read = Status::Ok();
  options.applied = [&](const Entry& entry, store::Engine* engine) {
    const auto it = store::OpenIterator(engine->db(), engine->kv().get());
    it->Seek(prefix);
    if (read.ok()) read = store::FromRocksDb(it->status(), "reading the key's versions");
    if (!it->Valid() || !it->key().starts_with(prefix)) return;
    newest[entry.index] = store::DataKeyRevision({it->key().data(), it->key().size()});
  };
  RAFTKV_ASSIGN_OR_RETURN(const auto state,
                          RebuiltState::Make(directory, flags_.scratch(), options));
  RAFTKV_RETURN_IF_ERROR(read);
  replayed_ = true;
  replayed_from_ = state->base_position();
  replayed_from_revision_ = state->base_revision();
  std::set<store::Revision> made;
  for (const auto& [index, version] : newest) {
    // The first entry after which a version is there has made it, as every entry that may change the
    // key is among them.
    if (version.main <= replayed_from_revision_) continue;
    if (made.insert(version).second) by_index.at(index)->made = version;
  }
  RAFTKV_RETURN_IF_ERROR(ReadVersions(state->engine(), nullptr));
  for (const auto& [index, candidate] : by_index) {
    if (!candidate->made) continue;
    const auto version = versions_.find(*candidate->made);
    if (version == versions_.end()) continue;
    version->second.by = candidate;
    version->second.certain = true;
  }
  return Status::Ok();
}

Status HistoryCommand::ReadTimes(const NodeDirectory& directory, Report* report) {
  if (versions_.empty()) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const auto timeline, flags_.OpenTimeline(directory, report));
  for (auto& [revision, version] : versions_) {
    RAFTKV_ASSIGN_OR_RETURN(version.time_ms, timeline->TimeOf(revision.main));
  }
  return Status::Ok();
}

// Versions that were applied before what was replayed: the entry is the last one that could have
// made it, from the newest version backwards.
void HistoryCommand::MatchTheOlder() {
  auto candidate = candidates_.rbegin();
  while (candidate != candidates_.rend() && replayed_ && candidate->index > replayed_from_.index) {
    ++candidate;
  }
  for (auto it = versions_.rbegin(); it != versions_.rend(); ++it) {
    Version& version = it->second;
    if (version.by != nullptr || (replayed_ && it->first.main > replayed_from_revision_)) continue;
    const auto fits = [&version](const KeyEffect& effect) {
      return effect.tombstone == version.tombstone &&
             (effect.tombstone || effect.keeps_value ||
              (effect.value_bytes == version.value_bytes && effect.value_crc == version.value_crc));
    };
    const auto found = std::find_if(candidate, candidates_.rend(), [&](const Candidate& c) {
      return !c.repeated && std::any_of(c.effects.begin(), c.effects.end(), fits);
    });
    if (found == candidates_.rend()) continue;
    version.by = &*found;
    found->made = it->first;
    candidate = std::next(found);
  }
}

// An expiry may end several leases that the key had at some time: it had that of the version before.
void HistoryCommand::FindEndedLeases() {
  const Version* before = nullptr;
  for (auto& [revision, version] : versions_) {
    if (version.tombstone && version.by != nullptr) {
      for (const KeyEffect& effect : version.by->effects) {
        if (!effect.tombstone || effect.lease == 0) continue;
        if (before == nullptr || before->lease == effect.lease) version.lease = effect.lease;
      }
    }
    before = &version;
  }
}

void HistoryCommand::ReportLog(Report* report) const {
  std::string text = "key " + QuoteText(key_);
  if (input().is_converted()) {
    text += ", state at";  // it has no log
  } else {
    text += bounds_.first > bounds_.last
                ? ", log empty"
                : ", log " + Text(bounds_.first) + " to " + Text(bounds_.last);
    if (bounds_.first > Index(1))
      text += " (cut: entries before " + Text(bounds_.first) + " are gone)";
    text += ", state at index " + Text(state_.position.index);
  }
  text += " revision " + std::to_string(state_.revision);
  if (state_.compact_revision > 0) {
    text += ", compacted at revision " + std::to_string(state_.compact_revision) +
            " (older versions may be gone, and can't be read by clients)";
  }
  report->Print(text, Json{{"type", "history"},
                           {"key", ToBase64(key_)},
                           {"log_first", bounds_.first.value()},
                           {"log_last", bounds_.last.value()},
                           {"index", state_.position.index.value()},
                           {"revision", state_.revision},
                           {"compact_revision", state_.compact_revision},
                           {"replayed_from",
                            replayed_ ? Json(replayed_from_.index.value()) : Json(nullptr)}});
}

std::string CandidateText(const Candidate& by) {
  std::string text = "index " + std::to_string(by.index.value()) + " term " +
                     std::to_string(by.term.value()) + ", " + by.op + ", request " +
                     IdText(by.request_id);
  if (by.session.present()) {
    text += ", session " + EscapeText(by.session.client) + " sequence " +
            std::to_string(by.session.sequence);
  }
  if (by.time_ms != 0) text += ", " + TimeText(by.time_ms);
  return text;
}

Json CandidateJson(const Candidate& by) {
  Json json{{"index", by.index.value()},
            {"term", by.term.value()},
            {"op", by.op},
            {"request_id", IdText(by.request_id)},
            {"time_ms", by.time_ms}};
  if (by.session.present()) {
    json["session"] = EscapeText(by.session.client);
    json["sequence"] = by.session.sequence;
  }
  return json;
}

std::string HistoryCommand::ByText(const Version& version) const {
  if (version.by != nullptr) {
    return (version.certain ? "by " : "probably by ") + CandidateText(*version.by);
  }
  if (input().is_converted()) return "";
  if (bounds_.first > Index(1)) return "its entry was cut off the log";
  return "no entry of the log says so (it came with a snapshot or a restore)";
}

void HistoryCommand::ReportVersion(store::Revision revision, const Version& version,
                                   Report* report) const {
  const bool decodes = decoder() != nullptr && !version.tombstone;
  const Version* before = nullptr;
  if (const auto it = versions_.find(revision); it != versions_.begin()) {
    const Version& last = std::prev(it)->second;
    // A compaction may have removed the versions between.
    if (!last.tombstone && last.create_revision == version.create_revision &&
        last.version + 1 == version.version) {
      before = &last;
    }
  }
  report->Record(
      [&] {
        std::string text = "revision " + RevisionText(revision);
        if (version.tombstone) {
          text += "  deleted";
          if (version.lease != 0) text += " with lease " + ctl::LeaseIdText(version.lease);
        } else {
          text += "  create " + std::to_string(version.create_revision) + " version " +
                  std::to_string(version.version) + "  put " + std::to_string(version.value_bytes) +
                  " bytes";
          if (version.lease != 0) text += " lease " + ctl::LeaseIdText(version.lease);
          if (values_) text += " " + QuoteText(version.value);
        }
        if (version.time_ms != 0) text += "  at " + FormatMoment(version.time_ms);
        text += "  " + ByText(version);
        if (!decodes) return text;
        return text + IndentedBelow(before
                                        ? decoder()->Compare(before->value, version.value).Text()
                                        : decoder()->Decode(version.value, revision.main).Text());
      },
      [&] {
        Json json{{"type", "version"},
                  {"revision", revision.main},
                  {"sub", revision.sub},
                  {"deleted", version.tombstone}};
        if (version.lease != 0) json["lease"] = version.lease;
        if (!version.tombstone) {
          json["create_revision"] = version.create_revision;
          json["version"] = version.version;
          json["value_bytes"] = version.value_bytes;
          if (values_) json["value"] = ToBase64(version.value);
        }
        if (decodes) json["decoded"] = decoder()->Decode(version.value, revision.main).Json();
        if (decodes && before) {
          json["differences"] = decoder()->Compare(before->value, version.value).Json();
        }
        if (version.time_ms != 0) json["time_ms"] = version.time_ms;
        json["by"] = version.by != nullptr ? CandidateJson(*version.by) : Json(nullptr);
        if (version.by != nullptr) json["certain"] = version.certain;
        return json;
      });
}

void HistoryCommand::ReportIdle(const Candidate& candidate, Report* report) const {
  const char* const why =
      candidate.repeated ? "a retry, not applied again" : "changed nothing of the key";
  Json json = CandidateJson(candidate);
  json["type"] = "entry";
  json["effect"] = why;
  report->Print("  (" + CandidateText(candidate) + ": " + why + ")", json);
}

}  // namespace

std::unique_ptr<Command> MakeHistoryCommand(CLI::App* app) {
  return std::make_unique<HistoryCommand>(app);
}

}  // namespace raftkv::tools::dump
