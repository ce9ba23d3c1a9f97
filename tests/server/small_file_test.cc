#include "datadir/small_files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "server/directory_fixture.h"

namespace raftkv::server {
namespace {

namespace fs = std::filesystem;

class MarkerFileTest : public DirectoryFixture {
 protected:
  std::string Read(const std::string& name) const {
    std::ifstream in(dir_ + "/" + name);
    return {std::istreambuf_iterator<char>(in), {}};
  }
};

TEST_F(MarkerFileTest, WritesReplacesAndLeavesNothingBeside) {
  ASSERT_TRUE(datadir::WriteSmallFile(dir_, "member", "n1\n").ok());
  EXPECT_EQ(Read("member"), "n1\n");
  ASSERT_TRUE(datadir::WriteSmallFile(dir_, "member", "n2\n").ok());
  EXPECT_EQ(Read("member"), "n2\n");
  EXPECT_EQ(std::distance(fs::directory_iterator(dir_), {}), 1);
}

TEST_F(MarkerFileTest, AnUnwritableDirectoryIsAnError) {
  const Status status = datadir::WriteSmallFile(dir_, "missing/member", "n1\n");
  EXPECT_EQ(status.code(), Code::kIoError);
  EXPECT_NE(status.message().find(dir_ + "/missing/member"), std::string::npos);
}

}  // namespace
}  // namespace raftkv::server
