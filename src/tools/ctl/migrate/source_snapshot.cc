#include "tools/ctl/migrate/source_snapshot.h"

#include <utility>

#include "tools/ctl/backup/backup_download.h"
#include "tools/support/progress.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::ctl {
namespace {

StatusOr<std::unique_ptr<etcd::Database>> FetchFromAnyMember(Side* source,
                                                             const std::string& scratch_dir,
                                                             std::ostream* out) {
  RAFTKV_ASSIGN_OR_RETURN(const auto scratch, MakeScratchFile(scratch_dir));
  std::string errors;
  for (const std::string& endpoint : source->options().endpoints) {
    // etcd takes a snapshot of whatever the member has. After a linearizable read it is up to date.
    etcdserverpb::RangeRequest range;
    range.set_key(kAllKeys);
    etcdserverpb::RangeResponse unused;
    const CallResult read = source->client()->Probe(
        endpoint, Bind<etcdserverpb::KV>(&etcdserverpb::KV::Stub::Range, range, &unused));
    if (read.verdict != Verdict::kDone) {
      errors += "; " + endpoint + ": " + read.error;
      continue;
    }
    const Download download =
        DownloadBackup(source->client(), endpoint, scratch.get(),
                       /*accepts_warning=*/false, /*wants_etcd_format=*/true, out);
    if (!download.disk.ok()) {
      return Status(Code::kIoError, "the " + source->name() +
                                        "'s snapshot can't be kept (see --scratch-dir): " +
                                        download.disk.message());
    }
    const bool has_no_such_call = download.call.code == grpc::StatusCode::UNIMPLEMENTED;
    if (has_no_such_call) return Status(Code::kUnimplemented, endpoint + " gives no snapshots");
    if (!download.warning.empty() || download.call.verdict != Verdict::kDone) {
      errors += "; " + endpoint + ": " +
                (download.warning.empty() ? download.call.error : download.warning);
      continue;
    }
    RAFTKV_ASSIGN_OR_RETURN(auto file,
                            etcd::InputFile::Open(scratch->path(), "the snapshot of " + endpoint));
    Progress shown("checking the snapshot");
    etcd::Progress progress(shown.Renamer(), nullptr);
    return etcd::Database::Open(std::move(file), etcd::DigestRule::kRequired, &progress);
  }
  return Status(Code::kUnavailable, "the " + source->name() + " gave no snapshot" + errors);
}

}  // namespace

StatusOr<std::unique_ptr<etcd::Database>> FetchSnapshot(Side* source,
                                                        const std::string& scratch_dir,
                                                        std::ostream* out) {
  for (;;) {
    auto snapshot = FetchFromAnyMember(source, scratch_dir, out);
    if (snapshot.status().code() != Code::kUnavailable || !source->WaitToRetry(snapshot.status()))
      return snapshot;
  }
}

}  // namespace raftkv::tools::ctl
