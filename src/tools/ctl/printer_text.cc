// Prints the two formats for people: simple and table.

#include <fmt/core.h>

#include "common/formats/terminal.h"
#include "common/text.h"
#include "decode/decoder.h"
#include "tools/ctl/printer.h"
#include "tools/ctl/requests.h"
#include "tools/support/columns.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

template <typename Repeated>
std::string JoinRepeated(const Repeated& parts) {
  return EscapeControls(Join({parts.begin(), parts.end()}, ","));
}

std::vector<std::string> MemberCells(const etcdserverpb::Member& member) {
  // A member that was added and has not come up yet has published nothing. A client that has not
  // logged in gets only the client addresses.
  const bool is_started = !member.name().empty() || !member.clienturls().empty();
  return {IdText(member.id()),
          is_started ? "started" : "unstarted",
          EscapeControls(member.name()),
          JoinRepeated(member.peerurls()),
          JoinRepeated(member.clienturls()),
          member.islearner() ? "true" : "false"};
}

std::vector<std::string> StatusCells(const EndpointStatus& status) {
  const auto& r = status.response;
  return {status.endpoint,
          IdText(r.header().member_id()),
          EscapeControls(r.version()),
          HumanBytes(static_cast<uint64_t>(r.dbsize())),
          r.leader() != 0 && r.leader() == r.header().member_id() ? "true" : "false",
          r.islearner() ? "true" : "false",
          std::to_string(r.raftterm()),
          std::to_string(r.raftindex()),
          std::to_string(r.raftappliedindex()),
          JoinRepeated(r.errors())};
}

std::vector<std::string> SnapshotCells(const SnapshotSummary& snapshot) {
  return {fmt::format("{:08x}", snapshot.hash), std::to_string(snapshot.revision),
          std::to_string(snapshot.keys),        HumanBytes(snapshot.bytes),
          std::to_string(snapshot.records),     IdText(snapshot.cluster_id)};
}

class SimplePrinter : public Printer {
 public:
  explicit SimplePrinter(const PrinterOptions& options) : options_(options) {}

  std::string Put(const etcdserverpb::PutResponse& response) override {
    return "OK\n" + (response.has_prev_kv() ? KeyValue(response.prev_kv()) : "");
  }

  std::string Get(const etcdserverpb::RangeResponse& response,
                  const etcdserverpb::RangeRequest& request) override {
    if (request.count_only()) return std::to_string(response.count()) + "\n";
    return KeyValues(response.kvs());
  }

  std::string GetPart(const etcdserverpb::RangeResponse& part, bool, bool) override {
    return KeyValues(part.kvs());
  }

  std::string Del(const etcdserverpb::DeleteRangeResponse& response) override {
    return std::to_string(response.deleted()) + "\n" + KeyValues(response.prev_kvs());
  }

  std::string Txn(const etcdserverpb::TxnResponse& response) override {
    std::string out = response.succeeded() ? "SUCCESS\n" : "FAILURE\n";
    for (const auto& op : response.responses()) {
      out += "\n";
      if (op.has_response_put()) out += Put(op.response_put());
      if (op.has_response_range()) out += KeyValues(op.response_range().kvs());
      if (op.has_response_delete_range()) out += Del(op.response_delete_range());
      if (op.has_response_txn()) out += Txn(op.response_txn());
    }
    return out;
  }

  std::string Done(const google::protobuf::Message&, const std::string& done) override {
    return done + "\n";
  }

  std::string Watch(const etcdserverpb::WatchResponse& response) override {
    if (response.events().empty()) {
      return "progress notify: " + std::to_string(response.header().revision()) + "\n";
    }
    std::string out;
    for (const auto& event : response.events()) {
      out += mvccpb::Event::EventType_Name(event.type()) + "\n";
      if (options_.decoder != nullptr && event.has_prev_kv() && event.type() == event.PUT) {
        out += EscapeControls(event.kv().key()) + "\n" +
               options_.decoder->Compare(event.prev_kv().value(), event.kv().value()).Text();
        continue;
      }
      if (event.has_prev_kv()) out += KeyValue(event.prev_kv());
      out += KeyValue(event.kv());
    }
    return out;
  }

  std::string LeaseGrant(const etcdserverpb::LeaseGrantResponse& response) override {
    return "lease " + LeaseIdText(response.id()) + " granted with TTL(" +
           std::to_string(response.ttl()) + "s)\n";
  }
  std::string LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveResponse& response,
                              bool keys) override {
    const std::string lease = "lease " + LeaseIdText(response.id());
    if (response.grantedttl() == 0) return lease + " already expired\n";
    std::string out = lease + " granted with TTL(" + std::to_string(response.grantedttl()) +
                      "s), remaining(" + std::to_string(response.ttl()) + "s)";
    if (keys) {
      std::vector<std::string> shown;
      for (const std::string& key : response.keys()) shown.push_back(Bytes(key));
      out += ", attached keys([" + Join(shown, " ") + "])";
    }
    return out + "\n";
  }
  std::string LeaseKeepAlive(const etcdserverpb::LeaseKeepAliveResponse& response) override {
    return "lease " + LeaseIdText(response.id()) + " keepalived with TTL(" +
           std::to_string(response.ttl()) + ")\n";
  }
  std::string LeaseList(const etcdserverpb::LeaseLeasesResponse& response) override {
    std::string out = "found " + std::to_string(response.leases_size()) + " leases\n";
    for (const auto& lease : response.leases()) out += LeaseIdText(lease.id()) + "\n";
    return out;
  }

  std::string MemberList(const etcdserverpb::MemberListResponse& response) override {
    std::string out;
    for (const auto& member : response.members()) out += Join(MemberCells(member), ", ") + "\n";
    return out;
  }

  std::string Status(const std::vector<EndpointStatus>& endpoints) override {
    std::string out;
    for (const auto& endpoint : endpoints) out += Join(StatusCells(endpoint), ", ") + "\n";
    return out;
  }

  std::string Health(const std::vector<EndpointHealth>& endpoints) override {
    std::string out;
    for (const auto& endpoint : endpoints) {
      out += endpoint.endpoint;
      out += endpoint.healthy ? " is healthy: successfully committed proposal: took = " +
                                    DurationText(endpoint.took_us)
                              : " is unhealthy: failed to commit proposal: " + endpoint.error;
      out += "\n";
    }
    return out;
  }

  std::string MemberAdd(const etcdserverpb::MemberAddResponse& response,
                        const std::vector<std::string>& flags) override {
    return MemberChangeText(response.header(), response.member().id(), "added to") +
           "\n\nStart it, with an empty data directory:\n  raftkvd \\\n    " +
           Join(flags, " \\\n    ") + "\n";
  }
  std::string Alarms(const etcdserverpb::AlarmResponse& response) override {
    std::string out;
    for (const auto& alarm : response.alarms()) {
      out += "memberID:" + IdText(alarm.memberid()) +
             " alarm:" + etcdserverpb::AlarmType_Name(alarm.alarm()) + "\n";
    }
    return out;
  }

  std::string Defragment(const etcdserverpb::DefragmentResponse&,
                         const std::string& endpoint) override {
    return "Finished defragmenting member[" + endpoint + "]\n";
  }

  std::string HashKv(const std::vector<EndpointHash>& endpoints) override {
    std::string out;
    for (const auto& endpoint : endpoints) {
      out += endpoint.endpoint + ", " + std::to_string(endpoint.response.hash()) + ", " +
             std::to_string(endpoint.revision) + "\n";
    }
    return out;
  }

  std::string SnapshotSaved(const SnapshotSummary&, const std::string& path) override {
    return "Snapshot saved at " + path + "\n";
  }
  std::string SnapshotStatus(const SnapshotSummary& snapshot) override {
    const std::vector<std::string> cells = SnapshotCells(snapshot);
    if (!options_.labels) return Join(cells, ", ") + "\n";
    return "hash:      " + cells[0] + "\nrevision:  " + cells[1] + "\nkeys:      " + cells[2] +
           "\nsize:      " + cells[3] + "\nrecords:   " + cells[4] + "\ncluster:   " + cells[5] +
           "\n";
  }

  std::string AuthStatus(const etcdserverpb::AuthStatusResponse& response) override {
    return std::string("Authentication Status: ") + (response.enabled() ? "true" : "false") +
           "\nAuthRevision: " + std::to_string(response.authrevision()) + "\n";
  }
  std::string UserGet(const std::string& name,
                      const etcdserverpb::AuthUserGetResponse& response) override {
    std::string out = "User: " + name + "\nRoles:";
    for (const std::string& role : response.roles()) out += " " + role;
    return out + "\n";
  }
  std::string UserDetail(const std::string& name, const etcdserverpb::AuthUserGetResponse&,
                         const std::vector<RoleDetail>& roles) override {
    std::string out = "User: " + name + "\n";
    for (const RoleDetail& role : roles) out += "\n" + RoleGet(role);
    return out;
  }
  std::string UserList(const etcdserverpb::AuthUserListResponse& response) override {
    return Lines(response.users());
  }
  std::string RoleGet(const RoleDetail& role) override {
    return "Role " + role.name + "\nKV Read:\n" +
           Allowed(role.response.perm(), authpb::Permission::WRITE) + "KV Write:\n" +
           Allowed(role.response.perm(), authpb::Permission::READ);
  }
  std::string RoleList(const etcdserverpb::AuthRoleListResponse& response) override {
    return Lines(response.roles());
  }

 private:
  template <typename Repeated>
  static std::string Lines(const Repeated& names) {
    std::string out;
    for (const std::string& name : names) out += name + "\n";
    return out;
  }

  // Returns the keys of all permissions except those of type `but`.
  template <typename Repeated>
  std::string Allowed(const Repeated& permissions, authpb::Permission::Type but) const {
    std::string out;
    for (const authpb::Permission& permission : permissions) {
      if (permission.permtype() == but) continue;
      const std::string& key = permission.key();
      const std::string& range_end = permission.range_end();
      if (range_end.empty()) {
        out += "\t" + Bytes(key) + "\n";
        continue;
      }
      out += "\t" + RangeText(Bytes(key), range_end.size() == 1 && range_end[0] == '\0'
                                              ? range_end
                                              : Bytes(range_end));
      if (!key.empty() && range_end == PrefixEnd(key)) out += " (prefix " + Bytes(key) + ")";
      out += "\n";
    }
    return out;
  }

  std::string Bytes(const std::string& bytes) const {
    return options_.hex ? HexEscape(bytes) : bytes;
  }

  std::string KeyValue(const mvccpb::KeyValue& kv) const {
    if (const decode::Decoder* const decoder = options_.decoder) {
      return (options_.value_only ? "---" : EscapeControls(kv.key())) + "\n" +
             (kv.value().empty() ? "\n" : decoder->Decode(kv.value(), kv.mod_revision()).Text());
    }
    return (options_.value_only ? "" : Bytes(kv.key()) + "\n") + Bytes(kv.value()) + "\n";
  }

  template <typename Repeated>
  std::string KeyValues(const Repeated& kvs) const {
    std::string out;
    for (const auto& kv : kvs) out += KeyValue(kv);
    return out;
  }

  const PrinterOptions options_;
};

// Prints as SimplePrinter does wherever etcdctl has no table.
class TablePrinter : public SimplePrinter {
 public:
  using SimplePrinter::SimplePrinter;

  std::string Get(const etcdserverpb::RangeResponse& response,
                  const etcdserverpb::RangeRequest& request) override {
    if (request.count_only()) return FramedTable({"COUNT"}, {{std::to_string(response.count())}});
    std::vector<TableRow> rows;
    for (const auto& kv : response.kvs()) {
      rows.push_back({EscapeText(kv.key()), EscapeText(kv.value()),
                      std::to_string(kv.create_revision()), std::to_string(kv.mod_revision()),
                      std::to_string(kv.version()), IdText(static_cast<uint64_t>(kv.lease()))});
    }
    return FramedTable({"KEY", "VALUE", "CREATE REVISION", "MOD REVISION", "VERSION", "LEASE"},
                       rows);
  }

  // The width of the columns is known only after the last row.
  std::string GetPart(const etcdserverpb::RangeResponse& part, bool is_first,
                      bool is_last) override {
    if (is_first) parts_.Clear();
    parts_.MergeFrom(part);
    return is_last ? Get(parts_, {}) : "";
  }

  std::string MemberList(const etcdserverpb::MemberListResponse& response) override {
    std::vector<TableRow> rows;
    for (const auto& member : response.members()) rows.push_back(MemberCells(member));
    return FramedTable({"ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"}, rows);
  }

  std::string Status(const std::vector<EndpointStatus>& endpoints) override {
    std::vector<TableRow> rows;
    for (const auto& endpoint : endpoints) rows.push_back(StatusCells(endpoint));
    return FramedTable({"ENDPOINT", "ID", "VERSION", "DB SIZE", "IS LEADER", "IS LEARNER",
                        "RAFT TERM", "RAFT INDEX", "RAFT APPLIED INDEX", "ERRORS"},
                       rows);
  }

  std::string Health(const std::vector<EndpointHealth>& endpoints) override {
    std::vector<TableRow> rows;
    for (const auto& endpoint : endpoints) {
      rows.push_back({endpoint.endpoint, endpoint.healthy ? "true" : "false",
                      DurationText(endpoint.took_us), EscapeControls(endpoint.error)});
    }
    return FramedTable({"ENDPOINT", "HEALTH", "TOOK", "ERROR"}, rows);
  }

  std::string HashKv(const std::vector<EndpointHash>& endpoints) override {
    std::vector<TableRow> rows;
    for (const auto& endpoint : endpoints) {
      rows.push_back({endpoint.endpoint, std::to_string(endpoint.response.hash()),
                      std::to_string(endpoint.revision)});
    }
    return FramedTable({"ENDPOINT", "HASH", "HASH REVISION"}, rows);
  }

  std::string SnapshotStatus(const SnapshotSummary& snapshot) override {
    return FramedTable({"HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "RECORDS", "CLUSTER"},
                       {SnapshotCells(snapshot)});
  }

 private:
  etcdserverpb::RangeResponse parts_;
};

}  // namespace

std::unique_ptr<Printer> NewSimplePrinter(const PrinterOptions& options) {
  return std::make_unique<SimplePrinter>(options);
}

StatusOr<std::unique_ptr<Printer>> NewPrinter(const std::string& format,
                                              const PrinterOptions& options) {
  if (format == "simple") return NewSimplePrinter(options);
  if (format == "json") return NewJsonPrinter(options.decoder);
  if (format == "table" && options.decoder != nullptr) {
    return InvalidArgument("decoded values don't fit into a table; use -w simple or -w json");
  }
  if (format == "table") return std::unique_ptr<Printer>(std::make_unique<TablePrinter>(options));
  return InvalidArgument("unknown output format '" + format + "' (simple, json or table)");
}

std::string MemberChangeText(const etcdserverpb::ResponseHeader& header, uint64_t id,
                             const char* what) {
  return "Member " + IdText(id) + " " + what + " cluster " + IdText(header.cluster_id());
}

// Like Go's %016x, this counts the sign.
std::string LeaseIdText(int64_t id) { return fmt::format("{:016x}", id); }

std::string RangeText(const std::string& key, const std::string& range_end) {
  const bool is_open = range_end.size() == 1 && range_end[0] == '\0';
  return "[" + key + ", " + (is_open ? "<open ended>" : range_end + ")");
}

std::string DurationText(uint64_t microseconds) {
  const auto amount = static_cast<double>(microseconds);
  return amount >= 1e6 ? fmt::format("{:.6g}s", amount / 1e6)
                       : fmt::format("{:.6g}ms", amount / 1e3);
}

}  // namespace raftkv::tools::ctl
