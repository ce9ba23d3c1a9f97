// Serves etcd's KV service: proposes each request to the log, or reads the store. The gate has
// validated it.
#pragma once

#include "rpc.pb.h"
#include "server/api/quotas/quota_guard.h"
#include "server/api/read_lanes.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class KvApi {
 public:
  // Works like store::ApplyLoop::WhenCompacted.
  using WhenCompacted = std::function<void(int64_t revision, std::function<void(bool)> then)>;

  // Keeps the pointers, which must outlive this object.
  KvApi(RequestPath* path, store::KvStore* store, WhenCompacted when_compacted, ReadLanes* lanes,
        QuotaGuard* quotas)
      : path_(path),
        store_(store),
        when_compacted_(std::move(when_compacted)),
        lanes_(lanes),
        quotas_(quotas) {}

  void Range(etcdserverpb::RangeRequest request, const RequestContext& context,
             Done<Large<etcdserverpb::RangeResponse>> done);
  void Put(etcdserverpb::PutRequest request, const RequestContext& context,
           Done<Large<etcdserverpb::PutResponse>> done);
  void DeleteRange(etcdserverpb::DeleteRangeRequest request, const RequestContext& context,
                   Done<Large<etcdserverpb::DeleteRangeResponse>> done);
  void Txn(etcdserverpb::TxnRequest request, const RequestContext& context,
           Done<Large<etcdserverpb::TxnResponse>> done);
  void Compact(etcdserverpb::CompactionRequest request, const RequestContext& context,
               Done<etcdserverpb::CompactionResponse> done);

 private:
  // Proposes a change of the data, unless a member is known to be corrupt, or a quota has no room.
  template <typename Request, typename Response>
  void Write(store::CommandType type, const Request& request, const RequestContext& context,
             Done<Response> done);
  // Calls Write, unless the request deletes too many keys. They are counted in the lanes, because
  // there may be many.
  template <typename Request, typename Response>
  void WriteIfFew(store::CommandType type, Request request, const RequestContext& context,
                  Done<Response> done);

  RequestPath* const path_;
  store::KvStore* const store_;
  const WhenCompacted when_compacted_;
  ReadLanes* const lanes_;
  QuotaGuard* const quotas_;
};

}  // namespace raftkv::server
