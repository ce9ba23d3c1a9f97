// Checks whether a user may make a request about keys. The rules are etcd's.
//
// The member that receives a request calls these functions, and so does every replica that applies
// it. They check everything in the request, including nested transactions. Only rights to the keys
// of a lease are checked elsewhere (rights_applier.h).
#pragma once

#include "common/status.h"
#include "rpc.pb.h"
#include "store/rights/auth_state.h"

namespace raftkv::store {

// Return OK if `rights` allow the request, else ErrPermissionDenied. The ranges are checked as they
// were sent.
Status Authorize(const Rights& rights, const etcdserverpb::RangeRequest& request);
Status Authorize(const Rights& rights, const etcdserverpb::PutRequest& request);
Status Authorize(const Rights& rights, const etcdserverpb::DeleteRangeRequest& request);
// Checks both branches of the transaction, whichever will run.
Status Authorize(const Rights& rights, const etcdserverpb::TxnRequest& request);
Status Authorize(const Rights& rights, const etcdserverpb::WatchCreateRequest& request);

}  // namespace raftkv::store
