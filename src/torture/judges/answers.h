// Checks the form that an answer must have, whatever the keys hold. The linearizability checker
// can't do this, because it sees only keys and values.
#pragma once

#include <string>

#include "rpc.pb.h"

namespace raftkv::torture {

// These return what is wrong with the answer; empty if nothing is.
std::string WrongWith(const etcdserverpb::RangeRequest& request,
                      const etcdserverpb::RangeResponse& response);
std::string WrongWith(const etcdserverpb::DeleteRangeRequest& request,
                      const etcdserverpb::DeleteRangeResponse& response);
std::string WrongWith(const etcdserverpb::TxnRequest& request,
                      const etcdserverpb::TxnResponse& response);

}  // namespace raftkv::torture
