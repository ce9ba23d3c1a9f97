// Checks requests by the rules that need no state. The node that receives a request runs these
// checks before it proposes anything. The rules and the error texts are etcd's.
#pragma once

#include <string_view>

#include "common/status.h"
#include "rpc.pb.h"

namespace raftkv::store {

inline constexpr int kTxnOpsMax = 128;  // etcd's --max-txn-ops default
// How many levels of transactions there may be within one. Each adds two levels of messages to the
// answer, and protobuf writes at most 64 as JSON. This limit is ours, not etcd's.
inline constexpr int kTxnNestingMax = 25;

Status Validate(const etcdserverpb::RangeRequest& request);
Status Validate(const etcdserverpb::PutRequest& request);
Status Validate(const etcdserverpb::DeleteRangeRequest& request);
// Checks a transaction, including the duplicate-key rule over all nested branches (put+put and
// put+delete of one key), and that no range in the transaction is at a negative revision
// (ErrCompacted).
Status Validate(const etcdserverpb::TxnRequest& request, int ops_max = kTxnOpsMax);

// Checks a whole encoded command (src/store/records/command.h): header, body and the rules above,
// so that applying it can't end the process. Use this for commands that another node received from
// a client; that node has checked their size. Returns kCorruption when the command can't be read,
// and kInvalidArgument when it breaks a rule.
Status ValidateCommand(std::string_view payload);

// Returns whether the transaction changes nothing, whatever its compares say. Such a transaction
// can be served as a read, after a ReadIndex.
bool IsReadOnly(const etcdserverpb::TxnRequest& request);
// Returns whether the transaction has ranges and every one asks for a serializable read. (etcd also
// treats a transaction with only compares as serializable, although its client never said that
// stale compares are acceptable.)
bool IsSerializable(const etcdserverpb::TxnRequest& request);

}  // namespace raftkv::store
