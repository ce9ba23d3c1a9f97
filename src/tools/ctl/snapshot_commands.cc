#include "tools/ctl/snapshot_commands.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "store/snapshot/restore.h"
#include "store/snapshot/snapshot_file.h"
#include "tools/ctl/backup_download.h"
#include "tools/ctl/call.h"
#include "tools/support/output_file.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

Status SyncDirectoryOf(const std::string& path) {
  const std::filesystem::path parent = std::filesystem::path(path).parent_path();
  const std::string directory = parent.empty() ? "." : parent.string();
  const int fd = open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return SystemError("open " + directory);
  const Status status = fsync(fd) == 0 ? Status::Ok() : SystemError("sync " + directory);
  close(fd);
  return status;
}

SnapshotSummary Summarize(const store::SnapshotFileInfo& info) {
  SnapshotSummary summary;
  summary.cluster_id = info.header.cluster.value();
  summary.revision = info.header.applied.revision;
  summary.keys = info.keys;
  summary.records = info.records;
  summary.bytes = info.bytes;
  summary.digest = info.digest;
  return summary;
}

}  // namespace

int RunSnapshotSave(Client* client, const Output& output, const std::string& path) {
  const StatusOr<OutputPlace> file = PlaceOutput(path);
  if (!file.ok()) return Fail(output, "snapshot save", file.status().message());
  const std::string& part = file->part;
  const RemovedOnSignal removed_on_signal(part);
  Download download;
  const auto& [result, disk, warning, info] = download;
  // An endpoint that warns of its snapshot is asked again only after all others.
  std::vector<std::string> endpoints = client->options().endpoints;
  const size_t first_tries = endpoints.size();
  for (size_t i = 0; i < endpoints.size(); ++i) {
    const std::string endpoint = endpoints[i];
    const bool accepts_warning = i >= first_tries || endpoints.size() == i + 1;
    download = DownloadBackup(client, endpoint, part, accepts_warning, output.err);
    if (!warning.empty() && !accepts_warning && disk.ok()) {
      endpoints.push_back(endpoint);
      continue;
    }
    if (result.verdict == Verdict::kDone || !disk.ok()) break;
    *output.err << "raftkvctl: snapshot save: " << endpoint << ": " << result.error << "\n";
  }
  const auto give_up = [&](const std::string& why) {
    unlink(part.c_str());
    return Fail(output, "snapshot save", why);
  };
  if (!disk.ok()) return give_up(disk.message());
  if (result.verdict != Verdict::kDone) return give_up("no endpoint gave a snapshot");
  if (!info.ok()) {
    return give_up("what " + result.endpoint +
                   " sent is not a whole snapshot: " + info.status().message());
  }
  if (std::rename(part.c_str(), file->path.c_str()) != 0) {
    return give_up(SystemError("rename to " + path).message());
  }
  if (const Status status = SyncDirectoryOf(file->path); !status.ok()) {
    return Fail(output, "snapshot save", status.message());
  }
  if (!warning.empty()) {
    *output.err << "raftkvctl: snapshot save: warning: " << result.endpoint << ": "
                << EscapeText(warning) << "\n";
  }
  *output.out << output.printer->SnapshotSaved(Summarize(*info), path);
  return kExitOk;
}

int RunSnapshotStatus(const Output& output, const std::string& path) {
  const StatusOr<store::SnapshotFileInfo> info = store::ReadSnapshotFile(path, nullptr);
  if (!info.ok()) return Fail(output, "snapshot status", info.status().message());
  *output.out << output.printer->SnapshotStatus(Summarize(*info));
  return kExitOk;
}

int RunSnapshotRestore(const Output& output, const RestoreFlags& flags) {
  constexpr const char* kCommand = "snapshot restore";
  const std::string data_dir = flags.data_dir.empty() ? flags.name + ".raftkv" : flags.data_dir;
  const StatusOr<store::RestoreOptions> options = NewClusterOptions(flags, data_dir);
  if (!options.ok()) return Fail(output, kCommand, options.status().message(), kExitUsage);
  if (const Status status = CheckNewDirectory(data_dir); !status.ok()) {
    return Fail(output, kCommand, status.message());
  }
  const StatusOr<store::SnapshotHeader> header = store::ReadSnapshotFileHeader(flags.path);
  if (!header.ok()) return Fail(output, kCommand, header.status().message());
  Status status = CheckNewCluster(header->cluster, options->identity.cluster, "the snapshot");
  store::SnapshotFileInfo info;
  if (status.ok()) {
    status = MakeNewDirectory(data_dir, [&]() -> Status {
      RAFTKV_ASSIGN_OR_RETURN(info, store::RestoreSnapshot(flags.path, *options));
      return Status::Ok();
    });
  }
  if (!status.ok()) return Fail(output, kCommand, status.message());
  *output.err << "raftkvctl: restored revision " << info.header.applied.revision << " ("
              << info.keys << " keys) into " << data_dir << " for member "
              << IdText(options->identity.node.value()) << " of cluster "
              << IdText(options->identity.cluster.value()) << "; " << HowToStart(flags, data_dir)
              << "\n";
  return kExitOk;
}

}  // namespace raftkv::tools::ctl
