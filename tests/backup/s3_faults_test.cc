// Runs against the mock of tests/e2e/backup/test_s3.py, in which a bucket's name chooses its fault.
#include <chrono>
#include <future>

#include "backup/place/s3_place.h"
#include "backup/place/s3_upload.h"
#include "backup/place_testing.h"

namespace raftkv::backup::place_test {
namespace {

using namespace std::chrono_literals;

class S3Faults : public PlaceFixture, public ::testing::WithParamInterface<std::string> {
 protected:
  Place* Open(const std::string& bucket, std::chrono::seconds stall_time = 60s) {
    options_.place = "s3://" + bucket;
    place_ = OpenS3Place(options_, {patience_, 1ms, stall_time}).value();
    return place_.get();
  }

  PlaceOptions options_{.s3_endpoint = GetParam(), .s3_access_key = "id", .s3_secret_key = "hush"};
  std::chrono::milliseconds patience_ = 30s;
  std::unique_ptr<Place> place_;
  const std::string object_ = Pattern(300'000);
};

TEST_P(S3Faults, Flaky) {
  setenv("AWS_ACCESS_KEY_ID", "id", 1);
  setenv("AWS_SESSION_TOKEN", "token", 1);
  Place* place = Open("flaky");
  EXPECT_EQ(WriteWhole(place, "small", "x"), Status::Ok());
  EXPECT_EQ(WriteWhole(place, "large", Pattern(S3PartBytes(1) + 1)), Status::Ok());
  EXPECT_TRUE(Contents(place, "file") == object_);
}

TEST_P(S3Faults, Down) {
  patience_ = 300ms;
  EXPECT_THAT(WriteWhole(Open("down"), "file", "x"), Fails(Code::kUnavailable, "HTTP 500"));
}

TEST_P(S3Faults, Incomplete) {
  patience_ = 0ms;
  EXPECT_THAT(WriteWhole(Open("incomplete"), "file", Pattern(S3PartBytes(1) + 1)),
              Fails(Code::kUnavailable, "HTTP 200 InternalError"));
}

TEST_P(S3Faults, Cut) {
  EXPECT_TRUE(Contents(Open("cut"), "file") == object_);
  EXPECT_TRUE(Contents(Open("cut-without-ranges"), "file") == object_);
  for (const char* bucket : {"cut-and-replaced", "cut-without-conditions"}) {
    EXPECT_THAT(ReadStatus(Open(bucket), "file"), Fails(Code::kUnavailable, "replaced"));
  }
}

TEST_P(S3Faults, Stall) {
  patience_ = 0ms;
  EXPECT_THAT(ReadStatus(Open("stall", 1s), "file"), Fails(Code::kUnavailable, "too slow"));
}

TEST_P(S3Faults, Cancel) {
  for (const char* bucket : {"stall", "down"}) {
    Place* place = Open(bucket);
    auto status = std::async(std::launch::async, [&] { return WriteWhole(place, "file", "x"); });
    ASSERT_EQ(status.wait_for(300ms), std::future_status::timeout);
    place->Cancel();
    // Without Cancel, the retries would go on for 30 s and the stall for 60 s.
    EXPECT_EQ(status.wait_for(20s), std::future_status::ready);
    EXPECT_EQ(status.get().code(), Code::kCancelled);
  }
}

TEST_P(S3Faults, Refusals) {
  EXPECT_THAT(Open("moved")->Prepare(),
              Fails(Code::kInvalidArgument, "--backup-s3-region eu-west-1"));
  EXPECT_THAT(Open("skewed")->Prepare(), Fails(Code::kUnauthenticated, "clock"));
  const Status denied = Open("denied")->Prepare();
  EXPECT_THAT(denied, Fails(Code::kPermissionDenied, "s3:ListBucket"));
  EXPECT_THAT(denied.message(), Not(HasSubstr("hush")));
  EXPECT_THAT(ReadStatus(Open("website"), "file"),
              Fails(Code::kUnavailable, "--backup-s3-endpoint"));
}

TEST_P(S3Faults, Pages) {
  Place* place = Open("pages");
  EXPECT_THAT(place->Folders().value(), ElementsAre("first", "second"));
  EXPECT_EQ(place->RemoveUnfinished(""), Status::Ok());
  EXPECT_THAT(Open("endless")->List("", "").status(), Fails(Code::kUnavailable, "next page"));
}

TEST_P(S3Faults, Tls) {
  EXPECT_THAT(Open("good")->Remove("file"), Fails(Code::kUnavailable, "--backup-s3-ca-file"));
  options_.s3_ca_file = Variable("RAFTKV_TEST_S3_MOCK_CA");
  EXPECT_EQ(Open("good")->Remove("file"), Status::Ok());
}

std::vector<std::string> MockEndpoints() {
  const std::string endpoint = Variable("RAFTKV_TEST_S3_MOCK");
  if (endpoint.empty()) return {};
  return {endpoint};
}

INSTANTIATE_TEST_SUITE_P(Mock, S3Faults, ::testing::ValuesIn(MockEndpoints()));
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(S3Faults);

}  // namespace
}  // namespace raftkv::backup::place_test
