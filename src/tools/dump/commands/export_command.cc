// raftkv-dump export: the keys and values, for import or for other programs.
#include <filesystem>
#include <fstream>
#include <vector>

#include "common/files/keep_inputs.h"
#include "common/formats/base64.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/commands/export_format.h"
#include "tools/dump/commands/left_out.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/rebuild/rebuild_flags.h"
#include "tools/support/output_file.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

// Where the export goes, with the digest of all that went.
class Sink {
 public:
  explicit Sink(NewFile* file) : file_(file) {}

  void Write(std::string_view bytes) {
    digest_.Update(bytes);
    buffer_.append(bytes);
    if (buffer_.size() >= kBufferBytes) Flush();
  }

  const Status& Flush() {
    if (status_.ok()) status_ = file_->Write(buffer_);
    buffer_.clear();
    return status_;
  }

  std::string Digest() const { return digest_.Digest(); }

 private:
  static constexpr size_t kBufferBytes = 256 << 10;

  NewFile* const file_;
  std::string buffer_;
  store::Sha256 digest_;
  Status status_;
};

// --format etcdctl writes what `etcdctl get "" --from-key -w json` prints: one object, with keys
// and values in base64.
std::string EtcdctlHeader(const ExportHeader& header) {
  return "{\"header\":{\"revision\":" + std::to_string(header.revision) + "},\"kvs\":[";
}

std::string EtcdctlKey(const ExportedKey& key) {
  std::string out = "{\"key\":\"" + ToBase64(key.key) +
                    "\",\"create_revision\":" + std::to_string(key.create_revision) +
                    ",\"mod_revision\":" + std::to_string(key.mod_revision) +
                    ",\"version\":" + std::to_string(key.version) + ",\"value\":\"" +
                    ToBase64(key.value) + "\"";
  if (key.lease != 0) out += ",\"lease\":" + std::to_string(key.lease);
  return out + "}";
}

std::string EtcdctlEnd(const ExportEnd& end) {
  return "],\"count\":" + std::to_string(end.keys) + "}\n";
}

bool BeginsLikeAnExport(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return false;  // a pipe would block
  std::string begin(32, '\0');
  std::ifstream(path).read(begin.data(), std::ssize(begin));
  return begin.starts_with(R"({"raftkv_export":)") ||
         begin.starts_with(R"({"header":{"revision":)");
}

class ExportCommand : public DirectoryCommand {
 public:
  explicit ExportCommand(CLI::App* app)
      : DirectoryCommand(
            app,
            {.name = "export",
             .description = "Write all keys and values to a file, including writes that are only "
                            "in the log: as JSON lines for 'import', or as etcdctl prints them",
             .example = "raftkv-dump export data/n1 --out keys.jsonl",
             .shape = Shape::kDocument}) {
    CLI::App* const options = this->app();
    options->add_option("--out", out_, "The file to write; an existing file is replaced atomically")
        ->required();
    options->add_option("--format", form_, "jsonl, or etcdctl: as 'etcdctl get -w json'")
        ->check(CLI::IsMember({"jsonl", "etcdctl"}))
        ->capture_default_str();
    options->add_option("--prefix", prefix_, "Only keys with this prefix");
    AddHexInput("The prefix is hexadecimal");
    flags_.AddTo(options, /*to_is_required=*/false);
    AddSalvage();
    ConvertIn(&flags_.scratch_parent());
  }

 private:
  Status PrepareOptions() override;
  Status RunOn(const NodeDirectory& directory, Report* report) override;
  Status Write(store::Engine* engine, const store::AppliedRecord& applied, int64_t revision,
               Report* report);
  Status WriteTo(NewFile* file, store::Engine* engine, const ExportHeader& header);

  std::string out_;
  std::string form_ = "jsonl";
  std::string prefix_;
  RebuildFlags flags_;
  ExportEnd end_;
  std::vector<std::string> damage_;
};

Status ExportCommand::PrepareOptions() {
  // An earlier export may be replaced even within the input's directory.
  if (!BeginsLikeAnExport(out_)) {
    std::vector<std::string> inputs = input().backup_choice().source.NamedFiles();
    inputs.insert(inputs.end(), {input().given(), flags_.options().snapshot_file});
    inputs.insert(inputs.end(), fill_from().begin(), fill_from().end());
    RAFTKV_RETURN_IF_ERROR(CheckKeepsInputs("--out", out_, inputs));
  }
  RAFTKV_RETURN_IF_ERROR(ApplyHexInput(&prefix_));
  RAFTKV_RETURN_IF_ERROR(flags_.Prepare());
  AimBackupAt(flags_.BackupTarget());
  return Status::Ok();
}

Status ExportCommand::RunOn(const NodeDirectory& directory, Report* report) {
  RAFTKV_RETURN_IF_ERROR(flags_.FindTarget(directory, report));
  RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord stored,
                          ReadAppliedOrInitial(directory.engine()));
  // An older revision may still be there as such, without any replay.
  const Target& target = flags_.options().target;
  if (flags_.IsTargetIn(stored)) {
    return Write(directory.engine(), stored, static_cast<int64_t>(target.value), report);
  }
  RAFTKV_ASSIGN_OR_RETURN(const auto state,
                          RebuiltState::Make(directory, flags_.scratch(), flags_.options()));
  const store::AppliedRecord applied = state->kv().applied();
  RAFTKV_RETURN_IF_ERROR(Write(state->engine(), applied, applied.revision, report));
  if (target.IsNewest()) {
    ReportLeftOut(directory, applied.position.index, "--to last includes them", report);
  }
  return Status::Ok();
}

Status ExportCommand::Write(store::Engine* engine, const store::AppliedRecord& applied,
                            int64_t revision, Report* report) {
  const ExportHeader header{IdText(engine->identity().cluster.value()), revision,
                            applied.compact_revision,
                            input().is_converted() ? 0 : applied.position.index.value()};
  RAFTKV_RETURN_IF_ERROR(
      WriteOutputFile(out_, [&](NewFile* file) { return WriteTo(file, engine, header); }));
  const std::string what = std::to_string(end_.keys) + " keys as of revision " +
                           std::to_string(revision) + ", index " + std::to_string(header.index);
  report->Print(out_ + ": " + what, Json{{"type", "exported"},
                                         {"out", out_},
                                         {"keys", end_.keys},
                                         {"complete", end_.complete},
                                         {"revision", revision},
                                         {"index", header.index}});
  for (const std::string& damage : damage_) report->Problem("a key is left out: " + damage);
  return Status::Ok();
}

Status ExportCommand::WriteTo(NewFile* file, store::Engine* engine, const ExportHeader& header) {
  end_.complete = !input().has_losses();
  Sink sink(file);
  const bool as_etcdctl = form_ == "etcdctl";
  sink.Write(as_etcdctl ? EtcdctlHeader(header) : EncodeExportHeader(header));
  Progress progress("writing", "keys");
  ExportedKey key;
  RAFTKV_RETURN_IF_ERROR(ForEachKey(
      engine, DataRange::StartingWith(prefix_), header.revision,
      [&](const KeyState& state) {
        key.key = state.key;
        key.value = state.record.value;
        key.create_revision = state.record.create_revision;
        key.mod_revision = state.mod.main;
        key.version = state.record.version;
        key.lease = state.record.lease;
        if (as_etcdctl && end_.keys > 0) sink.Write(",");
        sink.Write(as_etcdctl ? EtcdctlKey(key) : EncodeExportedKey(key));
        ++end_.keys;
        progress.Add();
        return true;
      },
      [&](const Status& damage) {
        end_.complete = false;
        damage_.push_back(damage.message());
      }));
  sink.Write(as_etcdctl ? EtcdctlEnd(end_) : EncodeExportEnd(end_, sink.Digest()));
  return sink.Flush();
}

}  // namespace

std::unique_ptr<Command> MakeExportCommand(CLI::App* app) {
  return std::make_unique<ExportCommand>(app);
}

}  // namespace raftkv::tools::dump
