// Runs against buckets with rules. tests/e2e/backup/test_buckets.py and test_minio.py choose the
// rules for each case, and look at the requests.
#include <chrono>
#include <thread>

#include "backup/place/s3_place.h"
#include "backup/place/s3_upload.h"
#include "backup/place_testing.h"
#include "common/errors/reason.h"

namespace raftkv::backup::place_test {
namespace {

class S3Rules : public PlaceFixture, public ::testing::WithParamInterface<std::string> {
 protected:
  Status Put(const std::string& path, const std::string& bytes = "x") {
    return WriteWhole(place_.get(), path, bytes);
  }

  const std::unique_ptr<Place> place_ = OpenPlace(StoreOptions("p")).value();
  const std::string large_ = Pattern(S3PartBytes(1) + 1);
};

TEST_P(S3Rules, Writes) {
  ASSERT_EQ(Put("large", large_), Status::Ok());
  EXPECT_TRUE(Contents(place_.get(), "large") == large_);
  for (const char* path : {"1", "2", "3"}) EXPECT_EQ(Put(path, path), Status::Ok());
  EXPECT_EQ(Put("empty", ""), Status::Ok());
  EXPECT_THAT(Names(place_.get(), ""), ElementsAre("1", "2", "3", "empty", "large"));
}

TEST_P(S3Rules, Replaces) {
  for (const std::string& bytes : {std::string("old"), large_, std::string("new")}) {
    EXPECT_EQ(Put("file", bytes), Status::Ok());
    EXPECT_TRUE(Contents(place_.get(), "file") == bytes);
  }
}

TEST_P(S3Rules, CannotReplace) {
  ASSERT_EQ(Put("file", "old"), Status::Ok());
  EXPECT_THAT(Put("file", "new"), Fails(Code::kAlreadyExists, "p/file"));
  EXPECT_THAT(Put("file", large_), Fails(Code::kAlreadyExists, "p/file"));
  EXPECT_THAT(WriteWhole(OpenPlace(StoreOptions("p")).value().get(), "file", "new"),
              Fails(Code::kAlreadyExists, "p/file"));
  EXPECT_EQ(Contents(place_.get(), "file"), "old");
  EXPECT_EQ(Put("other"), Status::Ok());
}

TEST_P(S3Rules, CannotWrite) {
  for (const Status& status : {Put("file"), Put("file", large_)}) {
    EXPECT_THAT(status.ToString(), ::testing::ContainsRegex(Variable("RAFTKV_TEST_S3_ERROR")));
  }
}

TEST_P(S3Rules, GuessesWrongly) {
  for (const uint64_t expected : {uint64_t{1}, uint64_t{17} << 30, uint64_t{1} << 60}) {
    const auto upload = place_->Begin(std::to_string(expected), expected).value();
    for (int i = 0; i < 3; ++i) ASSERT_EQ(upload->Write(large_), Status::Ok());
    EXPECT_EQ(upload->Finish(), Status::Ok());
  }
}

TEST_P(S3Rules, RemovesAll) {
  EXPECT_EQ(place_->Remove("0"), Status::Ok());
  EXPECT_EQ(place_->RemoveMany(Names(place_.get(), "")), Status::Ok());
}

TEST_P(S3Rules, CannotRemoveTheFirst) {
  EXPECT_THAT(place_->Remove("0"), Fails(Code::kPermissionDenied, "p/0"));
  EXPECT_THAT(place_->RemoveMany(Names(place_.get(), "")), Fails(Code::kPermissionDenied, "p/0"));
}

TEST_P(S3Rules, FindsTheFirstArchived) {
  const Status status = ReadStatus(place_.get(), "0");
  EXPECT_THAT(status, Fails(Code::kFailedPrecondition, "p/0: it is archived; get it back with"));
  EXPECT_EQ(status.reason(), Reason::kArchivedFile);
  EXPECT_EQ(Contents(place_.get(), "1"), "1");
  const std::vector<StoredFile> files = place_->List("", "").value();
  EXPECT_TRUE(files.at(0).is_archived);
  EXPECT_FALSE(files.at(1).is_archived);
}

TEST_P(S3Rules, ReadsFromManyThreads) {
  std::vector<std::jthread> threads;
  for (int i = 0; i < 32; ++i) {
    threads.emplace_back([this, name = std::to_string(i)] {
      for (int round = 0; round < 5; ++round) EXPECT_EQ(Contents(place_.get(), name), name);
    });
  }
}

TEST_P(S3Rules, ReadsSlowly) {
  using namespace std::chrono_literals;
  const std::string bytes = Pattern(1'000'000);
  ASSERT_EQ(Put("file", bytes), Status::Ok());
  std::string got;
  const auto take = [&](std::string_view more) {
    if (got.empty() || got.size() + more.size() == bytes.size()) std::this_thread::sleep_for(2s);
    got += more;
    return Status::Ok();
  };
  EXPECT_EQ(OpenS3Place(StoreOptions("p"), {.stall_time = 1s}).value()->Read("file", take),
            Status::Ok());
  EXPECT_TRUE(got == bytes);
}

INSTANTIATE_TEST_SUITE_P(Store, S3Rules, ::testing::ValuesIn(IfThereIsAStore({"s3"})));
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(S3Rules);

}  // namespace
}  // namespace raftkv::backup::place_test
