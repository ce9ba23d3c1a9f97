// Holds what depends on etcd's version: the one that a node reports, and that of a client.
#pragma once

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>
#include <system_error>

#include "common/errors/reason.h"
#include "common/status.h"

namespace raftkv::server {

// Returns 7 for "3.7" and "3.7.1", and 0 for a text that is no version of etcd 3.
inline int EtcdMinorOf(std::string_view version) {
  if (!version.starts_with("3.")) return 0;
  int minor = 0;
  const auto read = std::from_chars(version.data() + 2, version.data() + version.size(), minor);
  return read.ec == std::errc() ? minor : 0;
}

// `chosen` is the flag --etcd-version. `client_minor` is that of etcd's Go client, or 0 for others.
//
// The default stays what programs have seen so far: the first release that Kubernetes asks for the
// progress of watches. But the Go client can refuse servers that are two minor versions behind it, so
// it is told the oldest version that it accepts, as far as raftkv has that version's calls.
inline std::string EtcdVersion(const std::string& chosen, int client_minor = 0) {
  constexpr int kNewestMinor = 7;
  if (!chosen.empty()) return chosen;
  if (client_minor <= 6) return "3.5.13";
  return "3." + std::to_string(std::min(client_minor - 1, kNewestMinor)) + ".0";
}

// etcd's Go client goes on from a learner to another member only after the very code that its own
// version of etcd sends.
inline Code CodeForClient(const Status& status, int client_minor) {
  return client_minor >= 6 && status.reason() == Reason::kLearnerUnsupported
             ? Code::kFailedPrecondition
             : status.code();
}

}  // namespace raftkv::server
