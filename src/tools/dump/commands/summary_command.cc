// raftkv-dump summary: one screen of what matters.
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/metadata.h>

#include "datadir/start_record.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/describe.h"
#include "tools/dump/facts.h"
#include "tools/dump/read/configurations.h"
#include "tools/dump/read/history_reader.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/start_outlook.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/rebuild/restart_state.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

Json FamilyJson(store::Engine* engine, rocksdb::ColumnFamilyHandle* handle) {
  rocksdb::ColumnFamilyMetaData data;
  engine->db()->GetColumnFamilyMetaData(handle, &data);
  Json levels = Json::array();
  for (const rocksdb::LevelMetaData& level : data.levels) {
    if (level.files.empty()) continue;
    levels.push_back(
        {{"level", level.level}, {"files", level.files.size()}, {"bytes", level.size}});
  }
  return {{"name", data.name},
          {"bytes", data.size},
          {"files", data.file_count},
          {"blob_bytes", data.blob_file_size},
          {"blob_files", data.blob_file_count},
          // In memory here, because a start replays it from the WAL.
          {"wal_bytes", engine->IntProperty(handle, "rocksdb.cur-size-all-mem-tables")},
          {"levels", levels}};
}

// The newest configuration, and where it comes from.
Json NewestConfiguration(const std::vector<Configuration>& configurations) {
  if (configurations.empty()) return nullptr;
  const Configuration& newest = configurations.back();
  Json json{{"place", newest.in_log ? "log" : "log_start"},
            {"index", newest.position.index.value()},
            {"term", newest.position.term.value()}};
  json.update(MembershipJson(newest.membership));
  return json;
}

std::string BlobFilesText(const Json& sizes) {
  if (sizes["blob_files"] == 0) return "";
  return "; " + HumanBytes(sizes["blob_bytes"].get<uint64_t>()) + " of large values in " +
         sizes["blob_files"].dump() + " blob files";
}

std::string FamilyText(const Json& family) {
  std::string text =
      HumanBytes(family["bytes"].get<uint64_t>()) + " in " + family["files"].dump() + " tables";
  for (const Json& level : family["levels"]) {
    text += ", L" + level["level"].dump() + " " + HumanBytes(level["bytes"].get<uint64_t>());
  }
  return text + BlobFilesText(family);
}

std::string StartText(const Json& start) {
  if (start.is_null()) return "not looked into";
  if (!start["would_start"].get<bool>()) return "no: " + start["why"].get<std::string>();
  const auto entries = start["entries_to_replay"].get<uint64_t>();
  std::string text = "yes, with nothing to replay";
  if (entries > 0) {
    text = "yes, after applying " + std::to_string(entries) + " entries from the log, " +
           start["replay_from"].dump() + " to " + start["replay_to"].dump();
  }
  if (const Json& known = start["hard_state_from_fence"]; !known.is_null()) {
    text += "; in term " + known["term"].dump() + ", as the fence says: the database forgot that";
  }
  if (const Json& lost = start["lost_acknowledged"]; !lost.is_null()) {
    text += ", but can't be elected: " + lost.get<std::string>() +
            ". Until it has fetched what is missing from the other members it votes for no node "
            "that lacks it";
  }
  return text;
}

std::string WalText(const Json& wal) {
  if (wal.is_null()) return "in use by the running node";
  uint64_t bytes = 0;
  uint64_t records = 0;
  for (const Json& file : wal["files"]) {
    bytes += file["bytes"].get<uint64_t>();
    records += file["records"].get<uint64_t>();
  }
  std::string text = std::to_string(wal["files"].size()) + " files, " + HumanBytes(bytes) + ", " +
                     std::to_string(records) + " records";
  if (wal.contains("torn")) {
    text += "; a crash cut off a write in " + wal["torn"]["file"].get<std::string>() +
            " at offset " + wal["torn"]["offset"].dump() + " (" + wal["torn"]["bytes"].dump() +
            " bytes, dropped by a start)";
  }
  return text;
}

void AppendState(const Json& json, std::string* out) {
  const auto line = [&](const std::string& label, const std::string& words) {
    AppendLine(label, words, out);
  };
  const Json& applied = json["applied"];
  line("revision",
       applied["revision"].dump() + ", compacted to " + applied["compact_revision"].dump());
  line("live keys", json["live_keys"].is_null() ? "not counted" : json["live_keys"].dump());
  line("sessions", applied["sessions"].dump() + " of at most " + applied["sessions_max"].dump() +
                       ", each for " + applied["session_ttl_ms"].dump() + " ms");
  line("leases",
       applied["leases"].dump() + " of " + applied["leases_granted"].dump() + " ever granted");
  const Json& auth = json["authentication"];
  line("authentication", auth.is_null() ? "unknown"
                                        : std::string(auth["enabled"].get<bool>() ? "on" : "off") +
                                              ", " + auth["users"].dump() + " users, " +
                                              auth["roles"].dump() + " roles");
}

// Leaves out what describes the scratch directory rather than the input.
void PrintConverted(const Input& input, const Json& whole, Report* report) {
  Json json{{"type", "summary"}, {"path", input.given()}, {"source", input.source()}};
  for (const char* field : {"applied", "live_keys", "authentication"}) json[field] = whole[field];
  for (const char* field : {"index", "term"}) json["applied"].erase(field);
  std::string text;
  AppendLine("source", input.SourceText(), &text);
  // A file is read by restoring it, so its history is the parent of the scratch directory's.
  if (const Json::json_pointer id("/history/ancestors/0/id");
      whole.contains(id) && whole[id].is_string()) {
    json["history"]["id"] = whole[id];
    AppendLine("history", whole[id].get<std::string>(), &text);
  }
  if (input.source().contains("members")) {
    json["membership"] = whole["membership"];
    AppendLine("membership", ConfigText(json["membership"]), &text);
  }
  AppendState(json, &text);
  report->Print(text, json);
}

std::string SummaryText(const Json& json) {
  std::string out;
  const auto line = [&](const std::string& label, const std::string& words) {
    AppendLine(label, words, &out);
  };
  AppendRestart(json["restart"], &out);
  line("node", EscapeText(json["node_name"].get<std::string>()) + ", id " +
                   json["node_id"].get<std::string>() + ", cluster " +
                   json["cluster_id"].get<std::string>() + ", format " +
                   json["format_version"].dump());
  line("history", HistoryText(json["history"]));
  line("hard state", Words(json["hard_state"]));
  const Json& members = json["membership"];
  line("membership", members.is_null()
                         ? "unknown"
                         : ConfigText(members) + " (of index " + members["index"].dump() + ")");
  const Json& log = json["log"];
  line("log", log["first"].is_null() ? "empty"
                                     : log["first"].dump() + " to " + log["last"].dump() +
                                           ", last term " + Words(log["last_term"]));
  line("committed", "at least to " + Words(log["commit_floor"]));
  const Json& applied = json["applied"];
  line("applied", applied.is_null() ? "nothing was flushed"
                                    : "index " + applied["index"].dump() + " term " +
                                          applied["term"].dump() + ", durable; last written " +
                                          TimeText(applied["time_ms"].get<uint64_t>()));
  if (!applied.is_null()) AppendState(json, &out);
  line("alarms", Words(json["alarms"]));
  for (const Json& family : json["column_families"]) {
    line("family " + family["name"].get<std::string>(), FamilyText(family));
  }
  line("WAL", WalText(json["wal"]));
  line("would start", StartText(json["start"]));
  return out;
}

// Without the database: what the files say from outside.
Json ReadOutside(const std::string& path, const std::string& why) {
  const StatusOr<datadir::StartRecord> record = datadir::ReadStartRecord(path);
  const std::string name = record.ok() ? record->name() : "";
  uint64_t tables = 0;
  uint64_t bytes = 0;
  uint64_t blob_files = 0;
  uint64_t blob_bytes = 0;
  std::error_code error;
  std::filesystem::directory_iterator it(path + "/db", error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    const bool is_blob = it->path().extension() == ".blob";
    if (!is_blob && it->path().extension() != ".sst") continue;
    std::error_code gone;
    ++(is_blob ? blob_files : tables);
    const uint64_t size = it->file_size(gone);
    if (!gone) (is_blob ? blob_bytes : bytes) += size;
  }
  const StatusOr<store::WalScan> wal = store::ScanWalFiles(path + "/db");
  return {{"type", "summary"},
          {"path", path},
          {"node_name", name.empty() ? Json(nullptr) : Json(name)},
          {"tables",
           {{"files", tables},
            {"bytes", bytes},
            {"blob_files", blob_files},
            {"blob_bytes", blob_bytes}}},
          {"wal", wal.ok() ? WalJson(*wal) : Json(nullptr)},
          {"start", {{"would_start", false}, {"why", why}}}};
}

std::string OutsideText(const Json& json) {
  std::string out;
  AppendLine("node", Words(json["node_name"]) + " (the database can't be opened)", &out);
  AppendLine("tables",
             json["tables"]["files"].dump() + ", " +
                 HumanBytes(json["tables"]["bytes"].get<uint64_t>()) +
                 BlobFilesText(json["tables"]),
             &out);
  AppendLine("WAL", json["wal"].is_null() ? "damaged" : WalText(json["wal"]), &out);
  AppendLine("would start", StartText(json["start"]), &out);
  return out;
}

class SummaryCommand : public DirectoryCommand {
 public:
  explicit SummaryCommand(CLI::App* app)
      : DirectoryCommand(
            app,
            {.name = "summary",
             .description = "Summarize a directory on one screen: what the node would serve after "
                            "a restart, which member it is, where its log and its applied state "
                            "end, what uses the space, and whether it would start",
             .example = "raftkv-dump summary data/n1",
             .shape = Shape::kDocument},
            Live::kAllowed) {
    this->app()->add_flag("--quick", quick_, "Don't count keys; don't verify or replay the log");
    this->app()
        ->add_flag("--replay")
        ->description(kAlwaysReplays)
        ->excludes("--quick")
        ->excludes("--live");
    this->app()->add_option("--scratch-dir", scratch_parent_,
                            "Where to replay the log (default: $TMPDIR or /tmp)");
    ConvertIn(&scratch_parent_);
  }

 private:
  Status PrepareOptions() override;
  void BeforeOpening() override;
  Status RunOn(const NodeDirectory& directory, Report* report) override;
  Status RunWithout(const Status& why, Report* report) override;
  StatusOr<Json> Read(const NodeDirectory& directory);
  Json StartJson(const NodeDirectory& directory);
  Json RestartJson(const Json& summary) const;

  bool quick_ = false;
  std::string scratch_parent_;
  std::unique_ptr<ScratchDirectory> scratch_;
  Json restart_;
  Status replay_status_;
  std::vector<std::string> problems_;  // to be reported after the record
};

Status SummaryCommand::PrepareOptions() {
  if (input().is_converted()) return Status::Ok();
  if (quick_ || live()) {
    restart_["unknown"] =
        std::string(quick_ ? "--quick" : "--live") + " shows only what was flushed";
  } else if (auto scratch = ScratchDirectory::Make(scratch_parent_); scratch.ok()) {
    scratch_ = *std::move(scratch);
  } else {
    // The rest of the summary needs no place to write.
    restart_["unknown"] = scratch.status().message() + "; give another --scratch-dir";
  }
  return Status::Ok();
}

void SummaryCommand::BeforeOpening() {
  if (!scratch_) return;
  const StatusOr<Json> restart = ForeseeRestart(path(), *scratch_);
  replay_status_ = restart.status();
  restart_ = restart.ok() ? *restart : Json{{"unknown", replay_status_.message()}};
}

Json SummaryCommand::RestartJson(const Json& summary) const {
  if (!problems_.empty()) return {{"unknown", "the directory has problems"}};
  if (!restart_.is_null()) return restart_;
  const Json& applied = summary["applied"];
  if (applied.is_null()) return {{"live_keys", 0}, {"revision", 1}, {"leases", 0}, {"replayed", 0}};
  return {{"live_keys", summary["live_keys"]},
          {"revision", applied["revision"]},
          {"leases", applied["leases"]},
          {"replayed", 0}};
}

Json SummaryCommand::StartJson(const NodeDirectory& directory) {
  // A running node has started, and what it writes meanwhile would look like a contradiction.
  if (quick_ || directory.live()) return nullptr;
  const StatusOr<datadir::Recovered> outlook = ForeseeStart(directory.path(), directory.engine());
  if (!outlook.ok()) {
    problems_.push_back("a node would not start: " + outlook.status().message());
    return {{"would_start", false}, {"why", outlook.status().message()}};
  }
  const Index applied = outlook->kv_store->applied().position.index;
  const wal::StartVerdict& verdict = outlook->verdict;
  if (!verdict.lost.empty()) problems_.push_back(verdict.lost);
  return {{"would_start", true},
          {"entries_to_replay", outlook->ReplayTo() - applied},
          {"replay_from", applied.value() + 1},
          {"replay_to", outlook->ReplayTo().value()},
          {"hard_state_from_fence",
           verdict.forgot_vote ? HardStateJson(verdict.hard_state) : Json(nullptr)},
          {"lost_acknowledged", verdict.lost.empty() ? Json(nullptr) : Json(verdict.lost)}};
}

StatusOr<Json> SummaryCommand::Read(const NodeDirectory& directory) {
  store::Engine* const engine = directory.engine();
  RAFTKV_ASSIGN_OR_RETURN(const NodeFacts facts, ReadNodeFacts(directory, engine));
  const auto add_problem = [this](const std::string& what) { problems_.push_back(what); };
  RAFTKV_ASSIGN_OR_RETURN(const auto configurations,
                          ReadConfigurations(engine, facts.log, add_problem));
  const auto check = [&](const Status& status, const std::string& what) {
    if (!status.ok()) add_problem(what + ": " + status.message());
  };
  const StatusOr<store::AppliedRecord>& applied = facts.applied;
  if (applied.status().code() != Code::kNotFound) check(applied.status(), "the applied record");
  check(facts.cluster.status(), "the applied configuration and alarms");
  check(facts.auth.status(), "the users and roles");
  check(facts.history.status(), "the history");
  Json live_keys;
  if (!quick_ && applied.ok()) {
    const auto damaged = [&](const Status& damage) { add_problem(damage.message()); };
    RAFTKV_ASSIGN_OR_RETURN(live_keys, CountLiveKeys(engine, applied->revision, damaged));
  }
  const store::FamilyHandle kv = engine->kv();
  Json families = Json::array();
  for (auto* const handle : {engine->raft_meta(), engine->raft_log(), kv.get()}) {
    families.push_back(FamilyJson(engine, handle));
  }
  Json json{{"type", "summary"}, {"path", directory.path()}, {"live", directory.live()}};
  json.update(IdentityJson(directory, facts));
  Json log = LogJson(facts);
  log["commit_floor"] =
      facts.log.hard_state.ok() ? Json(facts.log.hard_state->commit.value()) : Json(nullptr);
  json.update(Json{{"membership", NewestConfiguration(configurations)},
                   {"log", std::move(log)},
                   {"applied", AppliedJson(applied, TimeOfDay(engine))},
                   {"live_keys", live_keys},
                   {"authentication", AuthJson(facts.auth)},
                   {"alarms", AlarmsJson(facts.cluster)},
                   {"column_families", families},
                   {"wal", directory.live() ? Json(nullptr) : WalJson(directory.scan())},
                   {"start", StartJson(directory)}});
  return json;
}

Status SummaryCommand::RunOn(const NodeDirectory& directory, Report* report) {
  RAFTKV_ASSIGN_OR_RETURN(Json json, Read(directory));
  if (problems_.empty() && replay_status_.code() == Code::kCorruption) {
    problems_.push_back("replaying the log in a copy: " + replay_status_.message());
  }
  json["restart"] = RestartJson(json);
  if (input().is_converted()) {
    PrintConverted(input(), json, report);
  } else {
    report->Print(SummaryText(json), json);
  }
  for (const std::string& problem : problems_) report->Problem(problem);
  return Status::Ok();
}

Status SummaryCommand::RunWithout(const Status& why, Report* report) {
  if (why.code() != Code::kCorruption) return why;
  const Json json = ReadOutside(path(), why.message());
  report->Print(OutsideText(json), json);
  return why;
}

}  // namespace

std::unique_ptr<Command> MakeSummaryCommand(CLI::App* app) {
  return std::make_unique<SummaryCommand>(app);
}

}  // namespace raftkv::tools::dump
