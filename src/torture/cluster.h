// Runs the nodes as processes of this machine, which call each other through a Network.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/rng.h"
#include "common/status.h"
#include "torture/faults/disk_delays.h"
#include "torture/faults/network.h"
#include "torture/faults/undo_log.h"
#include "torture/foreign/mounted_disk.h"
#include "torture/options.h"
#include "torture/process.h"

namespace raftkv::torture {

struct Node {
  std::string name;
  std::string directory;  // the node's own directory; its data is in "data" there
  std::string endpoint;   // host:port for clients
  int client_port = 0;
  int advertised_port = 0;  // client_port, or a port of the proxy for the user's program
  int peer_port = 0;        // where it listens
  int called_port = 0;      // where the others call it: peer_port, or a port of the proxy
  int http_port = 0;
  bool paused = false;
  MountedDisk disk;  // for power cuts of other systems
  Process process;
  std::atomic<int64_t>* clock_offset = nullptr;  // shared with the shim; null: no shim
  DiskDelays* delays = nullptr;                  // shared with whatever slows its disk
  bool small_disk = false;                       // its directory is a tmpfs, which can be filled
  bool full = false;                             // its small disk is full now
  // After the disk was emptied, a write that failed earlier may still end the node until this time.
  std::chrono::steady_clock::time_point full_until;
  size_t log_bytes_before = 0;  // the size of its log when it last started, or its disk was filled
  int lives = 0;                // how often it was started
  bool joins = false;           // it was added to the running cluster
};

// Names the libraries that are loaded into the nodes. A library with an empty path is not loaded.
struct NodeLibraries {
  std::string shim;    // notes what is not synced, and moves the clock
  std::string caller;  // tells the proxy which node calls; without it there is no proxy
  std::string disk;    // the FUSE program that holds the data of another system (disk_main.cc)
  std::string slow_disk = {};  // delays raftkvd's calls to its disk
};

// The small disk has this many bytes more for each one that is preloaded, and so much room is asked
// for on the others. The data is written three times, to the log and the tables, and a merge or a
// snapshot needs a copy.
inline constexpr uint64_t kRoomForPreloadedByte = 8;

// This class is not thread-safe. Make every call from the thread that created the cluster, because
// the nodes die with that thread.
class Cluster {
 public:
  // Makes the directories, and starts nothing.
  static StatusOr<std::unique_ptr<Cluster>> Make(const Options& options,
                                                 const std::string& directory,
                                                 const NodeLibraries& libraries);
  ~Cluster();

  int size() const { return static_cast<int>(nodes_.size()); }
  Node& node(int i) { return *nodes_[i]; }
  Network& network() { return network_; }
  std::vector<std::string> Endpoints() const;
  // Returns the node whose disk can be filled, or -1 if no small disk could be mounted.
  int small_disk() const;

  bool is_raftkv() const { return options_.is_raftkv(); }
  // Returns whether the running node reads the shim's clock. Statically linked programs don't.
  bool HasMovableClock(int i) const;
  // Mounts the first node's disk, if it needs one. After an error, all nodes run without such a
  // disk.
  Status TryDisk();

  Status Start(int i);
  void Kill(int i);
  void Pause(int i);
  void Resume(int i);
  // Stops the node and its disk, without waiting. CutPower must follow.
  void PullPlug(int i);
  // Kills the node, and undoes the changes that it had not synced.
  StatusOr<PowerCut> CutPower(int i, Rng* rng);
  // Removes the whole data directory of a node that does not run.
  Status WipeData(int i);
  void SetClock(int i, std::chrono::nanoseconds offset);
  Status FillDisk(int i);
  void EmptyDisk(int i);
  // Adds `delay` to the node's disk calls of one kind, or of all kinds.
  void SlowDisk(int i, std::optional<DiskCall> kind, std::chrono::microseconds delay);
  // Returns how many disk calls of all nodes have been delayed.
  int64_t DelayedCalls() const;

  // Ends a fault: opens all links, makes disks fast and frees space, resumes paused nodes and starts dead ones.
  // Clocks stay wrong, as they would if nobody came to set them.
  Status Mend();
  // Does the same as Mend, and also sets all clocks right.
  Status Heal();
  // Returns an error, with the end of its log, if a node has ended unexpectedly: kUnavailable if
  // the node is to blame, kResourceExhausted if this machine or this program is. It is no error if
  // a full disk ended the node as docs/operate/sizing.md says: it starts again once there is room.
  Status CheckRunning();
  // Returns how often a full disk ended a node.
  int ended_by_full_disk() const { return ended_by_full_disk_; }
  // Adds these TLS flags to the command line of every node. Call it before the first start.
  void UseTls(std::vector<std::string> flags);
  // Returns the end of a node's log.
  std::string LogTail(int i) const;
  // Returns a node's log since it last started, or its disk was last filled.
  std::string LogOfThisLife(int i) const;
  // Returns the URL at which the other nodes call this node.
  std::string PeerUrl(int i) const;
  // Ends all nodes by SIGTERM. Returns kUnavailable if one does not exit with code 0, and
  // kDeadlineExceeded if one does not end.
  Status Stop();

 private:
  Cluster(const Options& options, NodeLibraries libraries);
  // Returns whether a full disk ended the node, and the node said so.
  bool FullDiskEnded(int i, int status) const;
  // Returns the outside cause that ended the node; empty if none is known.
  std::string EndedFromOutside(int i, int status) const;
  Status MakeNode(int i, const std::string& directory);
  Status PrepareDirectory(int i);
  Status MakeClock(Node* node);
  std::string DelaysPath(int i) const { return nodes_[i]->directory + ".delays"; }
  std::string LogPath(int i) const { return nodes_[i]->directory + ".log"; }
  size_t LogBytes(int i) const;
  std::string UndoPath(int i) const { return nodes_[i]->directory + ".undo"; }
  Status MountDisk(int i);
  std::string MountPoint(int i) const { return nodes_[i]->directory + "/mount"; }
  std::string InitialCluster() const;
  std::vector<std::string> RaftkvCommand(int i) const;
  StatusOr<std::vector<std::string>> ForeignCommand(int i) const;
  // Returns the variables with which the shims note what is not synced, and slow the disk.
  std::vector<std::string> UndoEnvironment(int i) const;
  std::vector<std::string> Environment(int i) const;
  // Returns the URL of a port that uses TLS if the nodes do.
  std::string SecureUrl(int port) const;

  const Options options_;
  NodeLibraries libraries_;
  std::vector<std::string> tls_flags_;  // empty: no TLS
  int ended_by_full_disk_ = 0;
  std::vector<std::unique_ptr<Node>> nodes_;
  Network network_;
};

}  // namespace raftkv::torture
