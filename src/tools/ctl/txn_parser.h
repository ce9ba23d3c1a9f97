// Parses etcdctl's text form of a transaction:
//
//   mod("k") > "0"          compares, one a line: mod|create|version|value|lease
//   value("k") = "old"
//                           a blank line
//   put k new               what to do if all hold: put, get and del with their usual options
//                           a blank line
//   get k                   what to do otherwise
//                           a blank line, or the end
//
// Words may be in single quotes (taken as they are) or in double quotes (with \n, \t, \\, \", \xNN,
// \NNN and \uNNNN).
#pragma once

#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/ctl/requests.h"

namespace raftkv::tools::ctl {

// Parses a transaction. If a line is wrong, returns kInvalidArgument with its number and the
// reason.
StatusOr<etcdserverpb::TxnRequest> ParseTxn(std::istream& in, WordEncoding encoding);

// Splits one line into words.
StatusOr<std::vector<std::string>> SplitWords(std::string_view line);

// Parses one compare: target("key") op "value". Accepts etcdctl's short forms of the targets: m, c,
// ver, val.
StatusOr<etcdserverpb::Compare> ParseCompare(std::string_view line, WordEncoding encoding);

// Parses one operation: put, get or del and its arguments.
StatusOr<etcdserverpb::RequestOp> ParseOp(std::string_view line, WordEncoding encoding);

}  // namespace raftkv::tools::ctl
