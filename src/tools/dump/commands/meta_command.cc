#include "store/records/mvcc.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/describe.h"
#include "tools/dump/facts.h"
#include "tools/dump/read/history_reader.h"
#include "tools/dump/read/log_reader.h"
#include "tools/support/text.h"
#include "wal/keys.h"
#include "wal/log_store.h"

namespace raftkv::tools::dump {
namespace {

// Directories of version 0.4.0 and older have no such record.
StatusOr<raft::Lineage> ReadStoredLineage(store::Engine* engine) {
  std::string record;
  const rocksdb::Status status =
      engine->db()->Get({}, engine->raft_meta(), wal::kLineageKey, &record);
  if (status.IsNotFound()) return raft::Lineage();
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(status, "reading its record"));
  return wal::DecodeLineageRecord(record);
}

Json LineageJson(const StatusOr<raft::Lineage>& lineage) {
  if (!lineage.ok()) return nullptr;
  Json json = Json::array();
  for (const raft::Lineage::Period& period : lineage->periods()) {
    json.push_back({{"term", period.term.value()},
                    {"first_index", period.first.value()},
                    {"id", period.id == 0 ? Json(nullptr) : Json(IdText(period.id))}});
  }
  return json;
}

Json FamiliesJson(store::Engine* engine) {
  Json json = Json::array();
  // The applied state's family has the name of the snapshot it came from, where it came from one.
  const store::FamilyHandle kv = engine->kv();
  const std::pair<std::string, rocksdb::ColumnFamilyHandle*> families[] = {
      {"raft_meta", engine->raft_meta()},
      {"raft_log", engine->raft_log()},
      {kv->GetName(), kv.get()}};
  for (const auto& [name, handle] : families) {
    json.push_back(
        {{"name", name},
         {"sst_bytes", engine->IntProperty(handle, "rocksdb.total-sst-files-size")},
         {"memtable_bytes", engine->IntProperty(handle, "rocksdb.cur-size-all-mem-tables")},
         {"blob_bytes", engine->IntProperty(handle, "rocksdb.total-blob-file-size")}});
  }
  return json;
}

Json ToJson(const NodeDirectory& directory, const NodeFacts& meta,
            const StatusOr<raft::Lineage>& lineage) {
  Json log = LogJson(meta);
  log["before_first"] =
      meta.log.before_first.ok() ? PositionJson(*meta.log.before_first) : Json(nullptr);
  Json json{{"type", "meta"}, {"path", directory.path()}};
  json.update(IdentityJson(directory, meta));
  json.update(Json{{"membership", meta.log.membership.ok() ? MembershipJson(*meta.log.membership)
                                                           : Json(nullptr)},
                   {"log", std::move(log)},
                   {"lineage", LineageJson(lineage)},
                   {"applied", AppliedJson(meta.applied, TimeOfDay(directory.engine()))},
                   {"configuration", meta.cluster.ok() && meta.cluster->configuration
                                         ? MembershipJson(*meta.cluster->configuration)
                                         : Json(nullptr)},
                   {"authentication", AuthJson(meta.auth)},
                   {"alarms", AlarmsJson(meta.cluster)},
                   {"column_families", FamiliesJson(directory.engine())},
                   {"wal", directory.live() ? Json(nullptr) : WalJson(directory.scan())}});
  return json;
}

// One line a field; one line an element for lists of objects.
std::string MetaText(const Json& json) {
  std::string out;
  const auto line = [&](const std::string& name, const std::string& value) {
    AppendLine(name, value, &out);
  };
  for (const auto& [name, value] : json.items()) {
    if (name == "type") continue;
    if (name == "column_families") {
      for (Json family : value) {
        const std::string label = "family " + family["name"].get<std::string>();
        family.erase("name");
        line(label, Words(family));
      }
    } else if (name == "lineage" && !value.empty()) {
      for (const Json& period : value) line(name, Words(period));
    } else if (name == "history") {
      line(name, HistoryText(value));
    } else if (name == "wal" && !value.is_null()) {
      line("wal tail", value["tail"].get<std::string>() +
                           (value.contains("torn") ? ": " + Words(value["torn"]) : ""));
      for (const Json& file : value["files"]) line("wal file", Words(file));
    } else {
      line(name, Words(value));
    }
  }
  return out;
}

void ReportUnlessOk(const Status& status, const std::string& what, Report* report) {
  if (!status.ok()) report->Problem(what + ": " + status.message());
}

// What a node checks before it serves, beyond what LogStore::Recover does.
void CheckTogether(const NodeFacts& meta, Report* report) {
  if (meta.log.hard_state.ok() && meta.log.hard_state->commit > meta.bounds.last) {
    report->Problem("committed up to " + Text(meta.log.hard_state->commit) +
                    ", but the log ends at " + Text(meta.bounds.last));
  }
  if (!meta.applied.ok()) {
    // Before the first flush there is no record, and that is fine.
    if (meta.applied.status().code() != Code::kNotFound) {
      report->Problem("the applied record: " + meta.applied.status().message());
    }
    return;
  }
  if (meta.applied->position.index > meta.bounds.last) {
    report->Problem("applied up to " + Text(meta.applied->position.index) +
                    ", but the log ends at " + Text(meta.bounds.last));
  }
}

// The term of the applied entry must be the one the log has there.
Status CheckAppliedTerm(store::Engine* engine, const NodeFacts& meta, Report* report) {
  if (!meta.applied.ok()) return Status::Ok();
  const LogPosition applied = meta.applied->position;
  if (applied.index < meta.bounds.first || applied.index > meta.bounds.last) return Status::Ok();
  return ForEachRecord(engine, applied.index, applied.index, [&](const LogRecord& record) {
    if (record.entry.ok() && record.entry->term != applied.term) {
      report->Problem("entry " + std::to_string(applied.index.value()) + " was applied with term " +
                      std::to_string(applied.term.value()) + ", but has term " +
                      std::to_string(record.entry->term.value()) + " in the log");
    }
  });
}

class MetaCommand : public DirectoryCommand {
 public:
  explicit MetaCommand(CLI::App* app)
      : DirectoryCommand(
            app,
            {.name = "meta",
             .description = "Show which member a directory belongs to, where its log and its "
                            "applied state end, and whether a node would start on it",
             .example = "raftkv-dump meta data/n1",
             .shape = Shape::kDocument},
            Live::kAllowed, Needs::kNode) {
    AddReplay();
    this->app()->add_flag("--quick", quick_, "Don't read the whole log to verify it");
  }

 private:
  Status RunOn(const NodeDirectory& directory, Report* report) override;

  bool quick_ = false;
};

Status MetaCommand::RunOn(const NodeDirectory& directory, Report* report) {
  store::Engine* const engine = directory.engine();
  RAFTKV_ASSIGN_OR_RETURN(const NodeFacts meta, ReadNodeFacts(directory, StateOf(directory)));
  const StatusOr<raft::Lineage> lineage = ReadStoredLineage(engine);
  const Json json = ToJson(directory, meta, lineage);
  report->Print(MetaText(json), json);

  ReportUnlessOk(meta.log.hard_state.status(), "the hard state", report);
  ReportUnlessOk(meta.log.membership.status(), "the membership", report);
  ReportUnlessOk(meta.log.before_first.status(), "the record of where the log starts", report);
  ReportUnlessOk(meta.cluster.status(), "the applied configuration and alarms", report);
  ReportUnlessOk(meta.auth.status(), "the users and roles", report);
  ReportUnlessOk(meta.history.status(), "the history", report);
  ReportUnlessOk(lineage.status(), "the lineage", report);
  CheckTogether(meta, report);
  RAFTKV_RETURN_IF_ERROR(CheckAppliedTerm(engine, meta, report));
  if (!quick_) {
    const StatusOr<wal::RecoveredLog> recovered = wal::LogStore(engine).Recover();
    ReportUnlessOk(recovered.status(), "a node would not start on this log", report);
  }
  return Status::Ok();
}

}  // namespace

std::unique_ptr<Command> MakeMetaCommand(CLI::App* app) {
  return std::make_unique<MetaCommand>(app);
}

}  // namespace raftkv::tools::dump
