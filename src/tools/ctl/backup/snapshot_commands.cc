#include "tools/ctl/backup/snapshot_commands.h"

#include <unistd.h>

#include <filesystem>

#include "common/errors/wire_texts.h"
#include "datadir/open.h"
#include "etcd/import.h"
#include "store/snapshot/restore.h"
#include "store/snapshot/snapshot_file.h"
#include "tools/ctl/backup/backup_download.h"
#include "tools/ctl/call.h"
#include "tools/ctl/quotas/quota_report.h"
#include "tools/support/backup_file.h"
#include "tools/support/output_file.h"
#include "tools/support/progress.h"
#include "tools/support/scratch.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

SnapshotSummary Summarize(const store::SnapshotFileInfo& info) {
  SnapshotSummary summary;
  summary.cluster_id = info.header.cluster.value();
  summary.revision = info.header.applied.revision;
  summary.keys = info.keys;
  summary.records = info.records;
  summary.bytes = info.bytes;
  summary.digest = info.digest;
  for (const char byte : info.digest.substr(0, 4)) {
    summary.hash = summary.hash << 8 | static_cast<uint8_t>(byte);
  }
  return summary;
}

StatusOr<SnapshotSummary> CheckEtcdFile(const Output& output, const std::string& path,
                                        etcd::DigestRule rule, const std::string& scratch_parent) {
  Progress shown("reading the snapshot");
  etcd::Progress progress(shown.Renamer(), nullptr);
  RAFTKV_ASSIGN_OR_RETURN(const auto database, etcd::OpenDatabase(path, rule, &progress));
  RAFTKV_ASSIGN_OR_RETURN(const auto scratch, ScratchDirectory::Make(scratch_parent));
  RAFTKV_ASSIGN_OR_RETURN(const store::SnapshotFileInfo info,
                          etcd::Examine(*database, scratch->path(), &progress));
  if (!database->facts().has_digest) {
    *output.err << "raftkvctl: warning: " << path
                << " has no SHA-256 at its end, so damage within its values can't be noticed\n";
  }
  SnapshotSummary summary = Summarize(info);
  summary.hash = database->facts().hash;
  return summary;
}

StatusOr<SnapshotSummary> CheckFile(const Output& output, const std::string& path,
                                    bool skips_hash_check) {
  RAFTKV_ASSIGN_OR_RETURN(const etcd::FileKind kind, etcd::KindOfFile(path));
  if (kind == etcd::FileKind::kEtcdDatabase) {
    return CheckEtcdFile(
        output, path, skips_hash_check ? etcd::DigestRule::kIfPresent : etcd::DigestRule::kRequired,
        "");
  }
  RAFTKV_ASSIGN_OR_RETURN(const store::SnapshotFileInfo info, CheckBackupFile(path));
  return Summarize(info);
}

StatusOr<SnapshotSummary> CheckDownload(const Output& output, const Download& download,
                                        const std::string& path) {
  if (download.is_etcd_format) {
    // A backup job may be able to write nowhere else.
    const std::filesystem::path beside = std::filesystem::absolute(path).parent_path();
    return CheckEtcdFile(output, path, etcd::DigestRule::kRequired, beside);
  }
  RAFTKV_RETURN_IF_ERROR(download.info.status());
  return Summarize(*download.info);
}

void NoteQuotasLeftOut(Client* client, const Output& output) {
  const auto quotas = AskQuotasOfMember(client);
  if (!quotas.ok() || quotas->quotas().empty()) return;
  *output.err << "note: etcd has no quotas on prefixes or limits on clients, and leaves them out "
                 "when it restores this file; raftkv restores them\n";
}

Status RestoreOwnFile(const RestoreFlags& flags, const std::string& data_dir,
                      const store::RestoreOptions& options, store::SnapshotFileInfo* info) {
  RAFTKV_ASSIGN_OR_RETURN(const auto header, store::ReadSnapshotFileHeader(flags.path));
  return MakeNewDirectory(data_dir, [&]() -> Status {
    RAFTKV_ASSIGN_OR_RETURN(*info, RestoreBackupFile(flags.path, header, options));
    return Status::Ok();
  });
}

Status RestoreEtcdFile(const RestoreFlags& flags, const std::string& data_dir,
                       store::RestoreOptions options, store::SnapshotFileInfo* info) {
  Progress shown("reading the snapshot");
  etcd::Progress progress(shown.Renamer(), nullptr);
  const auto rule =
      flags.skip_hash_check ? etcd::DigestRule::kIgnored : etcd::DigestRule::kRequired;
  RAFTKV_ASSIGN_OR_RETURN(const auto database, etcd::OpenDatabase(flags.path, rule, &progress));
  // With etcdutl, --bump-revision 0 keeps the key history too.
  if (!database->is_own() && options.revision_bump == 0) {
    options.mark_compacted = flags.asks_to_mark_compacted;
  }
  return MakeNewDirectory(data_dir, [&]() -> Status {
    RAFTKV_ASSIGN_OR_RETURN(*info, etcd::Import(*database, options, &progress));
    return Status::Ok();
  });
}

// etcd gives a snapshot without asking its leader, and does not say so. Returns "" if a read shows
// that the endpoint is part of a majority.
std::string AskWhyEtcdMayBeStale(Client* client, const std::string& endpoint) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  etcdserverpb::RangeResponse response;
  const CallResult result = client->Probe(
      endpoint, Bind<etcdserverpb::KV>(&etcdserverpb::KV::Stub::Range, request, &response));
  if (result.code != grpc::StatusCode::UNAVAILABLE &&
      result.code != grpc::StatusCode::DEADLINE_EXCEEDED)
    return "";
  // A learner refuses all reads. Only raftkv's gives a snapshot, and it warns by itself.
  if (ReasonOfText(result.error) == Reason::kLearnerUnsupported) return "";
  return "no majority confirmed that this member is up to date (" + result.error + ")";
}

// Calls `fetch` for one endpoint after the other, until one gives a backup or the target fails.
Download AskEndpoints(Client* client, const Output& output, const SaveFlags& flags,
                      const std::function<Download(const std::string&, bool)>& fetch) {
  Download download;
  // An endpoint that warns of its snapshot is asked again only after all others.
  std::vector<std::string> endpoints = client->options().endpoints;
  const size_t first_tries = endpoints.size();
  bool has_refused = false;
  for (size_t i = 0; i < endpoints.size(); ++i) {
    const std::string endpoint = endpoints[i];
    const bool accepts_warning =
        flags.allows_stale && (i >= first_tries || endpoints.size() == i + 1);
    download = fetch(endpoint, accepts_warning);
    if (download.call.verdict == Verdict::kDone && download.is_etcd_format &&
        download.warning.empty())
      download.warning = AskWhyEtcdMayBeStale(client, endpoint);
    if (!download.warning.empty() && !accepts_warning && download.disk.ok()) {
      if (flags.allows_stale) {
        endpoints.push_back(endpoint);
        continue;
      }
      has_refused = true;
      download.call = {.error = EscapeText(download.warning)};
    }
    if (download.call.verdict == Verdict::kDone || !download.disk.ok()) return download;
    *output.err << "raftkvctl: snapshot save: " << endpoint << ": " << download.call.error << "\n";
  }
  download.call.error = has_refused ? "no endpoint gave a current snapshot, so nothing was saved. "
                                      "To save what such a member has, add --allow-stale"
                                    : "no endpoint gave a snapshot";
  return download;
}

void PassOnWarning(const Output& output, const Download& download) {
  if (download.warning.empty()) return;
  *output.err << "raftkvctl: snapshot save: warning: " << download.call.endpoint << ": "
              << EscapeText(download.warning) << "\n";
}

// Needs no disk, so that it works in a container whose file system is read-only.
int SaveToStandardOutput(Client* client, const Output& output, const SaveFlags& flags) {
  if (const Status status = CheckStandardOutputTakesBackup(); !status.ok()) {
    return Fail(output, "snapshot save", status.message(), kExitUsage);
  }
  BackupPipe pipe(STDOUT_FILENO);
  const Download download =
      AskEndpoints(client, output, flags, [&](const std::string& endpoint, bool accepts_warning) {
        return DownloadBackupTo(client, endpoint, &pipe, "the snapshot of " + endpoint,
                                accepts_warning, flags.wants_etcd_format, output.err);
      });
  Status status = download.disk;
  if (status.ok() && download.call.verdict != Verdict::kDone) {
    status = {Code::kUnavailable, download.call.error};
  }
  if (status.ok()) status = download.info.status();
  if (status.ok()) status = pipe.Finish();
  if (!status.ok()) {
    return Fail(output, "snapshot save",
                status.message() + (pipe.sent_bytes() > 0 ? "; discard what was written" : ""));
  }
  PassOnWarning(output, download);
  *output.err << "Snapshot of " << HumanBytes(pipe.sent_bytes()) << " written to standard output\n";
  return kExitOk;
}

}  // namespace

int RunSnapshotSave(Client* client, const Output& output, const std::string& path,
                    const SaveFlags& flags) {
  if (IsStandardOutput(path)) return SaveToStandardOutput(client, output, flags);
  Download download;
  StatusOr<SnapshotSummary> summary = SnapshotSummary();
  const Status saved = WriteOutputFile(path, [&](NewFile* file) -> Status {
    download =
        AskEndpoints(client, output, flags, [&](const std::string& endpoint, bool accepts_warning) {
          return DownloadBackup(client, endpoint, file, accepts_warning, flags.wants_etcd_format,
                                output.err);
        });
    RAFTKV_RETURN_IF_ERROR(download.disk);
    if (download.call.verdict != Verdict::kDone) return {Code::kUnavailable, download.call.error};
    summary = CheckDownload(output, download, file->path());
    if (summary.ok()) return Status::Ok();
    const Status& fault = summary.status();
    std::string about = download.call.endpoint;
    if (fault.code() == Code::kCorruption)
      about = "what " + about + " sent is not a whole snapshot";
    return fault.WithMessage(about + ": " + fault.message());
  });
  if (!saved.ok()) return Fail(output, "snapshot save", saved.message());
  if (download.is_etcd_format) NoteQuotasLeftOut(client, output);
  PassOnWarning(output, download);
  *output.out << output.printer->SnapshotSaved(*summary, path);
  return kExitOk;
}

int RunSnapshotStatus(const Output& output, const std::string& path, bool skips_hash_check) {
  const StatusOr<SnapshotSummary> summary = CheckFile(output, path, skips_hash_check);
  if (!summary.ok()) return Fail(output, "snapshot status", summary.status().message());
  *output.out << output.printer->SnapshotStatus(*summary);
  return kExitOk;
}

int RunSnapshotRestore(const Output& output, const RestoreFlags& flags) {
  constexpr const char* kCommand = "snapshot restore";
  const std::string data_dir = flags.data_dir.empty() ? flags.name + ".raftkv" : flags.data_dir;
  StatusOr<store::RestoreOptions> options = NewClusterOptions(flags, data_dir);
  if (!options.ok()) return Fail(output, kCommand, options.status().message(), kExitUsage);
  std::error_code unreadable;  // which the restore then reports
  if (flags.keeps_existing &&
      std::filesystem::exists(datadir::DatabasePath(data_dir), unreadable)) {
    *output.err << "raftkvctl: " << data_dir << " has a node's data, which is kept\n";
    PrintResult(output, {{"restored", false}, {"data_dir", data_dir}});
    return kExitOk;
  }
  if (const Status status = CheckNewDirectory(data_dir); !status.ok()) {
    return Fail(output, kCommand, status.message());
  }
  if (flags.asks_to_mark_compacted) options->mark_compacted = true;
  const StatusOr<etcd::FileKind> kind = etcd::KindOfFile(flags.path);
  if (!kind.ok()) return Fail(output, kCommand, kind.status().message());
  store::SnapshotFileInfo info;
  const Status status = *kind == etcd::FileKind::kEtcdDatabase
                            ? RestoreEtcdFile(flags, data_dir, *options, &info)
                            : RestoreOwnFile(flags, data_dir, *options, &info);
  if (!status.ok()) return Fail(output, kCommand, status.message());
  *output.err << "raftkvctl: restored revision " << info.header.applied.revision << " ("
              << info.keys << " keys) into " << data_dir << " for member "
              << IdText(options->identity.node.value()) << " of cluster "
              << IdText(options->identity.cluster.value()) << "; " << HowToStart(flags, data_dir)
              << "\n";
  PrintResult(output, {{"restored", true},
                       {"data_dir", data_dir},
                       {"revision", info.header.applied.revision},
                       {"keys", info.keys},
                       {"member_id", options->identity.node.value()},
                       {"cluster_id", options->identity.cluster.value()}});
  return kExitOk;
}

}  // namespace raftkv::tools::ctl
