#include "backup/place/directory_place.h"

#include <sys/stat.h>

#include "backup/place_testing.h"

namespace raftkv::backup::place_test {
namespace {

using DirectoryPlaceTest = PlaceFixture;

TEST_F(DirectoryPlaceTest, OnlyPrepareCreatesTheRootAndAllIsPrivate) {
  const auto place = OpenPlace({.place = "file://" + dir_ + "/x/y/"}).value();
  for (const Status& status :
       {WriteWhole(place.get(), "a/b", "x"), ReadStatus(place.get(), "a/b"), place->Remove("a/b"),
        place->List("a", "").status(), place->Folders().status(), place->RemoveUnfinished("a")}) {
    EXPECT_THAT(status, Fails(Code::kUnavailable, dir_ + "/x/y does not exist"));
  }
  EXPECT_TRUE(std::filesystem::is_empty(dir_));
  ASSERT_EQ(place->Prepare(), Status::Ok());
  ASSERT_EQ(WriteWhole(place.get(), "a/b", "x"), Status::Ok());
  for (const auto& [path, mode] :
       {std::pair{"/x/y", 0700U}, {"/x/y/a", 0700}, {"/x/y/a/b", 0600}}) {
    struct stat facts;
    ASSERT_EQ(stat((dir_ + path).c_str(), &facts), 0);
    EXPECT_EQ(facts.st_mode & 0777, mode) << path;
  }
}

TEST_F(DirectoryPlaceTest, NoticesARootThatGoesAwayDuringAnUpload) {
  const auto place = OpenPlace({.place = dir_}).value();
  const auto upload = place->Begin("a/b", 0).value();
  std::filesystem::remove_all(dir_);
  EXPECT_THAT(upload->Finish(), Fails(Code::kUnavailable, "does not exist"));
}

TEST_F(DirectoryPlaceTest, RefusesAFileAsItsRoot) {
  EXPECT_THAT(OpenPlace({.place = Save("file", "")}).value()->Prepare(),
              Fails(Code::kInvalidArgument, "is not a directory"));
}

TEST_F(DirectoryPlaceTest, StopsInTheMiddleOfAWriteToKeepRoomAndLeavesNothing) {
  uint64_t most = 0;
  const auto place = MakeDirectoryPlace("disk", dir_, 7'000'000, [&](int fd) {
    struct stat facts;
    fstat(fd, &facts);
    most = facts.st_size;
    return 10'000'000 - most;
  });
  const auto upload = place->Begin("a/b", 0).value();
  EXPECT_THAT(upload->Write(Pattern(5'000'000)), Fails(Code::kResourceExhausted, "a/b"));
  EXPECT_GT(most, 0);
  EXPECT_LE(most, 3'000'000);
  EXPECT_TRUE(std::filesystem::is_empty(dir_));
  EXPECT_EQ(upload->Finish().code(), Code::kResourceExhausted);
}

TEST_F(DirectoryPlaceTest, AsksTheRealDiskForItsRoom) {
  const auto write = [&](uint64_t keep) {
    return WriteWhole(OpenPlace({.place = dir_, .keep_free_bytes = keep}).value().get(), "a", "x");
  };
  EXPECT_EQ(write(uint64_t{1} << 62).code(), Code::kResourceExhausted);
  EXPECT_EQ(write(1), Status::Ok());
}

}  // namespace
}  // namespace raftkv::backup::place_test
