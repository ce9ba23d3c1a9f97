// Finds the fault of an encoded transaction while it holds only one operation in memory at a time.
#pragma once

#include <optional>
#include <string_view>

#include "rpc.pb.h"

namespace raftkv::server {

// Returns a small transaction that CheckFields and store::Validate refuse with the same error as the
// encoded one. It can take that one's place, so that the other checks of a call, their order and the
// audit log need no special case.
//
// Returns nullopt if the transaction must be parsed whole: it is valid except perhaps for duplicate
// keys, or it is malformed, or it is encoded as no protobuf library would do it.
std::optional<etcdserverpb::TxnRequest> ExcerptOfInvalidTxn(std::string_view encoded, int ops_max);

}  // namespace raftkv::server
