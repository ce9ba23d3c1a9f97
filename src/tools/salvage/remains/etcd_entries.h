// Turns the entries of etcd's log into raftkv's, so that the same code can apply and describe them.
#pragma once

#include <string>
#include <string_view>

#include "common/types.h"
#include "etcd_files.pb.h"

namespace raftkv::tools::dump {

struct TranslatedEntry {
  EntryKind kind = EntryKind::kNoop;
  // A command, whose request id is the auth revision at which its user logged in. A no-op has words
  // that say what the entry is.
  std::string payload;
};

// The payload of a no-op that may have changed something.
inline constexpr std::string_view kUnknownEtcdRequest = "a request that raftkv does not know";

// A change of users gets its password only with `keeps_passwords`, which can be slow. The request
// that turns authentication on gets no usable key for tokens.
TranslatedEntry TranslateEtcdEntry(const etcd::pb::Entry& entry, bool keeps_passwords);

}  // namespace raftkv::tools::dump
