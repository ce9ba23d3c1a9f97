#include "common/files/new_file.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace raftkv {
namespace {

class NewFileTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(folder_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  std::string In(const std::string& name) const { return folder_ + "/" + name; }
  static std::string Content(const std::string& path) {
    return (std::ostringstream() << std::ifstream(path).rdbuf()).str();
  }

  std::string folder_ = testing::TempDir() + "new_file.XXXXXX";
};

TEST_F(NewFileTest, TheOldFileStaysUntilTheNewOneIsPublished) {
  ASSERT_TRUE(WriteNewFile(In("file"), "old", 0644).ok());
  NewFile file;
  ASSERT_TRUE(file.Create(In("part")).ok());
  ASSERT_TRUE(file.Write(std::string(3 << 20, 'n')).ok());
  ASSERT_TRUE(file.Truncate(1).ok());
  ASSERT_TRUE(file.Write("ew").ok());
  EXPECT_EQ(Content(In("file")), "old");
  ASSERT_TRUE(file.Publish(In("file")).ok());
  EXPECT_EQ(Content(In("file")), "new");
  EXPECT_EQ(static_cast<int>(std::filesystem::status(In("file")).permissions()), 0600);
}

TEST_F(NewFileTest, AFailureLeavesNothing) {
  std::filesystem::create_directory(In("folder"));
  EXPECT_EQ(WriteNewFile(In("folder"), "new", 0600).code(), Code::kIoError);
  EXPECT_FALSE(std::filesystem::exists(In("folder.part")));
}

TEST_F(NewFileTest, ALinkAtTheTemporaryNameIsNotFollowed) {
  ASSERT_TRUE(WriteNewFile(In("other"), "other", 0600).ok());
  std::filesystem::create_symlink(In("other"), In("file.part"));
  ASSERT_TRUE(WriteNewFile(In("file"), "new", 0600).ok());
  EXPECT_EQ(Content(In("other")), "other");
}

TEST_F(NewFileTest, AnUnnamedFileCanBeReadButNotSeen) {
  NewFile file;
  ASSERT_TRUE(file.CreateUnnamed(folder_).ok());
  ASSERT_TRUE(file.Write("new").ok());
  EXPECT_EQ(Content(file.path()), "new");
  EXPECT_TRUE(std::filesystem::is_empty(folder_));
}

}  // namespace
}  // namespace raftkv
