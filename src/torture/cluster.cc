#include "torture/cluster.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <utility>

#include "torture/foreign/socket_owner.h"
#include "torture/foreign/start_command.h"

namespace raftkv::torture {
namespace {

namespace fs = std::filesystem;

constexpr size_t kLogTailBytes = 3000;
constexpr char kNobodyAnswers[] = "none of the other members in --initial-cluster answers";
constexpr char kFiller[] = "/filler";
constexpr uint64_t kSmallDiskBytes = 96 << 20;
constexpr uint64_t kForeignSmallDiskBytes = 512 << 20;  // each WAL file of etcd has 64 MB
// A write that failed while the disk was full ends the node within this time.
constexpr std::chrono::seconds kFullDiskEndsWithin{30};

std::string ReadFrom(const std::string& path, size_t offset) {
  std::ifstream file(path, std::ios::binary);
  file.seekg(static_cast<std::streamoff>(offset));
  return {std::istreambuf_iterator<char>(file), {}};
}

bool SaysDiskIsFull(const std::string& log) {
  return strcasestr(log.c_str(), "no space left on device") != nullptr;
}

std::string Url(int port) { return "http://127.0.0.1:" + std::to_string(port); }

}  // namespace

StatusOr<std::unique_ptr<Cluster>> Cluster::Make(const Options& options,
                                                 const std::string& directory,
                                                 const NodeLibraries& libraries) {
  std::unique_ptr<Cluster> cluster(new Cluster(options, libraries));
  for (int i = 0; i < options.nodes; ++i) {
    RAFTKV_RETURN_IF_ERROR(cluster->MakeNode(i, directory));
  }
  if (!options.is_raftkv()) {
    cluster->network_.FindCallersBy([&nodes = cluster->nodes_](int fd) {
      std::vector<pid_t> pids;
      for (const auto& node : nodes) pids.push_back(node->process.pid());
      return OwnerOfOtherEnd(fd, pids);
    });
  }
  for (int i = 0; i < options.nodes; ++i) {
    Node& node = cluster->node(i);
    node.called_port = node.peer_port;
    if (libraries.caller.empty()) continue;
    RAFTKV_ASSIGN_OR_RETURN(node.called_port, cluster->network_.Add(i, node.peer_port));
  }
  return cluster;
}

Cluster::Cluster(const Options& options, NodeLibraries libraries)
    : options_(options), libraries_(std::move(libraries)) {}

Cluster::~Cluster() {
  // A process can't die while it waits for FUSE.
  for (int i = 0; i < size(); ++i) SlowDisk(i, std::nullopt, {});
  for (auto& node : nodes_) {
    node->process.Kill();
    node->disk.Unmount();
    if (node->small_disk) umount2(node->directory.c_str(), MNT_DETACH);
    if (node->clock_offset != nullptr) munmap(node->clock_offset, sizeof *node->clock_offset);
    if (node->delays != nullptr) munmap(node->delays, sizeof *node->delays);
  }
}

Status Cluster::MakeNode(int i, const std::string& directory) {
  auto node = std::make_unique<Node>();
  node->name = "n" + std::to_string(i + 1);
  node->directory = directory + "/" + node->name;
  for (int* port : {&node->client_port, &node->peer_port, &node->http_port}) {
    RAFTKV_ASSIGN_OR_RETURN(*port, FreePort());
  }
  node->advertised_port = node->client_port;
  node->endpoint = "127.0.0.1:" + std::to_string(node->client_port);
  std::error_code error;
  fs::create_directories(node->directory, error);
  if (error || !fs::is_empty(node->directory, error)) {
    return {Code::kAlreadyExists, node->directory + " can't be made, or is not empty"};
  }
  // Notes of an earlier run are of other files.
  for (const char* beside : {".undo", ".undo.new", ".clock"}) {
    fs::remove(node->directory + beside, error);
  }
  nodes_.push_back(std::move(node));
  return PrepareDirectory(i);
}

Status Cluster::PrepareDirectory(int i) {
  Node* const node = nodes_[i].get();
  if (i == 0 && options_.faults.contains(Fault::kDisk)) {
    const std::string size =
        "size=" + std::to_string((is_raftkv() ? kSmallDiskBytes : kForeignSmallDiskBytes) +
                                 kRoomForPreloadedByte * options_.preload_bytes);
    node->small_disk = mount("tmpfs", node->directory.c_str(), "tmpfs", 0, size.c_str()) == 0;
  }
  std::ofstream(DelaysPath(i)) << std::string(sizeof(DiskDelays), '\0');
  node->delays = DiskDelays::Map(DelaysPath(i).c_str());
  if (node->delays == nullptr) return SystemError("make " + DelaysPath(i));
  if (libraries_.shim.empty()) return Status::Ok();
  std::error_code error;
  fs::create_directories(node->directory + "/undo", error);
  return MakeClock(node);
}

Status Cluster::MakeClock(Node* node) {
  // Not in the directory: to map a page that a full disk has no room for is a SIGBUS.
  const std::string path = node->directory + ".clock";
  const int fd = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0 || ftruncate(fd, sizeof(int64_t)) != 0) return SystemError("make " + path);
  void* map = mmap(nullptr, sizeof(int64_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
  if (map == MAP_FAILED) return SystemError("map " + path);
  node->clock_offset = static_cast<std::atomic<int64_t>*>(map);
  return Status::Ok();
}

std::vector<std::string> Cluster::Endpoints() const {
  std::vector<std::string> endpoints;
  for (const auto& node : nodes_) endpoints.push_back(node->endpoint);
  return endpoints;
}

int Cluster::small_disk() const {
  for (int i = 0; i < static_cast<int>(nodes_.size()); ++i) {
    if (nodes_[i]->small_disk) return i;
  }
  return -1;
}

std::string Cluster::InitialCluster() const {
  std::string peers;
  for (const auto& peer : nodes_) {
    peers += (peers.empty() ? "" : ",") + peer->name + "=" + SecureUrl(peer->called_port);
  }
  return peers;
}

StatusOr<std::vector<std::string>> Cluster::ForeignCommand(int i) const {
  const Node& node = *nodes_[i];
  const std::string data = node.directory + "/data";
  mkdir(data.c_str(), 0700);
  const std::map<std::string, std::string> values = {
      {"name", node.name},
      {"data", libraries_.disk.empty() ? data : MountPoint(i)},
      {"client_url", Url(node.client_port)},
      {"advertise_client_url", Url(node.advertised_port)},
      {"client_port", std::to_string(node.client_port)},
      {"listen_peer_url", Url(node.peer_port)},
      {"listen_peer_port", std::to_string(node.peer_port)},
      {"peer_url", PeerUrl(i)},
      {"cluster", InitialCluster()},
      {"state", node.joins ? "existing" : "new"}};
  RAFTKV_ASSIGN_OR_RETURN(std::string line, FillIn(options_.start, values));
  for (const std::string& flag : options_.node_flags) line += " " + ShellWord(flag);
  return std::vector<std::string>{"/bin/sh", "-c", "exec " + line};
}

std::vector<std::string> Cluster::RaftkvCommand(int i) const {
  const Node& node = *nodes_[i];
  std::vector<std::string> command = {
      options_.raftkvd,
      "--name=" + node.name,
      "--data-dir=" + node.directory + "/data",
      "--listen-client-urls=" + SecureUrl(node.client_port),
      "--advertise-client-urls=" + SecureUrl(node.advertised_port),
      "--listen-peer-urls=" + SecureUrl(node.peer_port),
      "--initial-advertise-peer-urls=" + SecureUrl(node.called_port),
      "--listen-http-urls=" + Url(node.http_port),
      "--initial-cluster=" + InitialCluster(),
      "--initial-cluster-token=torture",
      std::string("--initial-cluster-state=") + (node.joins ? "existing" : "new"),
      "--heartbeat-interval=50",
      "--election-timeout=500",
      // Small, so that flushes, cuts of the log and snapshots happen in a run.
      "--memtable-bytes=262144",
      "--replay-entries-max=2000",
      "--snapshot-catchup-entries=1000",
      "--corrupt-check-time-s=10",
      "--watch-progress-notify-interval=300ms",
  };
  // The preload has few entries. Without this, a new member would get it from the log.
  if (options_.preload_bytes > 0) command.push_back("--snapshot-catchup-bytes=1048576");
  // Every other life stops taking writes in time; the others meet the full disk in the middle of
  // one. Their reserve is not 0, because such a node would not lower the alarm of its last life.
  if (node.small_disk) {
    command.push_back(std::string("--free-space-reserve-bytes=") +
                      (node.lives % 2 == 0 ? "16777216" : "1"));
  }
  command.insert(command.end(), tls_flags_.begin(), tls_flags_.end());
  command.insert(command.end(), options_.node_flags.begin(), options_.node_flags.end());
  return command;
}

std::vector<std::string> Cluster::UndoEnvironment(int i) const {
  const std::string& directory = nodes_[i]->directory;
  std::vector<std::string> environment = {"RAFTKV_TORTURE_DATA=" + directory + "/data",
                                          "RAFTKV_TORTURE_LOG=" + UndoPath(i),
                                          "RAFTKV_TORTURE_UNDO=" + directory + "/undo"};
  environment.push_back(std::string(DiskDelays::kVariable) + "=" + DelaysPath(i));
  if (options_.lying_disk) environment.push_back("RAFTKV_TORTURE_LIE=1");
  return environment;
}

std::vector<std::string> Cluster::Environment(int i) const {
  const Node& node = *nodes_[i];
  std::vector<std::string> environment;
  if (is_raftkv()) environment = UndoEnvironment(i);
  std::string preload = libraries_.slow_disk;
  if (!libraries_.shim.empty()) {
    preload += (preload.empty() ? "" : ":") + libraries_.shim;
    environment.push_back("RAFTKV_TORTURE_CLOCK=" + node.directory + ".clock");
  }
  if (!libraries_.caller.empty() && is_raftkv()) {
    preload += (preload.empty() ? "" : ":") + libraries_.caller;
    environment.push_back("RAFTKV_TORTURE_ADDRESS=" + Network::AddressOf(i));
  }
  if (!preload.empty()) {
    // A node that was built with AddressSanitizer refuses to start behind another library.
    const char* const asan = std::getenv("ASAN_OPTIONS");
    environment.push_back("ASAN_OPTIONS=verify_asan_link_order=0:" +
                          std::string(asan == nullptr ? "" : asan));
    environment.push_back("LD_PRELOAD=" + preload);
  }
  return environment;
}

bool Cluster::HasMovableClock(int i) const {
  const Node& node = *nodes_[i];
  const std::string maps = ReadFrom("/proc/" + std::to_string(node.process.pid()) + "/maps", 0);
  return maps.find(node.directory + ".clock") != std::string::npos;
}

Status Cluster::MountDisk(int i) {
  if (libraries_.disk.empty()) return Status::Ok();
  std::vector<std::string> environment = UndoEnvironment(i);
  environment.push_back("LD_PRELOAD=" + libraries_.shim);
  return nodes_[i]->disk.Mount(libraries_.disk, environment, nodes_[i]->directory + "/data",
                               MountPoint(i));
}

Status Cluster::TryDisk() {
  const Status mounted = MountDisk(0);
  if (!mounted.ok()) libraries_.disk.clear();
  return mounted;
}

Status Cluster::Start(int i) {
  Node& node = *nodes_[i];
  node.paused = false;
  ++node.lives;
  node.log_bytes_before = LogBytes(i);
  RAFTKV_RETURN_IF_ERROR(MountDisk(i));
  RAFTKV_ASSIGN_OR_RETURN(const auto command, is_raftkv() ? RaftkvCommand(i) : ForeignCommand(i));
  return node.process.Start(command, Environment(i), LogPath(i));
}

void Cluster::Kill(int i) {
  nodes_[i]->process.Kill();
  nodes_[i]->paused = false;
}

void Cluster::Pause(int i) {
  nodes_[i]->process.Signal(SIGSTOP);
  nodes_[i]->paused = true;
}

void Cluster::Resume(int i) {
  nodes_[i]->process.Signal(SIGCONT);
  nodes_[i]->paused = false;
}

void Cluster::PullPlug(int i) {
  nodes_[i]->process.Signal(SIGKILL);
  nodes_[i]->disk.PullPlug();
}

StatusOr<PowerCut> Cluster::CutPower(int i, Rng* rng) {
  Kill(i);
  nodes_[i]->disk.Unmount();
  return torture::CutPower(UndoPath(i), nodes_[i]->directory, rng);
}

Status Cluster::WipeData(int i) {
  nodes_[i]->disk.Unmount();
  const std::string& directory = nodes_[i]->directory;
  std::error_code error;
  // With them what could be taken back: a power cut would bring files of the old data.
  fs::remove(UndoPath(i), error);
  for (const fs::directory_entry& kept : fs::directory_iterator(directory + "/undo", error)) {
    fs::remove(kept.path(), error);
  }
  fs::remove_all(directory + "/data", error);
  if (error) return {Code::kIoError, "can't remove " + directory + "/data: " + error.message()};
  return Status::Ok();
}

void Cluster::SetClock(int i, std::chrono::nanoseconds offset) {
  nodes_[i]->clock_offset->store(offset.count());
}

Status Cluster::FillDisk(int i) {
  Node& node = *nodes_[i];
  node.log_bytes_before = LogBytes(i);
  node.full = true;
  const std::string path = node.directory + kFiller;
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return SystemError("open " + path);
  const std::string bytes(1 << 20, 'f');
  while (write(fd, bytes.data(), bytes.size()) > 0) {
  }
  const Status filled = errno == ENOSPC ? Status::Ok() : SystemError("fill " + path);
  close(fd);
  return filled;
}

void Cluster::EmptyDisk(int i) {
  Node& node = *nodes_[i];
  unlink((node.directory + kFiller).c_str());
  if (node.full) node.full_until = std::chrono::steady_clock::now() + kFullDiskEndsWithin;
  node.full = false;
}

void Cluster::SlowDisk(int i, std::optional<DiskCall> kind, std::chrono::microseconds delay) {
  DiskDelays* const delays = nodes_[i]->delays;
  for (size_t call = 0; delays != nullptr && call < delays->microseconds.size(); ++call) {
    if (!kind || call == static_cast<size_t>(*kind)) delays->microseconds[call] = delay.count();
  }
}

int64_t Cluster::DelayedCalls() const {
  int64_t calls = 0;
  for (const auto& node : nodes_) calls += node->delays->delayed_calls;
  return calls;
}

bool Cluster::FullDiskEnded(int i, int status) const {
  const Node& node = *nodes_[i];
  if (!node.full && std::chrono::steady_clock::now() > node.full_until) return false;
  const std::string log = LogOfThisLife(i);
  const bool is_as_documented = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT &&
                                log.find("start the node again") != std::string::npos;
  return SaysDiskIsFull(log) && (is_as_documented || !is_raftkv());
}

std::string Cluster::EndedFromOutside(int i, int status) const {
  if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) {
    return "somebody killed it, the kernel perhaps since memory ran out";
  }
  if (WIFEXITED(status) && WEXITSTATUS(status) == kShimGaveUp) {
    return "what it had not synced could not be noted";
  }
  const std::string log = LogOfThisLife(i);
  if (log.find("can't listen on") != std::string::npos ||
      log.find("address already in use") != std::string::npos) {
    return "another program took its port";
  }
  // Of its own small disk it may have run out; the others share theirs with this program.
  if (!nodes_[i]->small_disk && SaysDiskIsFull(log)) {
    return "the disk with --dir is full: make room, or choose another";
  }
  return "";
}

Status Cluster::Heal() {
  for (int i = 0; i < size(); ++i) {
    if (nodes_[i]->clock_offset != nullptr) SetClock(i, std::chrono::nanoseconds(0));
  }
  return Mend();
}

Status Cluster::Mend() {
  network_.Heal();
  for (int i = 0; i < size(); ++i) {
    SlowDisk(i, std::nullopt, {});
    if (nodes_[i]->small_disk) EmptyDisk(i);
    if (nodes_[i]->paused) Resume(i);
    if (!nodes_[i]->process.started()) RAFTKV_RETURN_IF_ERROR(Start(i));
  }
  return Status::Ok();
}

Status Cluster::CheckRunning() {
  for (int i = 0; i < size(); ++i) {
    Node& node = *nodes_[i];
    const std::optional<int> status = node.process.Ended();
    if (node.disk.HasFailed()) {
      return {Code::kResourceExhausted,
              "the FUSE disk of " + node.name + " has ended; see " + MountPoint(i) + ".log"};
    }
    if (!status) continue;
    if (!FullDiskEnded(i, *status)) {
      const std::string end = "; the end of " + LogPath(i) + ":\n" + LogTail(i);
      const std::string cause = EndedFromOutside(i, *status);
      if (!cause.empty()) return {Code::kResourceExhausted, node.name + " ended: " + cause + end};
      // A joining node waits only so long for the others, which a slow machine may hold up.
      const bool gave_up = LogOfThisLife(i).find(kNobodyAnswers) != std::string::npos;
      return {gave_up ? Code::kDeadlineExceeded : Code::kUnavailable,
              node.name + " ended by itself (" + HowItEnded(*status) + ")" + end};
    }
    ++ended_by_full_disk_;
    if (!node.full) RAFTKV_RETURN_IF_ERROR(Start(i));
  }
  return Status::Ok();
}

size_t Cluster::LogBytes(int i) const {
  std::error_code error;
  const uintmax_t size = fs::file_size(LogPath(i), error);
  return error ? 0 : size;
}

std::string Cluster::LogTail(int i) const {
  const size_t size = LogBytes(i);
  return ReadFrom(LogPath(i), size > kLogTailBytes ? size - kLogTailBytes : 0);
}

std::string Cluster::LogOfThisLife(int i) const {
  return ReadFrom(LogPath(i), nodes_[i]->log_bytes_before);
}

std::string Cluster::PeerUrl(int i) const { return SecureUrl(nodes_[i]->called_port); }

std::string Cluster::SecureUrl(int port) const {
  std::string url = Url(port);
  return tls_flags_.empty() ? url : url.insert(url.find(':'), "s");
}

void Cluster::UseTls(std::vector<std::string> flags) {
  tls_flags_ = std::move(flags);
  for (auto& node : nodes_) node->endpoint = SecureUrl(node->client_port);
}

Status Cluster::Stop() {
  for (auto& node : nodes_) node->process.Signal(SIGTERM);
  for (int i = 0; i < size(); ++i) {
    const std::optional<int> code = nodes_[i]->process.Stop(30);
    if (code != 0) {
      return {code ? Code::kUnavailable : Code::kDeadlineExceeded,
              nodes_[i]->name +
                  (code ? " ended with code " + std::to_string(*code)
                        : " did not end within 30 s of SIGTERM") +
                  "; the end of its log:\n" + LogTail(i)};
    }
  }
  return Status::Ok();
}

}  // namespace raftkv::torture
