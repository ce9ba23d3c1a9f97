// Counts from logs that are rotated and deleted. The end-to-end tests read the real lines.

#include "torture/reports/store_meter.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>

namespace raftkv::torture {
namespace {

TEST(StoreMeter, CountsEachFlushOnceAcrossRotationsAndWipes) {
  std::string node = testing::TempDir() + "raftkv-meter-XXXXXX";
  ASSERT_NE(mkdtemp(node.data()), nullptr);
  const std::string db = node + "/data/db";
  const auto log = [&](const std::string& text) {
    std::filesystem::create_directories(db);
    std::ofstream(db + "/LOG", std::ios::app) << text;
  };
  const std::string flush = "] [JOB 5] Level-0 flush table #27: 26623 bytes OK\n";
  EXPECT_FALSE(StoreMeter({node}).Read().flushes);
  log("[f.cc:1] [kv" + flush);  // of the preload
  StoreMeter meter({node});
  log("[f.cc:1] [raft_log" + flush + "[f.cc:1] [kv");
  EXPECT_EQ(meter.Read().flushes, 0u);
  log(flush);
  std::filesystem::rename(db + "/LOG", db + "/LOG.1");
  log("[f.cc:1] [kv" + flush);
  EXPECT_EQ(meter.Read().flushes, 2u);
  log("[f.cc:1] [kv" + flush);
  std::filesystem::remove_all(db);
  log("[f.cc:1] [kv.7" + flush);
  EXPECT_EQ(meter.Read().flushes, 4u);
  EXPECT_FALSE(meter.Read().snapshots);  // the node's own log is elsewhere
  std::filesystem::remove_all(node);
}

}  // namespace
}  // namespace raftkv::torture
