#include "server/api/revision_api.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "common/formats/moment.h"
#include "store/copy_applier.h"
#include "store/mvcc/revision_clock.h"

namespace raftkv::server {

void RevisionApi::Raise(raftkvpb::RaiseRequest request, const RequestContext& context,
                        Done<etcdserverpb::CompactionResponse> done) {
  if (request.above() < 0 || request.above() > store::kRaisedRevisionMax) {
    done(InvalidArgument("raftkv: the revision can't be raised above " +
                         std::to_string(request.above())),
         {});
    return;
  }
  if (Status status = path_->CheckWritable(); !status.ok()) return done(std::move(status), {});
  raftkvpb::RaiseCommand raise;
  raise.set_revision(store::RevisionToGoOnAt(std::max(request.above(), store_->revision()),
                                             std::chrono::system_clock::now()));
  path_->Submit(store::CommandType::kRaiseRevision, raise, context, std::move(done));
}

void RevisionApi::Copy(raftkvpb::CopyRequest request, const RequestContext& context,
                       Done<etcdserverpb::CompactionResponse> done) {
  Admission::Growth growth{.leases = static_cast<uint64_t>(request.leases_size())};
  const auto add_puts = [&growth](const raftkvpb::CopiedRevision& revision) {
    for (const raftkvpb::CopiedChange& change : revision.changes())
      if (change.version() != 0) growth.AddVersion(change);
  };
  add_puts(request.part_changes());
  std::ranges::for_each(request.revisions(), add_puts);
  Status status = store::ValidateCopy(request);
  if (status.ok()) status = path_->CheckWritable();
  if (!status.ok()) return done(std::move(status), {});
  path_->Admit(growth, std::move(request), context, std::move(done), [this](auto&&... call) {
    path_->Submit(store::CommandType::kCopy, std::forward<decltype(call)>(call)...);
  });
}

void RevisionApi::ProtectCopy(raftkvpb::ProtectCopyRequest request, const RequestContext& context,
                              Done<etcdserverpb::CompactionResponse> done) {
  path_->Submit(store::CommandType::kProtectCopy, request, context, std::move(done));
}

StatusOr<raftkvpb::AtResponse> RevisionApi::At(const raftkvpb::AtRequest& request) const {
  RAFTKV_ASSIGN_OR_RETURN(const auto times, store_->ReadTimes());
  RAFTKV_ASSIGN_OR_RETURN(const store::RevisionAtTime found, times->At(request.time_ms()));
  // Between a survivor's last write and its recovery, the cluster may have made writes that it missed.
  const ClusterHistory history = history_->Get();
  for (const HistoryBranch& branch : history.ancestors) {
    const bool was_only_voter =
        branch.cluster == history.cluster && found.revision != store_->applied().bumped_to;
    if (request.time_ms() >= branch.time_ms || was_only_voter) continue;
    const StatusOr<store::RevisionAtTime> last = times->At(branch.time_ms);
    if (!last.ok() || last->revision != found.revision) continue;
    return Status(
        Code::kOutOfRange,
        "raftkv: the cluster was recovered after that time, and may lack the writes before it");
  }
  raftkvpb::AtResponse response;
  response.mutable_header()->set_revision(times->revision());
  response.set_revision(found.revision);
  response.set_time_ms(found.time_ms);
  response.set_is_estimate(found.is_estimate);
  return response;
}

StatusOr<raftkvpb::TimesResponse> RevisionApi::Times(const raftkvpb::TimesRequest& request) const {
  RAFTKV_ASSIGN_OR_RETURN(const auto times, store_->ReadTimes());
  raftkvpb::TimesResponse response;
  response.mutable_header()->set_revision(times->revision());
  for (const int64_t revision : request.revisions()) {
    RAFTKV_ASSIGN_OR_RETURN(const int64_t time_ms, times->TimeOf(revision));
    response.add_times_ms(time_ms);
  }
  return response;
}

StatusOr<raftkvpb::ParseTimeResponse> RevisionApi::ParseTime(
    const raftkvpb::ParseTimeRequest& request) const {
  const std::string zone = request.time_zone().empty() ? "UTC" : request.time_zone();
  RAFTKV_ASSIGN_OR_RETURN(const int64_t time_ms, ParseMoment(request.text(), NowMs(), zone));
  raftkvpb::ParseTimeResponse response;
  response.set_time_ms(time_ms);
  return response;
}

}  // namespace raftkv::server
