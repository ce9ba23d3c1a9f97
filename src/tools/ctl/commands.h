// Runs subcommands, given their requests. Every function prints and returns the exit code.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/printer.h"

namespace raftkv::tools::ctl {

// Exit codes are part of the interface, because scripts use them to decide whether a write may be
// sent again.
inline constexpr int kExitOk = 0;
inline constexpr int kExitFailed = 1;   // it failed, and nothing was changed
inline constexpr int kExitUsage = 2;    // nothing was sent
inline constexpr int kExitUnknown = 3;  // a write was applied, or may have been, or may still be

// Holds the printer and the streams that commands print to. Does not own them.
struct Output {
  Printer* printer;
  std::ostream* out;
  std::ostream* err;
  bool is_json = false;  // -w json was given, so `out` takes nothing else

  // Returns the stream for sentences that tell how the work goes.
  std::ostream* prose() const { return is_json ? err : out; }
};

int RunPut(Client* client, const Output& output, const etcdserverpb::PutRequest& request);
int RunGet(Client* client, const Output& output, const etcdserverpb::RangeRequest& request);
// Prints what RunGet prints, but while it arrives.
int RunStreamedGet(Client* client, const Output& output, const etcdserverpb::RangeRequest& request);
int RunDel(Client* client, const Output& output, const etcdserverpb::DeleteRangeRequest& request);
int RunTxn(Client* client, const Output& output, const etcdserverpb::TxnRequest& request);
int RunCompact(Client* client, const Output& output,
               const etcdserverpb::CompactionRequest& request);
int RunMemberList(Client* client, const Output& output);

// Print the status or the health of every endpoint or, with `cluster`, of every client address that
// the members advertise. Both fail if any endpoint fails.
int RunStatus(Client* client, const Output& output, bool cluster);
int RunHealth(Client* client, const Output& output, bool cluster);

// Finds the leader through the endpoints and their member list, and asks it once to hand leadership
// to `target`.
int RunMoveLeader(Client* client, const Output& output, uint64_t target);

}  // namespace raftkv::tools::ctl
