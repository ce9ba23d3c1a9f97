// Serves raftkv's service Rules (proto/rules.proto).
#pragma once

#include "rules.pb.h"
#include "server/api/quotas/quota_guard.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class RulesApi {
 public:
  // Keeps the pointers, which must outlive this object.
  RulesApi(RequestPath* path, const store::KvStore* store, QuotaGuard* quotas)
      : path_(path), store_(store), quotas_(quotas) {}

  void Change(raftkvpb::RuleChange change, const RequestContext& context,
              Done<raftkvpb::RuleChangeResponse> done);
  void Quotas(raftkvpb::QuotasRequest request, const RequestContext& context,
              Done<raftkvpb::QuotasResponse> done);

 private:
  void Propose(raftkvpb::RuleChange change, const RequestContext& context,
               Done<raftkvpb::RuleChangeResponse> done);

  RequestPath* const path_;
  const store::KvStore* const store_;
  QuotaGuard* const quotas_;
};

}  // namespace raftkv::server
