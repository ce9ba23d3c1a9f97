#include "tools/ctl/backup/backup_commands.h"

#include <fmt/core.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>
#include <vector>

#include "backup/histories.h"
#include "backup/verify.h"
#include "common/files/keep_inputs.h"
#include "common/formats/moment.h"
#include "common/random_id.h"
#include "datadir/open.h"
#include "recovery.grpc.pb.h"
#include "store/snapshot/snapshot_file.h"
#include "tools/ctl/backup/backup_target.h"
#include "tools/ctl/backup/cluster_comparison.h"
#include "tools/ctl/backup/own_series.h"
#include "tools/ctl/call.h"
#include "tools/support/backup_file.h"
#include "tools/support/history_json.h"
#include "tools/support/output_file.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

int FailBy(const Output& output, const char* command, const Status& status) {
  return Fail(output, command, status.message(),
              status.code() == Code::kInvalidArgument ? kExitUsage : kExitFailed);
}

// Prints what was found in each series, as text or as one JSON object at the end.
class SeriesPrinter {
 public:
  SeriesPrinter(const Output& output, bool as_json) : out_(*output.out), as_json_(as_json) {}

  void Add(const backup::Series& series, const backup::Survey& survey,
           const std::vector<std::string>& checks = {}) {
    has_faults_ = has_faults_ || !survey.faults.empty();
    has_locked_series_ = has_locked_series_ || series.is_locked();
    if (!survey.spans.empty()) newest_ = survey.spans.back().to;
    nlohmann::ordered_json spans = nlohmann::ordered_json::array();
    std::string text = "series " + series.name + ": " + HumanBytes(series.bytes()) +
                       ", full copies: " + std::to_string(series.copies.size()) +
                       ", files of changes: " + std::to_string(series.changes.size()) + "\n";
    for (const backup::Span& span : survey.spans) {
      spans.push_back({{"from_ms", span.from.time_ms},
                       {"from_revision", span.from.revision},
                       {"to_ms", span.to.time_ms},
                       {"to_revision", span.to.revision}});
      text += "  can be restored from " + Describe(span.from) + " to " + Describe(span.to) + "\n";
    }
    text += "  " + DescribeHistory(series.label.history);
    if (!series.label.peer_urls.empty()) text += ", members";
    for (const std::string& url : series.label.MemberUrls()) text += " " + url;
    text += "\n";
    for (const std::string& check : checks) text += "  " + check + "\n";
    for (const std::string& fault : survey.faults) text += "  FAULT: " + fault + "\n";
    if (!as_json_) out_ << text << std::flush;
    all_.push_back({{"name", series.name},
                    {"cluster_id", IdText(series.cluster.value())},
                    {"bytes", series.bytes()},
                    {"full_copies", series.copies.size()},
                    {"files_of_changes", series.changes.size()},
                    {"spans", spans},
                    {"checks", checks},
                    {"faults", survey.faults},
                    {"history", ClusterHistoryJson(series.label.history)},
                    {"peer_urls", series.label.peer_urls}});
  }

  bool can_restore() const { return newest_.has_value(); }

  int Finish(const std::vector<const backup::Series*>& choices) {
    if (!as_json_ && choices.size() > 1) {
      out_ << "There are several histories. These flags choose one:" << backup::ListChoices(choices)
           << "\n";
    }
    if (as_json_) {
      const nlohmann::ordered_json whole = {{"series", all_}};
      out_ << whole.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << "\n";
    } else if (newest_) {
      const std::string ago = FormatSpan(std::max<int64_t>(NowMs() - newest_->time_ms, 0));
      out_ << "The last moment that can be restored is " << Describe(*newest_)
           << (newest_->time_ms == 0 ? "" : ", " + ago + " ago") << ".\n";
    } else if (has_locked_series_) {
      out_ << "What can be restored is unknown until the backup can be read.\n";
    } else {
      out_ << "Nothing can be restored.\n";
    }
    return has_faults_ ? kExitFailed : kExitOk;
  }

 private:
  std::ostream& out_;
  const bool as_json_;
  nlohmann::ordered_json all_ = nlohmann::ordered_json::array();
  std::optional<backup::Moment> newest_;
  bool has_faults_ = false;
  bool has_locked_series_ = false;
};

void AddComparison(Client* client, bool must_compare, const StatusOr<OwnSeries>& own,
                   BackupSource* source, backup::Verified* verified,
                   std::vector<std::string>* checks) {
  const StatusOr<std::string> compared = [&]() -> StatusOr<std::string> {
    RAFTKV_RETURN_IF_ERROR(own.status());
    if (verified->state == nullptr) return Status(Code::kNotFound, "nothing was restored");
    if (!own->IsOwn(verified->state->series())) {
      return Status(Code::kFailedPrecondition, "this is the backup of another cluster");
    }
    return CompareWithCluster(client, source, verified->state.get());
  }();
  if (compared.ok()) return checks->push_back(*compared);
  const bool has_differed = compared.status().code() == Code::kCorruption;
  std::vector<std::string>& lines =
      has_differed || must_compare ? verified->survey.faults : *checks;
  lines.push_back((has_differed ? "" : "NOT compared with the running cluster: ") +
                  compared.status().message());
}

Status WriteBackupToStandardOutput(store::SnapshotSource* snapshot) {
  BackupPipe pipe(STDOUT_FILENO);
  RAFTKV_RETURN_IF_ERROR(store::WriteSnapshotFile(snapshot, [&pipe](std::string_view piece) {
    pipe.Write(piece);
    pipe.Settle(0);
    return pipe.status();
  }));
  return pipe.Finish();
}

// Rebuilds the target, gives it to `use`, and returns its moment.
StatusOr<backup::Moment> WithRebuiltState(
    const Output& output, const BackupSourceFlags& flags, const backup::Target& target,
    const std::function<Status(store::SnapshotSource*)>& use) {
  RAFTKV_ASSIGN_OR_RETURN(const auto source, BackupSource::Open(flags, output));
  RAFTKV_ASSIGN_OR_RETURN(const auto state, source->Rebuild(target, "--to"));
  if (source->Choices().size() > 1) {
    *output.err << "raftkvctl: this is " << backup::DescribeSeries(state->series()) << "\n";
  }
  const backup::Moment moment = state->moment();
  if (!target.time_ms && !target.revision) {
    *output.err << "raftkvctl: the backup ends at " << FormatMoment(state->last_moment().time_ms)
                << "; later writes are not in it\n";
  }
  const Progress progress("writing the restored state");
  RAFTKV_ASSIGN_OR_RETURN(const auto snapshot, state->ToSnapshot());
  RAFTKV_RETURN_IF_ERROR(use(snapshot.get()));
  return moment;
}

StatusOr<std::string> RestoreToDirectory(const Output& output, BackupSourceFlags source,
                                         const backup::Target& target,
                                         const BackupRestoreFlags& flags) {
  const std::string data_dir = flags.data_dir.empty() ? flags.name + ".raftkv" : flags.data_dir;
  RAFTKV_ASSIGN_OR_RETURN(const store::RestoreOptions options, NewClusterOptions(flags, data_dir));
  // That disk is sure to be meant for this much data.
  if (source.scratch_dir.empty()) source.scratch_dir = RestoreScratchIn(data_dir);
  const auto restore = [&options](store::SnapshotSource* snapshot) {
    return store::RestoreFrom(snapshot, options);
  };
  backup::Moment moment;
  RAFTKV_RETURN_IF_ERROR(MakeNewDirectory(data_dir, [&]() -> Status {
    RAFTKV_ASSIGN_OR_RETURN(moment, WithRebuiltState(output, source, target, restore));
    return Status::Ok();
  }));
  PrintResult(output, {{"restored", true},
                       {"data_dir", data_dir},
                       {"revision", moment.revision},
                       {"time_ms", moment.time_ms},
                       {"member_id", options.identity.node.value()},
                       {"cluster_id", options.identity.cluster.value()}});
  std::string text = "restored revision " + std::to_string(moment.revision) + ", last changed " +
                     FormatMoment(moment.time_ms) + ", into " + data_dir + "; ";
  // "1h ago" and "the newest" mean something else a minute later.
  if (flags.initial_cluster.contains(',') && !target.revision) {
    text += "all members need the same state, so give the others --to '" +
            FormatMoment(moment.time_ms) + "'; ";
  }
  return text + HowToStart(flags, data_dir);
}

// The backup's files are in the folders of its series, so a file beside those may be replaced.
Status CheckKeepsBackup(const BackupSourceFlags& source, const std::string& path) {
  std::vector<std::string> inputs = source.NamedFiles();
  std::error_code error;
  const std::filesystem::path folder = std::filesystem::canonical(path, error).parent_path();
  if (!std::filesystem::equivalent(folder, source.place.place, error))
    inputs.push_back(source.place.place);
  return CheckKeepsInputs("--out", path, inputs);
}

StatusOr<std::string> RestoreToFile(const Output& output, const BackupSourceFlags& source,
                                    const backup::Target& target, const std::string& path) {
  backup::Moment moment;
  if (IsStandardOutput(path)) {
    RAFTKV_RETURN_IF_ERROR(CheckStandardOutputTakesBackup());
    RAFTKV_ASSIGN_OR_RETURN(moment,
                            WithRebuiltState(output, source, target, WriteBackupToStandardOutput));
  } else {
    RAFTKV_RETURN_IF_ERROR(CheckKeepsBackup(source, path));
    RAFTKV_RETURN_IF_ERROR(WriteOutputFile(path, [&](NewFile* file) -> Status {
      const auto write = [file](store::SnapshotSource* snapshot) {
        return store::WriteSnapshotFile(snapshot, std::bind_front(&NewFile::Write, file));
      };
      RAFTKV_ASSIGN_OR_RETURN(moment, WithRebuiltState(output, source, target, write));
      return Status::Ok();
    }));
    PrintResult(output, {{"restored", true},
                         {"file", path},
                         {"revision", moment.revision},
                         {"time_ms", moment.time_ms}});
  }
  return "wrote revision " + std::to_string(moment.revision) + ", last changed " +
         FormatMoment(moment.time_ms) + ", to " +
         (IsStandardOutput(path) ? "standard output" : path);
}

}  // namespace

int RunBackupList(const Output& output, const BackupSourceFlags& flags, bool as_json) {
  const auto source = BackupSource::Open(flags, output);
  if (!source.ok()) return FailBy(output, "backup list", source.status());
  SeriesPrinter printer(output, as_json);
  for (const backup::Series& series : (*source)->catalog()) {
    const StatusOr<backup::Survey> survey = backup::SurveySeries((*source)->place(), series);
    if (!survey.ok()) return FailBy(output, "backup list", survey.status());
    printer.Add(series, *survey);
  }
  const int code = printer.Finish((*source)->Choices());
  const Status whole = (*source)->CheckIsNotHalfCopied();
  return whole.ok() ? code : FailBy(output, "backup list", whole);
}

int RunBackupVerify(Client* client, bool must_compare, const Output& output,
                    const BackupSourceFlags& flags, bool as_json) {
  const auto opened = BackupSource::Open(flags, output);
  if (!opened.ok()) return FailBy(output, "backup verify", opened.status());
  BackupSource& source = **opened;
  const StatusOr<OwnSeries> own =
      client != nullptr ? OwnSeries::Ask(client, source.catalog()) : OwnSeries();
  std::string to_compare = source.catalog().back().name;
  if (own.ok() && own->is_in_catalog()) {
    to_compare = own->newest().name;
    const size_t before = source.catalog().size();
    source.KeepOnly([&own](const auto& each) { return own->IsOwn(each) || own->IsAncestor(each); });
    if (const size_t others = before - source.catalog().size(); others > 0) {
      *output.err
          << "raftkvctl: " << others
          << " series of other histories are not verified; leave out --endpoints for those\n";
    }
  }
  SeriesPrinter printer(output, as_json);
  for (const backup::Series& series : source.catalog()) {
    const StatusOr<backup::RebuildOptions> options = source.NewStateOptions();
    StatusOr<backup::Verified> verified =
        options.ok() ? backup::VerifySeries(source.place(), series, *options) : options.status();
    if (!verified.ok()) return FailBy(output, "backup verify", verified.status());
    if (verified->has_expired && series.name != to_compare) continue;
    std::vector<std::string> checks;
    if (verified->state != nullptr) {
      checks.push_back("restored it; later full copies compared with the result: " +
                       std::to_string(verified->copies_compared));
    }
    if (client != nullptr && series.name == to_compare) {
      AddComparison(client, must_compare, own, &source, &*verified, &checks);
    }
    printer.Add(series, verified->survey, checks);
  }
  const int code = printer.Finish(source.Choices());
  const Status whole = source.CheckIsNotHalfCopied();
  if (!whole.ok()) return FailBy(output, "backup verify", whole);
  return printer.can_restore() ? code : kExitFailed;
}

int RunBackupNow(Client* client, const Output& output) {
  const Progress progress("the leader writes a full copy, and reads it back");
  raftkvpb::BackUpRequest request;
  request.set_id(RandomId());
  raftkvpb::BackUpResponse response;
  for (int pause_ms = 0; response.revision() == 0; pause_ms = std::min(pause_ms + 50, 2000)) {
    std::this_thread::sleep_for(std::chrono::milliseconds(pause_ms));
    const CallResult result = client->Read(
        Bind<raftkvpb::Recovery>(&raftkvpb::Recovery::Stub::BackUp, request, &response));
    if (result.code == grpc::StatusCode::UNIMPLEMENTED) {
      response.set_error("the server is etcd; use 'raftkvctl snapshot save'");
    } else if (result.verdict != Verdict::kDone) {
      return Report(result, "backup now", output);
    }
    if (!response.error().empty()) return Fail(output, "backup now", response.error(), kExitFailed);
  }
  PrintResult(output, {{"place", response.place()}, {"revision", response.revision()}},
              fmt::format("A full copy of revision {} is in {}, and was read back.\n",
                          response.revision(), response.place()));
  return kExitOk;
}

int RunBackupTakeOver(Client* client, const Output& output) {
  constexpr const char* kCommand = "backup take-over";
  const Progress progress("the leader checks that no other cluster writes to the former series");
  raftkvpb::BackUpRequest request;
  request.set_id(RandomId());
  request.set_takes_over(true);
  raftkvpb::BackUpResponse response;
  while (response.series_taken_over() == 0) {
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    const CallResult result = client->Read(
        Bind<raftkvpb::Recovery>(&raftkvpb::Recovery::Stub::BackUp, request, &response));
    if (result.verdict != Verdict::kDone) return Report(result, kCommand, output);
    if (!response.error().empty()) return Fail(output, kCommand, response.error(), kExitFailed);
  }
  PrintResult(output, {{"place", response.place()}, {"series", response.series_taken_over()}},
              fmt::format("This cluster now owns the {} series that it wrote to {} from its former "
                          "addresses.\n",
                          response.series_taken_over(), response.place()));
  return kExitOk;
}

int RunBackupRestore(const Output& output, const BackupSourceFlags& source,
                     const BackupRestoreFlags& flags) {
  std::error_code unreadable;  // which the restore then reports
  if (flags.keeps_existing &&
      std::filesystem::exists(datadir::DatabasePath(flags.data_dir), unreadable)) {
    *output.err << "raftkvctl: " << flags.data_dir << " has a node's data, which is kept\n";
    PrintResult(output, {{"restored", false}, {"data_dir", flags.data_dir}});
    return kExitOk;
  }
  const StatusOr<PastPoint> to = ParsePastPoint(flags.to, NowMs());
  if (!to.ok())
    return FailBy(output, "backup restore", InvalidArgument("--to: " + to.status().message()));
  const backup::Target target{to->time_ms, to->revision};
  const StatusOr<std::string> done = flags.out.empty()
                                         ? RestoreToDirectory(output, source, target, flags)
                                         : RestoreToFile(output, source, target, flags.out);
  if (!done.ok()) return FailBy(output, "backup restore", done.status());
  *output.err << "raftkvctl: " << *done << "\n";
  return kExitOk;
}

}  // namespace raftkv::tools::ctl
