#include <algorithm>
#include <optional>

#include "common/formats/base64.h"
#include "etcd/log_files.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/describe.h"
#include "tools/dump/read/log_reader.h"
#include "tools/salvage/remains/etcd_entries.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

struct LogOptions {
  std::optional<uint64_t> from;  // none: the first entry
  std::optional<uint64_t> to;    // none: the last
  std::optional<uint64_t> term;
  std::string kind;  // empty: any
  std::optional<std::string> key;
  std::string grep;
  std::optional<uint64_t> limit;
  bool values = false;  // show the bytes of values, not only their size
  bool raw = false;     // show the bytes of records
  const decode::Decoder* decoder = nullptr;
  TimeOfDay times;
  bool is_etcd = false;
};

// Reports records as they come and remembers what the next one is held against.
class LogDumper {
 public:
  LogDumper(const LogOptions& options, Report* report) : options_(options), report_(report) {}

  // False when no more are wanted.
  bool Dump(const LogRecord& record) {
    if (!record.missing_to.none()) {
      report_->Problem("entries " + Text(record.index.value()) + " to " +
                       Text(record.missing_to.value()) + " are missing");
      return true;
    }
    if (!record.entry.ok()) {
      Damaged(record, record.entry.status());
      return true;
    }
    const wal::EntryView& entry = *record.entry;
    StatusOr<Json> command = Json();
    if (entry.kind == EntryKind::kCommand) {
      command = DescribeCommand(entry.payload,
                                {options_.values, options_.decoder, &options_.times, record.index});
    } else if (entry.kind == EntryKind::kConfig && !options_.is_etcd) {
      command = DescribeConfig(entry.payload);
    }
    if (!command.ok()) {
      // The checksum is right: these are the bytes that were written.
      Damaged(record, command.status());
      return true;
    }
    if (options_.is_etcd && command->is_object()) {
      // etcd's entries don't have these.
      for (const char* field : {"request_id", "time_ms"}) command->erase(field);
      if (command->value("caller", "").empty()) command->erase("caller");
    }
    if (Wanted(record, *command)) {
      ++shown_;
      Print(record, *command);
    }
    if (entry.term < last_term_ && !options_.is_etcd) {
      report_->Problem("entry " + Text(record.index.value()) + " has term " +
                       Text(entry.term.value()) + ", lower than term " + Text(last_term_.value()) +
                       " before it");
    }
    last_term_ = std::max(last_term_, entry.term);
    return shown_ != options_.limit;
  }

  void PrintEnd(const LogBounds& bounds) {
    report_->Print(Text(shown_) + " entries; the log is " +
                       (bounds.first > bounds.last
                            ? "empty"
                            : Text(bounds.first.value()) + " to " + Text(bounds.last.value())),
                   Json{{"type", "end"},
                        {"entries", shown_},
                        {"first", bounds.first.value()},
                        {"last", bounds.last.value()},
                        {"problems", report_->problems()}});
  }

 private:
  void Damaged(const LogRecord& record, const Status& why) {
    report_->Problem("entry " + Text(record.index.value()) + " is damaged: " + why.message());
  }

  bool Wanted(const LogRecord& record, const Json& command) const {
    const wal::EntryView& entry = *record.entry;
    if (options_.term && entry.term.value() != *options_.term) return false;
    if (!options_.kind.empty() && EntryKindName(entry.kind) != options_.kind) return false;
    if (options_.key && !Touches(command, *options_.key)) return false;
    return options_.grep.empty() ||
           LineOf(record, command).find(options_.grep) != std::string::npos;
  }

  // The words of TranslatedEntry.
  bool HasWords(const wal::EntryView& entry) const {
    return options_.is_etcd && entry.kind != EntryKind::kCommand && !entry.payload.empty();
  }

  std::string LineOf(const LogRecord& record, const Json& command) const {
    const wal::EntryView& entry = *record.entry;
    std::string line = "index " + Text(record.index.value()) + " term " + Text(entry.term.value()) +
                       " " + std::string(EntryKindName(entry.kind)) + ", " +
                       Text(record.raw.size()) + " bytes, crc ok";
    if (!command.is_null()) {
      const bool config = entry.kind == EntryKind::kConfig;
      line += ": " + (config ? ConfigText(command) : CommandText(command));
    }
    if (HasWords(entry)) line.append(": ").append(entry.payload);
    return line;
  }

  void Print(const LogRecord& record, const Json& command) {
    const wal::EntryView& entry = *record.entry;
    // Changes of users contain hashes of passwords, and the key that signs tokens.
    const bool has_secrets =
        (command.is_object() && command.value("op", "") == "auth") || HasWords(entry);
    const bool shows_bytes = options_.raw && !has_secrets;
    report_->Record(
        [&] { return LineOf(record, command) + (shows_bytes ? "\n  " + Hex(record.raw) : ""); },
        [&] {
          Json json{{"type", "entry"},
                    {"index", record.index.value()},
                    {"term", entry.term.value()},
                    {"kind", EntryKindName(entry.kind)},
                    {"record_bytes", record.raw.size()},
                    {"payload_bytes", options_.is_etcd ? record.raw.size() : entry.payload.size()},
                    {"crc", "ok"}};
          if (!command.is_null()) {
            json[entry.kind == EntryKind::kConfig ? "config" : "command"] = command;
          }
          if (HasWords(entry)) json["what"] = entry.payload;
          if (shows_bytes) json["raw"] = ToBase64(record.raw);
          return json;
        });
  }

  const LogOptions options_;
  Report* const report_;
  Term last_term_;
  uint64_t shown_ = 0;
};

class LogCommand : public DirectoryCommand {
 public:
  explicit LogCommand(CLI::App* app)
      : DirectoryCommand(
            app,
            {.name = "log",
             .description =
                 "Print the Raft log, entry by entry; also works on etcd's data directory",
             .example = "raftkv-dump log data/n1 --from 10 --kind command --key config/a --values"},
            Live::kAllowed, Needs::kNode) {
    CLI::App* const flags = this->app();
    flags->add_option("--from", options_.from, "First index (default: the first there is)");
    flags->add_option("--to", options_.to, "Last index (default: the last there is)");
    flags->add_option("--term", options_.term, "Only entries of this term");
    flags->add_option("--kind", options_.kind, "Only entries of this kind")
        ->check(CLI::IsMember({"noop", "command", "config"}));
    flags->add_option("--key", options_.key, "Only commands that read or write this key");
    AddHexInput("The key on the command line is hexadecimal");
    flags->add_option("--grep", options_.grep, "Only entries whose line of text contains this");
    flags->add_option("--limit", options_.limit, "Maximum number of results");
    flags->add_flag("--values", options_.values, "Show the bytes of values");
    flags->add_flag("--raw", options_.raw,
                    "Show the bytes of each record, with header and CRC; not for changes of users, "
                    "which contain secrets");
    AllowEtcdDirectory();
    AddDecode()->excludes("--values")->excludes("--raw");
  }

 private:
  Status PrepareOptions() override;
  Status RunOn(const NodeDirectory& directory, Report* report) override;
  Status RunWithout(const Status& why, Report* report) override;

  LogOptions options_;
};

Status LogCommand::PrepareOptions() {
  options_.decoder = decoder();
  return options_.key ? ApplyHexInput(&*options_.key) : Status::Ok();
}

Status LogCommand::RunOn(const NodeDirectory& directory, Report* report) {
  const LogMeta meta = ReadLogMeta(directory.engine());
  // Without it stale entries in front of the log can't be told from the log.
  if (!meta.before_first.ok()) {
    report->Problem("the record of where the log starts: " + meta.before_first.status().message());
  }
  RAFTKV_ASSIGN_OR_RETURN(const LogBounds bounds, ReadLogBounds(directory.engine(), meta));
  const Index from = std::max(bounds.first, Index(options_.from.value_or(0)));
  const Index to = std::min(bounds.last, Index(options_.to.value_or(UINT64_MAX)));
  options_.times = TimeOfDay(directory.engine());
  LogDumper dumper(options_, report);
  if (from <= to && options_.limit != 0) {
    Progress progress("reading the log", "entries", to - from + 1);
    RAFTKV_RETURN_IF_ERROR(
        ForEachRecordWhile(directory.engine(), from, to, [&](const LogRecord& record) {
          progress.Add();
          return dumper.Dump(record);
        }));
  }
  dumper.PrintEnd(bounds);
  return Status::Ok();
}

// etcd's entries come in the order in which they were written, including those that were replaced.
Status LogCommand::RunWithout(const Status& why, Report* report) {
  const std::string directory = EtcdDirectoryOf(path());
  if (directory.empty()) return why;
  options_.is_etcd = true;
  LogDumper dumper(options_, report);
  LogBounds bounds{Index(1), Index()};
  bool wants_more = options_.limit != 0;
  Progress progress("reading the log", "entries");
  const auto show = [&](const etcd::pb::WalRecord& record) {
    etcd::pb::Entry entry;
    if (record.type() != etcd::pb::WalRecord::ENTRY || !entry.ParseFromString(record.data()))
      return Status::Ok();
    progress.Add();
    const Index index(entry.index());
    const Index before = std::exchange(bounds.last, index);
    if (before.none()) bounds.first = index;
    if (!before.none() && index != before + 1) {
      const std::string what = index <= before ? "entries " + Text(index) + " to " + Text(before) +
                                                     " were replaced by those that follow"
                                               : "entries " + Text(before + 1) + " to " +
                                                     Text(index - 1) + " are not in the log";
      report->Print(what, Json{{"type", "note"}, {"what", what}});
    }
    if (!wants_more || entry.index() < options_.from ||
        entry.index() > options_.to.value_or(UINT64_MAX))
      return Status::Ok();
    const TranslatedEntry own = TranslateEtcdEntry(entry, /*keeps_passwords=*/false);
    const EntryKind kind = entry.type() == etcd::pb::Entry::REQUEST ? own.kind : EntryKind::kConfig;
    wants_more = dumper.Dump({.index = index,
                              .raw = entry.data(),
                              .entry = wal::EntryView{Term(entry.term()), kind, own.payload}});
    return Status::Ok();
  };
  RAFTKV_RETURN_IF_ERROR(
      etcd::ScanDamagedLog(directory + "/member/wal", show,
                           [report](const std::string& damage) { report->Problem(damage); }));
  dumper.PrintEnd(bounds);
  return Status::Ok();
}

}  // namespace

std::unique_ptr<Command> MakeLogCommand(CLI::App* app) { return std::make_unique<LogCommand>(app); }

}  // namespace raftkv::tools::dump
