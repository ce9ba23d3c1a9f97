#include "server/auth/audit_log.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <thread>
#include <vector>

#include "common/etcd_errors.h"
#include "server/directory_fixture.h"

namespace raftkv::server {
namespace {

using nlohmann::json;

class AuditLogTest : public DirectoryFixture {
 protected:
  std::unique_ptr<AuditLog> Open() {
    return AuditLog::Open(path_, AuditLevel::kWrite, NodeId(7)).value();
  }
  static AuditEntry EntryOf(const std::string& keys) {
    AuditEntry entry;
    entry.time =
        std::chrono::system_clock::time_point(std::chrono::milliseconds(1'800'000'000'007));
    entry.call = "/etcdserverpb.KV/Put";
    entry.user = "u";
    entry.address = "127.0.0.1:5";
    entry.keys = keys;
    entry.result = ErrPermissionDenied();
    return entry;
  }
  static std::vector<std::string> KeysIn(const std::string& path) {
    std::vector<std::string> keys;
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) keys.push_back(json::parse(line)["keys"]);
    return keys;
  }

  std::string path_ = dir_ + "/audit";
};

TEST_F(AuditLogTest, ALineSaysWhoDidWhat) {
  Open()->Add(EntryOf("a to b"));
  std::ifstream file(path_);
  std::string line;
  ASSERT_TRUE(std::getline(file, line));
  EXPECT_EQ(line,
            R"({"time":"2027-01-15T08:00:00.007Z","member":7,"user":"u","address":"127.0.0.1:5",)"
            R"("call":"/etcdserverpb.KV/Put","keys":"a to b","result":"permission_denied",)"
            R"("reason":"etcdserver: permission denied"})");
  struct stat info{};
  ASSERT_EQ(stat(path_.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600u);
}

// A key may contain any bytes, including line breaks.
TEST_F(AuditLogTest, AnyBytesMakeOneLine) {
  Open()->Add(EntryOf("a\n{\"user\":\"root\"}\xff"));
  EXPECT_THAT(KeysIn(path_), testing::ElementsAre("a\n{\"user\":\"root\"}\xef\xbf\xbd"));
}

TEST_F(AuditLogTest, GoesOnWhereItEnded) {
  Open()->Add(EntryOf("1"));
  Open()->Add(EntryOf("2"));
  EXPECT_THAT(KeysIn(path_), testing::ElementsAre("1", "2"));
}

TEST_F(AuditLogTest, AFileThatWasMovedAwayIsFollowedByAnother) {
  auto log = Open();
  log->Add(EntryOf("1"));
  while (KeysIn(path_).empty()) std::this_thread::yield();
  std::filesystem::rename(path_, dir_ + "/old");
  log->Add(EntryOf("2"));
  log.reset();
  EXPECT_THAT(KeysIn(dir_ + "/old"), testing::ElementsAre("1"));
  EXPECT_THAT(KeysIn(path_), testing::ElementsAre("2"));
}

TEST_F(AuditLogTest, AFileThatCannotBeOpenedIsAnErrorAtTheStart) {
  path_ = dir_ + "/none/audit";
  EXPECT_EQ(AuditLog::Open(path_, AuditLevel::kAll, NodeId(7)).status().code(), Code::kIoError);
}

// The log is a pipe that nobody reads. Calls must go on, and the log must say how many lines were
// dropped.
TEST_F(AuditLogTest, ASlowReaderLosesLinesAndHearsHowMany) {
  ASSERT_EQ(mkfifo(path_.c_str(), 0600), 0);
  const int pipe = open(path_.c_str(), O_RDWR | O_CLOEXEC);
  ASSERT_GE(pipe, 0);
  auto log = Open();
  uint64_t added = 0;
  while (log->dropped() == 0) {
    log->Add(EntryOf("k"));
    ++added;
  }
  const uint64_t dropped = log->dropped();
  std::thread closer([&] { log.reset(); });  // writes what waits, which needs a reader
  uint64_t lines = 0;
  uint64_t told = 0;
  std::string text;
  while (lines + told < added) {
    char bytes[65536];
    const ssize_t size = read(pipe, bytes, sizeof(bytes));
    ASSERT_GT(size, 0);
    text.append(bytes, static_cast<size_t>(size));
    size_t begin = 0;
    for (size_t end; (end = text.find('\n', begin)) != std::string::npos; begin = end + 1) {
      const std::string_view line = std::string_view(text).substr(begin, end - begin);
      if (line.find("dropped_lines") == std::string_view::npos) {
        ++lines;
      } else {
        told += json::parse(line)["dropped_lines"].get<uint64_t>();
      }
    }
    text.erase(0, begin);
  }
  closer.join();
  close(pipe);
  EXPECT_EQ(told, dropped);
  EXPECT_EQ(lines + told, added);
}

}  // namespace
}  // namespace raftkv::server
