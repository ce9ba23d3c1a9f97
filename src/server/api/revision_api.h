// Serves raftkv's service Revisions (proto/revisions.proto), and finishes a restore.
#pragma once

#include "common/ids/shared_history.h"
#include "revisions.pb.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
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
  // These two are linearizable reads.
  void At(raftkvpb::AtRequest request, const RequestContext& context,
          Done<raftkvpb::AtResponse> done);
  void Times(raftkvpb::TimesRequest request, const RequestContext& context,
             Done<raftkvpb::TimesResponse> done);
  void ParseTime(raftkvpb::ParseTimeRequest request, const RequestContext& context,
                 Done<raftkvpb::ParseTimeResponse> done);

 private:
  RequestPath* const path_;
  const store::KvStore* const store_;
  const SharedHistory* const history_;
};

}  // namespace raftkv::server
