#include "tools/ctl/migrate/revision_writer.h"

#include <string>
#include <utility>

#include "common/errors/reason.h"
#include "revisions.grpc.pb.h"

namespace raftkv::tools::ctl {
namespace {

// Well below the default of --max-request-bytes.
constexpr size_t kCopyBytesMax = 512 << 10;

}  // namespace

StatusOr<int64_t> AskHowFarCopied(Side* target, uint64_t source) {
  raftkvpb::CopyRequest request;
  request.set_source(source);
  RAFTKV_ASSIGN_OR_RETURN(const auto response,
                          target->Call(&raftkvpb::Revisions::Stub::Copy, request));
  return response.header().revision();
}

Status RevisionWriter::Protect() {
  raftkvpb::ProtectCopyRequest request;
  request.set_source(source_);
  return target_->Call(&raftkvpb::Revisions::Stub::ProtectCopy, request).status();
}

raftkvpb::CopiedChange ToCopiedChange(mvccpb::KeyValue* kv, bool is_deletion) {
  raftkvpb::CopiedChange change;
  change.set_key(std::move(*kv->mutable_key()));
  if (is_deletion) return change;
  change.set_version(kv->version());
  change.set_create_revision(kv->create_revision());
  change.set_lease(kv->lease());
  change.set_value(std::move(*kv->mutable_value()));
  return change;
}

Status RevisionWriter::Add(int64_t revision, raftkvpb::CopiedChange change) {
  if (revision <= copied_) return Status::Ok();
  if (revision != open_.revision()) RAFTKV_RETURN_IF_ERROR(EndRevision());
  const size_t bytes = change.ByteSizeLong() + 4;
  if (open_bytes_ > 0 && open_bytes_ + bytes > kCopyBytesMax) RAFTKV_RETURN_IF_ERROR(SendPart());
  open_.set_revision(revision);
  *open_.add_changes() = std::move(change);
  open_bytes_ += bytes;
  return Status::Ok();
}

Status RevisionWriter::SendPart() {
  RAFTKV_RETURN_IF_ERROR(Send(&gathered_));
  raftkvpb::CopyRequest request;
  request.set_part(++open_parts_);
  *request.mutable_part_changes() = std::exchange(open_, {});
  open_bytes_ = 0;
  return Send(&request);
}

Status RevisionWriter::EndRevision() {
  if (open_.revision() == 0) return Status::Ok();
  if (gathered_bytes_ + open_bytes_ > kCopyBytesMax) RAFTKV_RETURN_IF_ERROR(Send(&gathered_));
  if (open_parts_ > 0) gathered_.set_parts_before(std::exchange(open_parts_, 0));
  gathered_bytes_ += std::exchange(open_bytes_, 0) + 16;
  *gathered_.add_revisions() = std::exchange(open_, {});
  return Status::Ok();
}

Status RevisionWriter::Flush() {
  RAFTKV_RETURN_IF_ERROR(EndRevision());
  return Send(&gathered_);
}

Status RevisionWriter::FlushToCompactRevision() {
  RAFTKV_RETURN_IF_ERROR(Flush());
  if (copied_ >= compact_revision_) return Status::Ok();
  open_.set_revision(compact_revision_);
  return Flush();
}

Status RevisionWriter::Finish(const std::map<int64_t, int64_t>& leases) {
  constexpr int kLeasesPerCall = 25'000;
  raftkvpb::CopyRequest request;
  for (const auto& [id, ttl] : leases) {
    etcdserverpb::LeaseGrantRequest* const lease = request.add_leases();
    lease->set_id(id);
    lease->set_ttl(ttl);
    if (request.leases_size() == kLeasesPerCall) RAFTKV_RETURN_IF_ERROR(Send(&request));
  }
  // Until this call is applied, a lease that expires spoils the copy. So it comes with the last ones.
  request.set_finish(true);
  return Send(&request);
}

// Empties `request`.
Status RevisionWriter::Send(raftkvpb::CopyRequest* request) {
  if (request->ByteSizeLong() == 0) return Status::Ok();
  const auto& revisions = request->revisions();
  const int64_t last = revisions.empty() ? copied_ : revisions.rbegin()->revision();
  request->set_source(source_);
  request->set_after(copied_);
  request->set_compact_revision(compact_revision_);
  // Only the last call can't simply be repeated.
  const auto response = request->finish()
                            ? target_->CallOnce(&raftkvpb::Revisions::Stub::Copy, *request)
                            : target_->Call(&raftkvpb::Revisions::Stub::Copy, *request);
  const Reason reason = response.status().reason();
  if (reason == Reason::kRequestTooLarge || reason == Reason::kMessageTooLarge) {
    return response.status().WithMessage(
        response.status().message() + "; a value needs a --max-request-bytes of " +
        std::to_string(request->ByteSizeLong()) + " at the target");
  }
  RAFTKV_RETURN_IF_ERROR(response.status());
  if (response->header().revision() != last) {
    return {Code::kUnavailable, "the target is at revision " +
                                    std::to_string(response->header().revision()) + " instead of " +
                                    std::to_string(last) + "; does another migration run?"};
  }
  copied_ = last;
  request->Clear();
  gathered_bytes_ = 0;
  return Status::Ok();
}

}  // namespace raftkv::tools::ctl
