// raftkv-dump wal: RocksDB's WAL files, record by record.
#include <map>
#include <optional>
#include <vector>

#include <fmt/core.h>

#include "common/formats/base64.h"
#include "store/engine/engine_options.h"
#include "store/files/engine_files.h"
#include "store/files/wal_scanner.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/describe.h"
#include "tools/dump/facts.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/read/manifest.h"
#include "tools/dump/read/wal_records.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"
#include "wal/entry_codec.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

using Families = std::map<uint32_t, std::string>;

std::string FamilyName(const Families& families, uint32_t id) {
  const auto found = families.find(id);
  return found != families.end() ? found->second : "family " + std::to_string(id);
}

// What an update of raft_log says of its entry.
void DescribeEntry(Index index, const WalUpdate& update, Json* json) {
  (*json)["index"] = index.value();
  if (update.kind == WalUpdateKind::kDeleteRange) {
    const std::optional<Index> end = wal::ParseLogKey(update.value);
    (*json)["end"] = end ? Json(end->value()) : Json(ToBase64(update.value));
  }
  if (update.kind != WalUpdateKind::kPut) return;
  const StatusOr<wal::EntryView> entry = wal::DecodeEntryView(index, update.value);
  (*json)["crc"] = entry.ok() ? "ok" : entry.status().message();
  if (!entry.ok()) return;
  (*json)["term"] = entry->term.value();
  (*json)["kind"] = EntryKindName(entry->kind);
}

Json UpdateJson(const Families& families, const WalUpdate& update) {
  const std::string family = FamilyName(families, update.family);
  Json json{{"op", WalUpdateKindName(update.kind)}, {"family", family}};
  const std::optional<Index> index = wal::ParseLogKey(update.key);
  if (family == store::kRaftLogFamily && index) {
    DescribeEntry(*index, update, &json);
  } else {
    json["key"] = ToBase64(update.key);
    if (update.kind == WalUpdateKind::kDeleteRange) json["end"] = ToBase64(update.value);
  }
  if (update.kind == WalUpdateKind::kPut) json["bytes"] = update.value.size();
  if (family == store::kRaftMetaFamily && update.key == wal::kHardStateKey) {
    const StatusOr<HardState> state = wal::DecodeHardState(update.value);
    json["crc"] = state.ok() ? "ok" : state.status().message();
    if (state.ok()) {
      json["term"] = state->term.value();
      json["vote"] = IdText(state->vote.value());
      json["commit"] = state->commit.value();
    }
  }
  return json;
}

// From the JSON, so that text says what JSON says.
std::string UpdateText(const Json& update) {
  std::string text =
      "\n    " + update["op"].get<std::string>() + " " + update["family"].get<std::string>();
  for (const auto& [name, value] : update.items()) {
    if (name == "op" || name == "family") continue;
    const bool is_key = name == "key" || name == "end";
    text += " " + name + " " +
            (!value.is_string() ? value.dump()
             : is_key           ? QuoteText(BytesOf(value))
                                : EscapeText(value.get<std::string>()));
  }
  return text;
}

class WalCommand : public Command {
 public:
  explicit WalCommand(CLI::App* app)
      : Command(app, {.name = "wal",
                      .description =
                          "Print RocksDB's write-ahead log (WAL), record by record: offset, "
                          "sequence number and changes. It holds the newest part of the Raft log "
                          "and of raft_meta, but never the applied state (kv). Works even if the "
                          "database can't be opened; stops at damage, and says where it is",
                      .example = "raftkv-dump wal data/n1 --family raft_meta"}) {
    AddDirectory(&path_);
    this->app()->add_option("--family", family_, "Only changes of this column family");
    this->app()->add_option("--index", index_, "Only records that change this index of the log");
    this->app()->add_option("--limit", limit_, "Maximum number of records");
  }

 private:
  Status Run(Report* report) override;
  Status ShowFile(const store::WalFile& file, Report* report);
  void ShowRecord(const std::string& name, const WalRecord& record, Report* report);
  Json Wanted(const WalRecord& record) const;
  void ShowEnd(const StatusOr<store::WalScan>& scan, Report* report) const;

  std::string path_;
  std::string family_;
  std::optional<uint64_t> index_;
  std::optional<uint64_t> limit_;

  Families families_;
  uint64_t records_ = 0;  // there are
  uint64_t shown_ = 0;
  // Of the last one in the last file that has any.
  std::string last_file_;
  uint64_t last_offset_ = 0;
  uint64_t last_sequence_ = 0;
};

// The updates to show; null when the record is not wanted at all.
Json WalCommand::Wanted(const WalRecord& record) const {
  Json updates = Json::array();
  bool has_index = !index_.has_value();
  for (const WalUpdate& update : record.updates) {
    if (!family_.empty() && FamilyName(families_, update.family) != family_) continue;
    Json json = UpdateJson(families_, update);
    has_index = has_index || (json.contains("index") && json["index"] == *index_);
    updates.push_back(std::move(json));
  }
  const bool filtered = !family_.empty() || index_.has_value();
  return !has_index || (filtered && updates.empty()) ? Json() : updates;
}

void WalCommand::ShowRecord(const std::string& name, const WalRecord& record, Report* report) {
  ++records_;
  last_file_ = name;
  last_offset_ = record.offset;
  last_sequence_ = record.sequence;
  if (!record.status.ok()) {
    report->Problem("the record at offset " + std::to_string(record.offset) + " of " + name + ": " +
                        record.status.message(),
                    {{"file", name}, {"offset", record.offset}});
    return;
  }
  if (limit_ && shown_ >= *limit_) return;
  const Json updates = Wanted(record);
  if (updates.is_null()) return;
  ++shown_;
  report->Record(
      [&] {
        std::string text = "  offset " + std::to_string(record.offset) + " sequence " +
                           std::to_string(record.sequence) + ", " + std::to_string(record.bytes) +
                           " bytes" + (updates.empty() ? ", changes nothing" : "");
        for (const Json& update : updates) text += UpdateText(update);
        return text;
      },
      [&] {
        return Json{{"type", "record"},        {"file", name},
                    {"offset", record.offset}, {"sequence", record.sequence},
                    {"bytes", record.bytes},   {"updates", updates}};
      });
}

Status WalCommand::ShowFile(const store::WalFile& file, Report* report) {
  const std::string name = file.path.substr(file.path.rfind('/') + 1);
  if (report->output().format == Format::kText) {
    report->Print(name, Json());
  }
  Progress progress("reading " + name, "records");
  RAFTKV_ASSIGN_OR_RETURN(const store::WalFileScan scan,
                          ForEachWalRecord(file, [&](const WalRecord& record) {
                            ShowRecord(name, record, report);
                            progress.Add();
                          }));
  std::string text = fmt::format("  {} records, {} of {} bytes", scan.report.records,
                                 scan.report.valid_bytes, scan.report.bytes);
  Json json{{"type", "file"},
            {"name", name},
            {"bytes", scan.report.bytes},
            {"valid_bytes", scan.report.valid_bytes},
            {"records", scan.report.records}};
  if (!scan.damage.empty()) {
    text += fmt::format("; at offset {} {}", scan.damage_offset, scan.damage);
    text += scan.intact_offset
                ? ", and intact records follow at " + std::to_string(*scan.intact_offset)
                : ", and nothing intact follows";
    json["damage"] = {
        {"offset", scan.damage_offset},
        {"what", scan.damage},
        {"intact_offset", scan.intact_offset ? Json(*scan.intact_offset) : Json(nullptr)}};
  }
  report->Print(text, json);
  return Status::Ok();
}

// How the files end as a whole, and how far they are known to have been synced.
void WalCommand::ShowEnd(const StatusOr<store::WalScan>& scan, Report* report) const {
  const bool torn = scan.ok() && scan->recovery == store::WalRecovery::kTornTail;
  std::string text = std::to_string(records_) + " records";
  const char* const tail = !scan.ok() ? "damaged" : torn ? "torn" : "clean";
  Json json{{"type", "end"}, {"records", records_}, {"tail", tail}};
  if (torn) {
    text += fmt::format(
        "\na crash cut off a write in {} at offset {}: {} bytes that were not acknowledged; a "
        "start drops them",
        scan->torn_file, scan->torn_offset, scan->torn_bytes);
    json["torn"] = WalJson(*scan)["torn"];
  }
  if (records_ > 0) {
    text += fmt::format(
        "\nall before the record at offset {} of {} was synced before that one was written; "
        "whether that one was, the files don't say",
        last_offset_, last_file_);
    json["synced_before"] = {
        {"file", last_file_}, {"offset", last_offset_}, {"sequence", last_sequence_}};
  }
  json["problems"] = report->problems();
  report->Print(text, json);
}

Status WalCommand::Run(Report* report) {
  RAFTKV_RETURN_IF_ERROR(NodeDirectory::CheckStopped(path_));
  const std::string db_path = path_ + "/db";
  const StatusOr<Manifest> manifest = ReadManifest(db_path);
  // Its own problem, which `files` reports; the WAL can be read without.
  families_ = manifest.ok() ? manifest->families : UsualFamilies();
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<store::WalFile> files, store::WalFiles(db_path));
  for (const store::WalFile& file : files) RAFTKV_RETURN_IF_ERROR(ShowFile(file, report));
  const StatusOr<store::WalScan> scan = store::ScanWalFiles(db_path);
  if (scan.status().code() == Code::kCorruption) {
    report->Problem(scan.status().message());
  } else if (!scan.ok()) {
    return scan.status();
  }
  ShowEnd(scan, report);
  return NodeDirectory::CheckStopped(path_);
}

}  // namespace

std::unique_ptr<Command> MakeWalCommand(CLI::App* app) { return std::make_unique<WalCommand>(app); }

}  // namespace raftkv::tools::dump
