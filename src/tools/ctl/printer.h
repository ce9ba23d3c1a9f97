// Formats the answers that raftkvctl prints. The formats simple and json are etcdctl's (json with
// the field names of etcd 3.5 and later), so that scripts for etcdctl keep working.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"

namespace raftkv::decode {
class Decoder;
}

namespace raftkv::tools::ctl {

// Holds one endpoint's answer to `status`.
struct EndpointStatus {
  std::string endpoint;
  etcdserverpb::StatusResponse response;
};

// Holds one endpoint's answer to `health`.
struct EndpointHealth {
  std::string endpoint;
  bool healthy = false;
  uint64_t took_us = 0;
  std::string error;
};

// Holds one endpoint's answer to `hashkv`, and the revision that was asked for.
struct EndpointHash {
  std::string endpoint;
  int64_t revision = 0;
  etcdserverpb::HashKVResponse response;
};

// Holds a role's name and its permissions.
struct RoleDetail {
  std::string name;
  etcdserverpb::AuthRoleGetResponse response;
};

// Summarizes the contents of a snapshot file.
struct SnapshotSummary {
  uint64_t cluster_id = 0;
  int64_t revision = 0;
  uint64_t keys = 0;
  uint64_t records = 0;
  uint64_t bytes = 0;
  std::string digest;  // SHA-256, raw
  uint32_t hash = 0;
};

// Formats answers in one output format. Each function returns the whole text to print, newline
// included.
class Printer {
 public:
  virtual ~Printer() = default;
  virtual std::string Put(const etcdserverpb::PutResponse& response) = 0;
  virtual std::string Get(const etcdserverpb::RangeResponse& response,
                          const etcdserverpb::RangeRequest& request) = 0;
  // Formats one part of a range that comes in several (client/range_reader.h). Together, the texts
  // are what Get returns for the whole.
  virtual std::string GetPart(const etcdserverpb::RangeResponse& part, bool is_first,
                              bool is_last) = 0;
  virtual std::string Del(const etcdserverpb::DeleteRangeResponse& response) = 0;
  virtual std::string Txn(const etcdserverpb::TxnResponse& response) = 0;
  // Formats the answer to a change for which the text has only the sentence `done`.
  virtual std::string Done(const google::protobuf::Message& response, const std::string& done) = 0;
  // Formats the events, or a progress notification if there are none.
  virtual std::string Watch(const etcdserverpb::WatchResponse& response) = 0;
  virtual std::string LeaseGrant(const etcdserverpb::LeaseGrantResponse& response) = 0;
  // Formats the time that a lease has left. `keys` says whether its keys were asked for.
  virtual std::string LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveResponse& response,
                                      bool keys) = 0;
  virtual std::string LeaseKeepAlive(const etcdserverpb::LeaseKeepAliveResponse& response) = 0;
  virtual std::string LeaseList(const etcdserverpb::LeaseLeasesResponse& response) = 0;
  virtual std::string MemberList(const etcdserverpb::MemberListResponse& response) = 0;
  virtual std::string Status(const std::vector<EndpointStatus>& endpoints) = 0;
  virtual std::string Health(const std::vector<EndpointHealth>& endpoints) = 0;
  // Formats the answer to `member add`. `flags` are the flags that start the new member.
  virtual std::string MemberAdd(const etcdserverpb::MemberAddResponse& response,
                                const std::vector<std::string>& flags) = 0;
  virtual std::string Alarms(const etcdserverpb::AlarmResponse& response) = 0;
  virtual std::string Defragment(const etcdserverpb::DefragmentResponse& response,
                                 const std::string& endpoint) = 0;
  virtual std::string HashKv(const std::vector<EndpointHash>& endpoints) = 0;
  virtual std::string SnapshotSaved(const SnapshotSummary& snapshot, const std::string& path) = 0;
  virtual std::string SnapshotStatus(const SnapshotSummary& snapshot) = 0;
  virtual std::string AuthStatus(const etcdserverpb::AuthStatusResponse& response) = 0;
  virtual std::string UserGet(const std::string& name,
                              const etcdserverpb::AuthUserGetResponse& response) = 0;
  virtual std::string UserDetail(const std::string& name,
                                 const etcdserverpb::AuthUserGetResponse& response,
                                 const std::vector<RoleDetail>& roles) = 0;
  virtual std::string UserList(const etcdserverpb::AuthUserListResponse& response) = 0;
  virtual std::string RoleGet(const RoleDetail& role) = 0;
  virtual std::string RoleList(const etcdserverpb::AuthRoleListResponse& response) = 0;
};

struct PrinterOptions {
  bool hex = false;         // byte strings as \xNN (simple)
  bool value_only = false;  // values without keys (simple)
  bool labels = false;      // a snapshot's status for people, not for scripts (simple)
  // If set, values are shown decoded. It must outlive the printer.
  const decode::Decoder* decoder = nullptr;
};

// Returns the printer for `format`, or kInvalidArgument if the format is unknown.
StatusOr<std::unique_ptr<Printer>> NewPrinter(const std::string& format,
                                              const PrinterOptions& options);

std::unique_ptr<Printer> NewSimplePrinter(const PrinterOptions& options);
std::unique_ptr<Printer> NewJsonPrinter(const decode::Decoder* decoder = nullptr);

// Returns a sentence such as "Member a2 removed from cluster b1", where `what` is "removed from".
std::string MemberChangeText(const etcdserverpb::ResponseHeader& header, uint64_t id,
                             const char* what);

// Formats a lease id as etcdctl prints it: 16 characters, a negative one with its sign.
std::string LeaseIdText(int64_t id);
// Formats a range of keys as etcdctl prints it: [a, b).
std::string RangeText(const std::string& key, const std::string& range_end);
// Formats a duration as Go prints it: 1.388ms.
std::string DurationText(uint64_t microseconds);

}  // namespace raftkv::tools::ctl
