// A test fixture with an empty directory, which is removed after the test.
#pragma once

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <string>

namespace raftkv::server {

class DirectoryFixture : public testing::Test {
 protected:
  DirectoryFixture() { EXPECT_NE(mkdtemp(dir_.data()), nullptr); }
  ~DirectoryFixture() override { std::filesystem::remove_all(dir_); }

  std::string dir_ = testing::TempDir() + "raftkv-server-XXXXXX";
};

}  // namespace raftkv::server
