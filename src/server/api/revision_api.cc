#include "server/api/revision_api.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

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
  if (Status status = alarms_->CheckWrite(); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  raftkvpb::RaiseCommand raise;
  raise.set_revision(store::RevisionToGoOnAt(std::max(request.above(), store_->revision()),
                                             std::chrono::system_clock::now()));
  path_->Submit(store::CommandType::kRaiseRevision, raise, context, std::move(done));
}

void RevisionApi::Copy(raftkvpb::CopyRequest request, const RequestContext& context,
                       Done<etcdserverpb::CompactionResponse> done) {
  Status status = store::ValidateCopy(request);
  if (status.ok()) status = alarms_->CheckWrite();
  if (!status.ok()) {
    done(std::move(status), {});
    return;
  }
  path_->Submit(store::CommandType::kCopy, request, context, std::move(done));
}

void RevisionApi::RaiseIfRestored() {
  if (store_->applied().awaits_raise) path_->Barrier([](const Status& /*status*/) {});
}

}  // namespace raftkv::server
