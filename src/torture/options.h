// Parses the command line of raftkv-torture.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace raftkv::torture {

enum class Fault {
  kKill,   // SIGKILL: one node, a majority, all
  kPause,  // SIGSTOP, later SIGCONT
  kCut,    // links between nodes: a node alone, one direction, connections reset
  kDelay,  // links between nodes are slow
  kPower,  // SIGKILL, and what was not synced is lost: one node, a majority, all
  kClock,  // a node's wall clock jumps
  kDisk,   // a node's disk is full
  kWipe,   // a node's data directory is gone: it must refuse to start, and is added anew
  kSlow,   // calls to a disk are slow: of one kind or all, on one node, a majority or all
  kHang,   // the same calls don't return
  kThin,   // a node's links carry few bytes a second
  // These strike the user's program (program/program_faults.h).
  kLostResponse,  // a write is committed, and the connection breaks before the response
  kPauseProgram,  // SIGSTOP until its lease has expired
  kStaleWatch,    // its watches miss events, which are then compacted
  kKillProgram,   // SIGKILL, and a new start
};

inline bool StrikesProgram(Fault fault) { return fault >= Fault::kLostResponse; }

std::string FaultName(Fault fault);
// Returns the names in the order of --help.
std::vector<std::string> FaultNames(const std::set<Fault>& faults);

// Sizes are drawn between these on a logarithmic scale, so that most are small.
struct ValueSizes {
  uint64_t least = 16;
  uint64_t most = 32 << 10;
};

struct Options {
  // Returns whether the nodes are raftkv's. Other systems are held only to what etcd's API
  // promises.
  bool is_raftkv() const { return system == "raftkv"; }
  // Returns how many groups the clients form. A group has at most ten, and keys of its own.
  int groups() const { return (clients + 9) / 10; }
  // Returns whether --node-flag sets the flag `name`, such as "--backup-to".
  bool HasNodeFlag(const std::string& name) const;
  // Returns to how many random moments the backup is restored.
  int RestoreCount() const;
  // Returns the time between two full copies of the backup.
  int FullCopySeconds() const;
  // Returns how many keys hold about `preload_bytes`.
  uint64_t PreloadedKeys() const;

  std::string system = "raftkv";  // or "etcd", or "other"
  std::string start;              // the shell command that starts a node of another system
  bool compare = false;           // run raftkv too
  uint64_t seed = 0;
  double seconds = 600;
  int nodes = 3;
  int clients = 20;
  int keys = 6;
  int rate = 500;                // operations a second of all clients together
  int watchers = 4;              // clients with watches
  int lease_holders = 4;         // clients with leases
  int lockers = 2;               // clients that contend for a lock
  bool ignore_progress = false;  // don't judge the progress notifications of watches
  uint64_t preload_bytes = 0;
  bool is_preload_given = false;  // if not, it shrinks to fit the disk
  ValueSizes value_bytes;         // of the preloaded keys
  std::set<Fault> faults;
  std::set<Fault> named;  // faults that --faults lists by name; they must not be left out
  std::string directory;  // empty: a temporary one, removed when all is well
  std::string history;    // empty: in the directory
  std::string report;   // without ending: .txt, .json and .html are added; empty: in the directory
  std::string raftkvd;  // empty: beside this program
  std::vector<std::string> node_flags;
  std::vector<std::string> endpoints;  // an existing cluster to test, without faults
  double check_seconds = 600;
  uint64_t check_megabytes = 4096;
  // Whether to use TLS and authentication, and to change users during the run (security.h).
  bool secure = false;
  // Whether syncs do nothing. A power cut then loses acknowledged writes, so the run must fail.
  bool lying_disk = false;
  bool no_backup = false;
  int restores = 0;                  // 0: it depends on `seconds`
  std::vector<std::string> command;  // the user's program; empty: only the store is tested
  std::string check;                 // the shell command that judges the program's result
  std::string faults_as_typed = "all";
  int copies = 1;
  bool repeat = false;
  int rounds = 0;  // the faults end once each has taken effect so often; 0: only after `seconds`
};

// Holds the options, or an exit code if the program must end at once (--help, a wrong flag).
struct ParsedOptions {
  Options options;
  std::optional<int> exit_code;
};
ParsedOptions ParseOptions(int argc, char** argv);

// Returns the command line that repeats a run.
std::string ReplayCommand(const Options& options);

}  // namespace raftkv::torture
