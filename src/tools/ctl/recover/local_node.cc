#include "tools/ctl/recover/local_node.h"

#include <fmt/core.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <thread>

#include "common/text.h"
#include "common/url.h"
#include "datadir/open.h"
#include "etcd/data_directory.h"
#include "store/engine/directory_lock.h"

namespace raftkv::tools::ctl {
namespace {

constexpr char kPackagedDirectory[] = "/var/lib/raftkv/data";
// A node may have just been started, and opens its client port only after it has waited for a few seconds.
constexpr std::chrono::seconds kListenPatience(5);

struct LocalNode {
  std::string data_dir;
  std::set<std::string> addresses;  // at which it listens, as /proc/net/tcp writes them
};

std::vector<std::filesystem::path> EntriesOf(const std::filesystem::path& folder) {
  std::vector<std::filesystem::path> entries;
  std::error_code error;
  for (std::filesystem::directory_iterator it(folder, error), end; !error && it != end;
       it.increment(error)) {
    entries.push_back(it->path());
  }
  return entries;
}

LocalNode ReadProcess(const std::filesystem::path& process) {
  LocalNode node;
  std::error_code error;
  std::set<std::string> files;
  for (const std::filesystem::path& descriptor : EntriesOf(process / "fd")) {
    const std::filesystem::path file = std::filesystem::read_symlink(descriptor, error);
    files.insert(file);
    if (file.filename() != "raftkv.lock") continue;
    // The node may run in a container.
    const bool is_seen = std::filesystem::equivalent(file, descriptor, error);
    node.data_dir = (is_seen ? file : process / "root" / file.relative_path()).parent_path();
  }
  // In another network, the same addresses are those of other clusters.
  if (!std::filesystem::equivalent(process / "ns/net", "/proc/self/ns/net", error)) return node;
  for (const char* table : {"net/tcp", "net/tcp6"}) {
    std::ifstream lines(process / table);
    for (std::string line; std::getline(lines, line);) {
      std::istringstream words(line);
      const std::vector<std::string> columns{std::istream_iterator<std::string>(words), {}};
      if (columns.size() > 9 && columns[3] == "0A" && files.contains("socket:[" + columns[9] + "]"))
        node.addresses.insert(columns[1]);
    }
  }
  return node;
}

std::vector<LocalNode> ListLocalNodes() {
  std::vector<LocalNode> nodes;
  for (const std::filesystem::path& process : EntriesOf("/proc")) {
    std::string program;
    std::ifstream(process / "comm") >> program;
    // The packages also offer the program under etcd's name.
    if (program != "raftkvd" && program != "etcd") continue;
    if (LocalNode node = ReadProcess(process); !node.data_dir.empty())
      nodes.push_back(std::move(node));
  }
  return nodes;
}

std::string AsInProc(const void* address, size_t bytes, int port) {
  std::string text;
  for (size_t at = 0; at < bytes; at += sizeof(uint32_t)) {
    uint32_t word = 0;
    std::memcpy(&word, static_cast<const char*>(address) + at, sizeof word);
    text += fmt::format("{:08X}", word);
  }
  return fmt::format("{}:{:04X}", text, port);
}

bool IsOfThisMachine(const addrinfo& address) {
  const int probe = socket(address.ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool is_own = probe >= 0 && bind(probe, address.ai_addr, address.ai_addrlen) == 0;
  if (probe >= 0) close(probe);
  return is_own;
}

// Returns the addresses at which a local node would get the calls to `endpoint`.
std::vector<std::string> AddressesFor(const std::string& endpoint) {
  const StatusOr<Url> url = ParseUrl(endpoint.contains("://") ? endpoint : "http://" + endpoint);
  addrinfo* found = nullptr;
  if (!url.ok() || getaddrinfo(url->host.c_str(), nullptr, nullptr, &found) != 0) return {};
  std::vector<std::string> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    if (!IsOfThisMachine(*each)) continue;
    addresses.push_back(AsInProc(&in6addr_any, sizeof(in6_addr), url->port));
    if (each->ai_family == AF_INET6) {
      addresses.push_back(AsInProc(&reinterpret_cast<const sockaddr_in6*>(each->ai_addr)->sin6_addr,
                                   sizeof(in6_addr), url->port));
    } else {
      addresses.push_back(AsInProc(&in6addr_any, sizeof(in_addr), url->port));
      addresses.push_back(AsInProc(&reinterpret_cast<const sockaddr_in*>(each->ai_addr)->sin_addr,
                                   sizeof(in_addr), url->port));
    }
  }
  freeaddrinfo(found);
  return addresses;
}

}  // namespace

StatusOr<std::string> FindLocalNode(const std::vector<std::string>& endpoints, bool are_chosen) {
  std::vector<std::string> wanted;
  for (const std::string& endpoint : endpoints) wanted.append_range(AddressesFor(endpoint));
  const auto deadline = std::chrono::steady_clock::now() + kListenPatience;
  std::vector<LocalNode> nodes;
  do {
    nodes = ListLocalNodes();
    if (!are_chosen && nodes.size() == 1) return nodes.front().data_dir;
    for (const std::string& address : wanted) {
      for (const LocalNode& node : nodes) {
        if (node.addresses.contains(address)) return node.data_dir;
      }
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  } while (!wanted.empty() && std::chrono::steady_clock::now() < deadline);
  if (!are_chosen && nodes.empty() && OwnDirectory(kPackagedDirectory).ok())
    return std::string(kPackagedDirectory);
  std::vector<std::string> directories;
  directories.reserve(nodes.size());
  for (const LocalNode& node : nodes) directories.push_back(node.data_dir);
  return Status(Code::kNotFound,
                "this user sees no node on this machine that listens at " + Join(endpoints, ", ") +
                    ". Start the members, and run the command on the machine of one, as root or as "
                    "the node's "
                    "user. Or name its data directory" +
                    (directories.empty() ? "" : "; nodes run in " + Join(directories, ", ")));
}

StatusOr<std::string> OwnDirectory(const std::string& given) {
  for (const std::string& path : {given, given + "/" + etcd::kConvertedFolder}) {
    std::error_code error;
    if (std::filesystem::is_directory(datadir::DatabasePath(path), error) || IsInUse(path))
      return path;
  }
  return Status(Code::kNotFound, given +
                                     " holds no member's data that this user may read, and no "
                                     "node runs there. Start the node, or check its --data-dir");
}

bool IsInUse(const std::string& data_dir) {
  const auto holder = store::DirectoryLock::Holder(data_dir);
  return holder.ok() && holder->has_value();
}

}  // namespace raftkv::tools::ctl
