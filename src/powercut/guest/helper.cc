// raftkv-powercut-guest: does the work inside raftkv-powercut's virtual machine that a shell can't do, or
// only slowly.
//
//   mark TEXT           writes a mark
//   send ADDRESS PORT FILE   sends the file's requests, and writes a mark for each acknowledgement
//   watch FOLDER        marks renames and changes of a MANIFEST, and plays a neighbour that syncs
//   export FS OPTIONS   for each line "next" on standard input: mounts the disk, and copies its files out
//
// A mark is a sector of text behind the file system, so it has its place in the log of the disk's writes.
#include <arpa/inet.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/inotify.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <random>
#include <sstream>
#include <string>
#include <vector>

namespace {

namespace fs = std::filesystem;

constexpr char kDisk[] = "/dev/vda";
constexpr char kTransferDisk[] = "/dev/vdb";
constexpr char kMountPoint[] = "/mnt";
constexpr size_t kSector = 512;
constexpr size_t kPage = 4096;

// Returns the result of a system call, or throws if it has failed.
template <typename Number>
Number Must(Number result, const std::string& what) {
  if (result < 0) throw std::system_error(errno, std::generic_category(), what);
  return result;
}

void Mark(const std::string& text) {
  static const int disk = Must(open(kDisk, O_WRONLY | O_DIRECT), kDisk);
  static const off_t last_sector = lseek(disk, -static_cast<off_t>(kSector), SEEK_END);
  alignas(kPage) std::array<char, kSector> sector{};
  text.copy(sector.data(), kSector);
  Must(pwrite(disk, sector.data(), kSector, last_sector), "write a mark");
}

bool IsAcknowledged(const sockaddr_in& node, const std::string& request) {
  const int connection = Must(socket(AF_INET, SOCK_STREAM, 0), "socket");
  std::string status(std::strlen("HTTP/1.1 200"), ' ');
  if (connect(connection, reinterpret_cast<const sockaddr*>(&node), sizeof(node)) == 0 &&
      send(connection, request.data(), request.size(), MSG_NOSIGNAL) > 0) {
    recv(connection, status.data(), status.size(), MSG_WAITALL);
  }
  close(connection);
  return status.ends_with(" 200");
}

// Each request takes three lines: the mark, the path and the body.
void Send(const std::string& address, const std::string& port, const std::string& file) {
  constexpr int kTriesMax = 1500;
  sockaddr_in node{.sin_family = AF_INET,
                   .sin_port = htons(static_cast<uint16_t>(std::stoi(port)))};
  inet_pton(AF_INET, address.c_str(), &node.sin_addr);
  std::ifstream lines(file);
  std::string mark;
  std::string path;
  std::string body;
  while (std::getline(lines, mark) && std::getline(lines, path) && std::getline(lines, body)) {
    const std::string request = "POST " + path + " HTTP/1.1\r\nHost: " + address +
                                "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
                                body;
    for (int tries = 0; !IsAcknowledged(node, request); ++tries) {
      if (tries == kTriesMax) throw std::runtime_error("the node does not answer: " + mark);
      usleep(200'000);
    }
    Mark(mark);
  }
}

// Starts a process that appends to a file and syncs it whenever the returned pipe gets a byte. That commits
// the file system's journal, with whatever the node has changed and not yet synced.
int StartNeighbour() {
  std::array<int, 2> ends{};
  Must(pipe(ends.data()), "pipe");
  if (Must(fork(), "fork") != 0) return ends[1];
  close(ends[1]);
  const int file = Must(open("/mnt/neighbour", O_WRONLY | O_CREAT | O_APPEND, 0600), "neighbour");
  std::array<char, kPage> calls{};
  while (read(ends[0], calls.data(), calls.size()) > 0) {
    Must(write(file, "line\n", 5), "neighbour");
    Must(fsync(file), "neighbour");
  }
  std::exit(0);
}

void WatchTree(int events, const fs::path& folder, std::map<int, fs::path>* folders) {
  const int id =
      inotify_add_watch(events, folder.c_str(), IN_CREATE | IN_MODIFY | IN_MOVED_TO | IN_DELETE);
  if (id < 0) return;  // it is gone again
  (*folders)[id] = folder;
  std::error_code gone;
  for (const auto& entry : fs::directory_iterator(folder, gone)) {
    if (entry.is_directory(gone)) WatchTree(events, entry.path(), folders);
  }
}

void Watch(const fs::path& top) {
  // On the one processor, both processes then run between a change and the node's sync of it.
  const sched_param priority{.sched_priority = 1};
  Must(sched_setscheduler(0, SCHED_FIFO, &priority), "set the priority");
  const int neighbour = StartNeighbour();
  const int events = Must(inotify_init(), "inotify");
  std::map<int, fs::path> folders;
  WatchTree(events, top, &folders);
  std::minstd_rand dice;
  alignas(inotify_event) std::array<char, 16 * kPage> buffer{};
  while (true) {
    const auto size =
        static_cast<size_t>(Must(read(events, buffer.data(), buffer.size()), "inotify"));
    for (size_t at = 0; at < size;) {
      const auto* event = reinterpret_cast<const inotify_event*>(&buffer[at]);
      at += sizeof(inotify_event) + event->len;
      const std::string name = event->len > 0 ? event->name : "";
      if ((event->mask & IN_ISDIR) != 0) WatchTree(events, folders[event->wd] / name, &folders);
      const bool is_rename = (event->mask & IN_MOVED_TO) != 0;
      const bool is_risky =
          is_rename || ((event->mask & IN_MODIFY) != 0 && name.starts_with("MANIFEST-"));
      if (is_risky) Mark((is_rename ? "rename " : "manifest ") + name);
      // A neighbour that always synced would make up for syncs that the node lacks.
      if (dice() % (is_risky ? 2 : 24) == 0) Must(write(neighbour, "!", 1), "call the neighbour");
    }
  }
}

// Writes records to the transfer disk. files.py reads them.
class Archive {
 public:
  // Returns the place for the record's `bytes`.
  char* Add(char kind, const std::string& path, off_t number, size_t bytes) {
    const std::string head =
        kind + (" " + std::to_string(number)) + " " + std::to_string(bytes) + " " + path + "\n";
    if (used_ + head.size() + bytes > kBytesMax)
      throw std::runtime_error("the files are too large");
    char* const place = data_ + used_ + head.copy(data_ + used_, head.size());
    used_ += head.size() + bytes;
    return place;
  }

  // Leaves out holes, such as the 128 MB that etcd reserves for its log.
  void AddFile(const std::string& path) {
    const int file = Must(open(path.c_str(), O_RDONLY | O_NOATIME), path);
    const off_t size = lseek(file, 0, SEEK_END);
    Add('f', path, size, 0);
    for (off_t end = 0; end < size;) {
      const off_t begin = lseek(file, end, SEEK_DATA);
      if (begin < 0 && errno == ENXIO) break;
      end = Must(lseek(file, Must(begin, path), SEEK_HOLE), path);
      const auto bytes = static_cast<size_t>(end - begin);
      if (Must(pread(file, Add('p', path, begin, bytes), bytes, begin), path) != end - begin) {
        throw std::runtime_error(path + " can't be read to its end");
      }
    }
    close(file);
  }

  void Finish() {
    Add('e', "", 0, 0);
    Must(pwrite(disk_, data_, (used_ / kPage + 1) * kPage, 0), kTransferDisk);
    used_ = 0;
  }

 private:
  static constexpr size_t kBytesMax = 256 << 20;
  const int disk_ = Must(open(kTransferDisk, O_WRONLY | O_DIRECT), kTransferDisk);
  char* const data_ = static_cast<char*>(std::aligned_alloc(kPage, kBytesMax + kPage));
  size_t used_ = 0;
};

// mount(2) takes these options as flags. They change nothing in a recovery.
std::string OwnOptions(const std::string& options) {
  const std::array<std::string, 13> general = {
      "defaults", "rw",    "noatime", "nodiratime", "relatime", "strictatime", "lazytime",
      "sync",     "async", "dirsync", "nodev",      "nosuid",   "noexec"};
  std::istringstream all(options);
  std::string own;
  for (std::string option; std::getline(all, option, ',');) {
    if (std::ranges::count(general, option) == 0) own += (own.empty() ? "" : ",") + option;
  }
  return own;
}

// Answers as the guest's shell does. It stays, because starting a program under emulation is slow.
void Export(const std::string& kind, const std::string& options) {
  Archive archive;
  for (std::string line;
       std::cout << "@@ 0" << std::endl && std::getline(std::cin, line) && line == "next";) {
    Must(mount(kDisk, kMountPoint, kind.c_str(), MS_NOATIME, OwnOptions(options).c_str()), "mount");
    for (const auto& entry : fs::recursive_directory_iterator("/mnt/data")) {
      if (entry.is_directory()) archive.Add('d', entry.path(), 0, 0);
      if (entry.is_regular_file()) archive.AddFile(entry.path());
    }
    Must(umount(kMountPoint), "unmount");
    archive.Finish();
  }
}

}  // namespace

int main(int count, char** arguments) try {
  // On any other machine, a mark would overwrite the end of a real disk.
  if (std::getenv("RAFTKV_POWERCUT_GUEST") == nullptr) {
    throw std::runtime_error("only raftkv-powercut runs this program, in its virtual machine");
  }
  const std::vector<std::string> words(arguments + 1, arguments + count);
  if (count == 3 && words[0] == "mark") {
    Mark(words[1]);
  } else if (count == 5 && words[0] == "send") {
    Send(words[1], words[2], words[3]);
  } else if (count == 3 && words[0] == "watch") {
    Watch(words[1]);
  } else if (count == 4 && words[0] == "export") {
    Export(words[1], words[2]);
  } else {
    throw std::runtime_error("unknown arguments");
  }
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
