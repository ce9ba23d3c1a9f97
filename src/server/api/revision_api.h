// Serves raftkv's service Revisions (proto/revisions.proto), and finishes a restore.
#pragma once

#include "common/ids/shared_history.h"
#include "revisions.pb.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe. They don't block unless their comment says so.
class RevisionApi {
 public:
  // Keeps the pointers, which must outlive this object.
  RevisionApi(RequestPath* path, const store::KvStore* store, const SharedHistory* history)
      : path_(path), store_(store), history_(history) {}

  void Raise(raftkvpb::RaiseRequest request, const RequestContext& context,
             Done<etcdserverpb::CompactionResponse> done);
  void Copy(raftkvpb::CopyRequest request, const RequestContext& context,
            Done<etcdserverpb::CompactionResponse> done);
  void ProtectCopy(raftkvpb::ProtectCopyRequest request, const RequestContext& context,
                   Done<etcdserverpb::CompactionResponse> done);
  // These may wait for the disk.
  StatusOr<raftkvpb::AtResponse> At(const raftkvpb::AtRequest& request) const;
  StatusOr<raftkvpb::TimesResponse> Times(const raftkvpb::TimesRequest& request) const;
  StatusOr<raftkvpb::ParseTimeResponse> ParseTime(const raftkvpb::ParseTimeRequest& request) const;

 private:
  RequestPath* const path_;
  const store::KvStore* const store_;
  const SharedHistory* const history_;
};

}  // namespace raftkv::server
