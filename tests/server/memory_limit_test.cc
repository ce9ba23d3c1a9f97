#include "server/process/memory_limit.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <vector>

#include "server/config/options.h"
#include "server/directory_fixture.h"

namespace raftkv::server {
namespace {

class MemoryLimitTest : public DirectoryFixture {
 protected:
  void Write(const std::string& name, const std::string& text) const {
    const std::filesystem::path path = dir_ + "/" + name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << "\n";
  }

  static ParsedOptions ParseWithin(uint64_t limit_mib, std::vector<const char*> flags = {}) {
    flags.insert(flags.begin(), "raftkvd");
    return ParseOptions(static_cast<int>(flags.size()), flags.data(), nullptr, limit_mib << 20)
        .value();
  }
};

TEST_F(MemoryLimitTest, TakesTheLowestLimitOfTheGroupsAboveTheProcess) {
  const uint64_t of_machine = MemoryLimitBytes(dir_);
  EXPECT_GT(of_machine, 64u << 20);
  Write("proc/self/cgroup", "0::/pods/pod:1/node");
  Write("sys/fs/cgroup/pods/pod:1/node/memory.max", "max");
  EXPECT_EQ(MemoryLimitBytes(dir_), of_machine);
  Write("sys/fs/cgroup/pods/memory.max", "9000");
  Write("sys/fs/cgroup/pods/pod:1/memory.max", "5000");
  Write("sys/fs/cgroup/pods/other/memory.max", "1000");
  EXPECT_EQ(MemoryLimitBytes(dir_), 5000u);
}

TEST_F(MemoryLimitTest, FindsTheLimitOfAContainerThatSeesOnlyItsOwnGroupOfVersion1) {
  Write("proc/self/cgroup", "5:cpu,cpuacct:/docker/abc\n4:memory:/docker/abc\n0::/");
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
  Write("proc/meminfo", "MemTotal:        2097152 kB");
  EXPECT_EQ(MemoryLimitBytes(dir_), 2u << 30);
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912");
  EXPECT_EQ(MemoryLimitBytes(dir_), 536870912u);
}

TEST_F(MemoryLimitTest, TakesTheLowestOfBothLimitsOfAGroupAndTheMachine) {
  Write("proc/self/cgroup", "0::/node");
  Write("proc/meminfo", "MemTotal:        2097152 kB");
  EXPECT_EQ(MemoryLimitBytes(dir_), 2u << 30);
  Write("proc/meminfo", "MemTotal:         262144 kB");
  EXPECT_EQ(MemoryLimitBytes(dir_), 256u << 20);
  Write("sys/fs/cgroup/node/memory.max", "900000000");
  Write("sys/fs/cgroup/node/memory.high", "max");
  EXPECT_EQ(MemoryLimitBytes(dir_), 256u << 20);
  Write("sys/fs/cgroup/node/memory.high", "200000000");
  EXPECT_EQ(MemoryLimitBytes(dir_), 200'000'000u);
}

TEST_F(MemoryLimitTest, TheNumberOfLoopsFollowsTheMemory) {
  EXPECT_EQ(ParseWithin(256, {"--processors=64"}).options.threads.client_loops(), 4u);
  EXPECT_EQ(ParseWithin(2048, {"--processors=64"}).options.threads.client_loops(), 32u);
}

TEST_F(MemoryLimitTest, RoundsAQuotaOfProcessorsUp) {
  Write("proc/self/cgroup", "0::/pods/node");
  Write("sys/fs/cgroup/pods/node/cpu.max", "max 100000");
  EXPECT_EQ(ProcessorQuota(dir_), std::nullopt);
  Write("sys/fs/cgroup/pods/cpu.max", "250000 100000");
  EXPECT_EQ(ProcessorQuota(dir_), 3u);
}

TEST_F(MemoryLimitTest, FindsAQuotaOfVersion1) {
  Write("proc/self/cgroup", "6:cpuset:/\n5:cpu,cpuacct:/docker/abc");
  Write("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000");
  Write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1");
  EXPECT_EQ(ProcessorQuota(dir_), std::nullopt);
  Write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000");
  EXPECT_EQ(ProcessorQuota(dir_), 1u);
}

TEST_F(MemoryLimitTest, CachesAndMemtablesTakeHalfOfItAtMost) {
  for (const uint64_t limit_mib : {96, 100, 256, 512, 1535, 1536, 100'000}) {
    const ServerOptions o = ParseWithin(limit_mib).options;
    const uint64_t bytes = o.block_cache_bytes + 3 * o.memtable_bytes + 2 * o.log_memtable_bytes;
    EXPECT_LE(bytes, (limit_mib << 20) / 2) << limit_mib;
  }
  EXPECT_EQ(ParseWithin(1).options.memtable_bytes, 4u << 20);
  const ParsedOptions roomy = ParseWithin(1536);
  EXPECT_EQ(roomy.options.block_cache_bytes, ServerOptions().block_cache_bytes);
  EXPECT_TRUE(roomy.notes.empty());
}

TEST_F(MemoryLimitTest, AFlagWinsEvenIfItHasTheUsualValue) {
  const ParsedOptions parsed = ParseWithin(384, {"--block-cache-bytes=268435456"});
  EXPECT_EQ(parsed.options.block_cache_bytes, 256u << 20);
  EXPECT_EQ(parsed.options.memtable_bytes, 16u << 20);
  ASSERT_EQ(parsed.notes.size(), 1u);
  EXPECT_NE(parsed.notes[0].find("384 MiB"), std::string::npos);
}

}  // namespace
}  // namespace raftkv::server
