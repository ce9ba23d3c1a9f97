#include "tools/ctl/backup/cluster_comparison.h"

#include <fmt/core.h>

#include <chrono>
#include <memory>
#include <thread>

#include "monitor.grpc.pb.h"
#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl {
namespace {

// Waits until the series has all that the member had applied. Changes of users and leases count too,
// although they make no revision.
Status WaitUntilCurrent(Client* client, backup::Place* place, const std::string& name,
                        int64_t revision) {
  constexpr int64_t kSlackMs = 5000;
  RAFTKV_ASSIGN_OR_RETURN(
      auto report, CallRead<raftkvpb::Monitor>(client, &raftkvpb::Monitor::Stub::Report, {}));
  const double lag_s = (*report.mutable_metrics())["raftkv_backup_lag_limit_seconds"];
  const int64_t patience_ms = kSlackMs + static_cast<int64_t>(lag_s * 1000);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(patience_ms);
  const Progress progress("waiting for the backup to catch up with the cluster");
  for (int64_t first_seen_ms = 0;;) {
    RAFTKV_ASSIGN_OR_RETURN(const backup::Series series, backup::ReadMarks(place, name));
    RAFTKV_RETURN_IF_ERROR(series.latest_fault);
    const backup::Latest& latest = *series.latest;
    if (first_seen_ms == 0) first_seen_ms = latest.time_ms();
    // Format 1 does not record the applied index, but shows in each round that it is alive.
    const bool is_alive = series.mark_name.index >= Index(report.status().raftappliedindex()) ||
                          latest.time_ms() > first_seen_ms;
    if (is_alive && latest.revision >= revision) return Status::Ok();
    if (std::chrono::steady_clock::now() > deadline) {
      return {Code::kOutOfRange,
              fmt::format("the cluster has gone on, and is at revision {}, but this backup has "
                          "stopped at {}; run raftkvctl doctor",
                          revision, backup::Describe({latest.time_ms(), latest.revision}))};
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(patience_ms / 30));
  }
}

}  // namespace

StatusOr<std::string> CompareWithCluster(Client* client, BackupSource* source,
                                         backup::RebuiltState* restored) {
  const Progress progress("comparing with the cluster");
  etcdserverpb::HashKVResponse hashed;
  CallResult result;
  // The member that is asked may be a little behind the leader, which writes the backup.
  for (int tries = 0; hashed.hash_revision() < restored->state().revision(); ++tries) {
    if (tries == 5) {
      return Status(Code::kOutOfRange, result.endpoint + " has an older revision than the backup");
    }
    std::this_thread::sleep_for(tries * std::chrono::milliseconds(300));
    const etcdserverpb::HashKVRequest request;
    result = client->Read(Bind<etcdserverpb::Maintenance>(&etcdserverpb::Maintenance::Stub::HashKV,
                                                          request, &hashed));
    if (result.verdict != Verdict::kDone) return Status(Code::kUnavailable, result.error);
  }
  const int64_t revision = hashed.hash_revision();
  RAFTKV_RETURN_IF_ERROR(
      WaitUntilCurrent(client, source->place(), restored->series().name, revision));
  std::unique_ptr<backup::RebuiltState> anew;
  if (revision > restored->state().revision()) {
    RAFTKV_RETURN_IF_ERROR(restored->ListAgain());
    const Status advanced = restored->AdvanceTo({.revision = revision});
    if (advanced.code() != Code::kNotFound) RAFTKV_RETURN_IF_ERROR(advanced);
    if (!advanced.ok()) {
      // The retention is shorter than the time that this command has taken.
      RAFTKV_ASSIGN_OR_RETURN(const backup::RebuildOptions options, source->NewStateOptions());
      RAFTKV_ASSIGN_OR_RETURN(
          anew, backup::Rebuild(source->place(), {restored->series()}, {.revision = revision},
                                options, [](const std::string&) {}));
      restored = anew.get();
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::Hash own,
                          restored->state().HashAt(0, [] { return false; }));
  const std::string keys = "its keys at revision " + std::to_string(revision);
  if (own.hash == hashed.hash()) return keys + " equal those of the running cluster";
  return Status(Code::kCorruption, keys + " differ from those of " + result.endpoint);
}

}  // namespace raftkv::tools::ctl
