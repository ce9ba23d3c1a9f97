// Checks what place.h promises, for each kind of place.
#include <ctime>
#include <thread>

#include "backup/place/s3_upload.h"
#include "backup/place_testing.h"

namespace raftkv::backup::place_test {
namespace {

class PlaceContract : public PlaceFixture, public ::testing::WithParamInterface<std::string> {
 protected:
  void SetUp() override {
    options_.place = dir_ + "/place";
    if (GetParam().ends_with("s3")) {
      options_ = StoreOptions(dir_.substr(dir_.rfind('/') + 1) + "/größe 1=1&50%?#" +
                              (GetParam() == "s3" ? "//" : "+"));
    }
    if (GetParam().starts_with("encrypted")) options_.key_file = Save("key", kHexKey);
    owner_ = OpenPlace(options_).value();
    place_ = owner_.get();
    ASSERT_EQ(place_->Prepare(), Status::Ok());
  }

  void Put(const std::string& path, const std::string& bytes = "x") {
    ASSERT_EQ(WriteWhole(place_, path, bytes), Status::Ok());
  }

  // Has sent enough for S3 to know of it.
  static std::unique_ptr<Upload> BeginLarge(Place* place, const std::string& path) {
    std::unique_ptr<Upload> upload = place->Begin(path, 0).value();
    EXPECT_EQ(upload->Write(Pattern(S3PartBytes(1) + 100'000)), Status::Ok());
    return upload;
  }

  PlaceOptions options_;
  std::unique_ptr<Place> owner_;
  Place* place_ = nullptr;
};

TEST_P(PlaceContract, ReadsWhatWasWrittenLast) {
  EXPECT_EQ(place_->name(), options_.place);
  for (const size_t size : {0, 1, 60, 61, 62, 65535, 65536, 65537, 131072, 3'000'000, 7}) {
    Put("a/b/file", Pattern(size));
    EXPECT_TRUE(Contents(place_, "a/b/file") == Pattern(size)) << size;
  }
}

TEST_P(PlaceContract, TakesAFileOfSeveralPartsThatWasExpectedToBeSmall) {
  const std::string bytes = Pattern(2 * S3PartBytes(1));
  const std::unique_ptr<Upload> upload = place_->Begin("a/large", 1).value();
  for (size_t at = 0; at < bytes.size(); at += 700'001) {
    ASSERT_EQ(upload->Write(std::string_view(bytes).substr(at, 700'001)), Status::Ok());
  }
  EXPECT_THAT(Names(place_, "a"), IsEmpty());
  EXPECT_EQ(ReadStatus(place_, "a/large").code(), Code::kNotFound);
  ASSERT_EQ(upload->Finish(), Status::Ok());
  EXPECT_TRUE(Contents(place_, "a/large") == bytes);
}

TEST_P(PlaceContract, ADroppedUploadChangesNothing) {
  Put("a/file", "old");
  BeginLarge(place_, "a/file");
  BeginLarge(place_, "b/file");
  EXPECT_EQ(Contents(place_, "a/file"), "old");
  EXPECT_THAT(place_->Folders().value(), ElementsAre("a"));
}

TEST_P(PlaceContract, ListsByName) {
  for (const char* path : {"a/2", "a/10", "a/3", "a/sub/4", "a-b/5", "top"}) Put(path);
  EXPECT_THAT(Names(place_, "a"), ElementsAre("10", "2", "3"));
  EXPECT_THAT(Names(place_, "a", "2"), ElementsAre("3"));
  EXPECT_THAT(Names(place_, "a", "11"), ElementsAre("2", "3"));
  EXPECT_THAT(Names(place_, "a/sub"), ElementsAre("4"));
  EXPECT_THAT(Names(place_, ""), ElementsAre("top"));
  EXPECT_THAT(Names(place_, "none"), IsEmpty());
  EXPECT_THAT(place_->Folders().value(), ElementsAre("a", "a-b"));
  EXPECT_EQ(place_->List("a", "").value().at(0).bytes, options_.key_file.empty() ? 1 : 78);
}

TEST_P(PlaceContract, RemovesFilesAndEmptyFolders) {
  for (const char* path : {"a/b/1", "c/1", "c/2"}) Put(path);
  for (const char* path : {"a/b/1", "a/b/1", "c/1", "none/1"}) {
    EXPECT_EQ(place_->Remove(path), Status::Ok());
  }
  EXPECT_THAT(ReadStatus(place_, "c/1"), Fails(Code::kNotFound, "c/1"));
  EXPECT_THAT(Names(place_, "c"), ElementsAre("2"));
  EXPECT_THAT(place_->Folders().value(), ElementsAre("c"));
}

TEST_P(PlaceContract, RemovesManyFiles) {
  for (const char* path : {"a/b/1", "c/1", "c/2"}) Put(path);
  EXPECT_EQ(place_->RemoveMany({}), Status::Ok());
  EXPECT_EQ(place_->RemoveMany({"a/b/1", "none/1", "c/1"}), Status::Ok());
  EXPECT_THAT(Names(place_, "c"), ElementsAre("2"));
  EXPECT_THAT(place_->Folders().value(), ElementsAre("c"));
}

TEST_P(PlaceContract, SaysWhenAFileWasWritten) {
  const int64_t before = std::time(nullptr);
  Put("file");
  const StoredFile file = place_->List("", "").value().at(0);
  EXPECT_GE(file.modified_ms / 1000, before - 1);
  EXPECT_LE(file.modified_ms / 1000, std::time(nullptr) + 1);
  EXPECT_FALSE(file.is_archived);
}

TEST_P(PlaceContract, RemovesOnlyTheUnfinishedUploadsOfOthersBelowAFolder) {
  const std::unique_ptr<Place> other = OpenPlace(options_).value();
  Put("a/b/whole");
  const auto own = BeginLarge(place_, "a/b/own");
  const auto left = BeginLarge(other.get(), "a/b/left");
  const auto elsewhere = BeginLarge(other.get(), "ab/elsewhere");
  ASSERT_EQ(place_->RemoveUnfinished("a"), Status::Ok());
  EXPECT_EQ(own->Finish(), Status::Ok());
  EXPECT_EQ(elsewhere->Finish(), Status::Ok());
  EXPECT_FALSE(left->Finish().ok());
  EXPECT_THAT(Names(place_, "a/b"), ElementsAre("own", "whole"));
}

TEST_P(PlaceContract, AnErrorOfTheReaderEndsTheReading) {
  Put("file", Pattern(1'000'000));
  const Status enough(Code::kUnknown, "enough");
  int calls = 0;
  const auto take = [&](std::string_view) -> Status {
    ++calls;
    return enough;
  };
  EXPECT_EQ(place_->Read("file", take), enough);
  EXPECT_EQ(calls, 1);
}

TEST_P(PlaceContract, RefusesPathsThatLeaveThePlace) {
  for (const char* path : {"", "../x", "/x", "a//b", "a/", "a b"}) {
    EXPECT_EQ(WriteWhole(place_, path, "x").code(), Code::kInvalidArgument) << path;
    EXPECT_EQ(ReadStatus(place_, path).code(), Code::kInvalidArgument) << path;
    EXPECT_EQ(place_->Remove(path).code(), Code::kInvalidArgument) << path;
  }
}

TEST_P(PlaceContract, ThreadsWriteAndRemoveInOneFolder) {
  const auto work = [&](const std::string& path) {
    for (int i = 0; i < 10; ++i) {
      Put(path, path);
      EXPECT_EQ(Contents(place_, path), path);
      EXPECT_EQ(place_->Remove(path), Status::Ok());
    }
  };
  const std::jthread second(work, "a/b/2");
  work("a/b/1");
}

TEST_P(PlaceContract, CancelEndsEverything) {
  Put("file", Pattern(1'000'000));
  const std::unique_ptr<Upload> upload = place_->Begin("other", 0).value();
  const auto cancel = [&](std::string_view) {
    place_->Cancel();
    return Status::Ok();
  };
  for (const Status& status :
       {place_->Read("file", cancel), upload->Finish(), place_->Prepare(),
        place_->Begin("x", 0).status(), place_->List("", "").status(), place_->Folders().status(),
        place_->Remove("file"), place_->RemoveUnfinished("")}) {
    EXPECT_EQ(status.code(), Code::kCancelled) << status;
  }
}

class RealS3 : public PlaceContract {};

TEST_P(RealS3, ListsMoreThanOnePage) {
  std::vector<std::string> names;
  for (int i = 1000; i < 2010; ++i) names.push_back(std::to_string(i));
  for (const std::string& name : names) Put("a/" + name, "");
  EXPECT_EQ(Names(place_, "a"), names);
  names.erase(names.begin(), names.begin() + 3);
  EXPECT_EQ(Names(place_, "a", "1002"), names);
}

TEST_P(RealS3, SaysThatCredentialsAreWrong) {
  for (std::string PlaceOptions::* field :
       {&PlaceOptions::s3_access_key, &PlaceOptions::s3_secret_key}) {
    PlaceOptions wrong = options_;
    wrong.*field = "not-the-right-one";
    const std::unique_ptr<Place> place = OpenPlace(wrong).value();
    for (const Status& status : {place->Prepare(), ReadStatus(place.get(), "x"),
                                 WriteWhole(place.get(), "x", Pattern(2'000'000))}) {
      EXPECT_THAT(status, Fails(Code::kUnauthenticated, "--backup-s3-secret-key"));
      EXPECT_THAT(status.message(), Not(HasSubstr(wrong.s3_secret_key)));
    }
  }
}

TEST_P(RealS3, SaysThatTheBucketIsMissing) {
  options_.place = "s3://missing/prefix";
  const std::unique_ptr<Place> place = OpenPlace(options_).value();
  for (const Status& status : {place->Prepare(), ReadStatus(place.get(), "x"),
                               place->List("a", "").status(), place->Remove("x")}) {
    EXPECT_THAT(status, Fails(Code::kUnavailable, "the bucket missing does not exist"));
  }
  // SeaweedFS would make the bucket for a write, and so says that we may not.
  EXPECT_THAT(WriteWhole(place.get(), "x", "x").message(), HasSubstr("bucket"));
}

TEST_P(RealS3, FollowsARotationOfTheCredentialsFile) {
  const std::string start = "[default]\naws_access_key_id=" + options_.s3_access_key;
  const std::unique_ptr<Place> place =
      OpenPlace({.place = options_.place,
                 .s3_endpoint = options_.s3_endpoint,
                 .s3_credentials_file = Save("aws", start + "\naws_secret_access_key=old")})
          .value();
  EXPECT_THAT(place->Prepare(), Fails(Code::kUnauthenticated, dir_ + "/aws"));
  Save("aws", start + "\naws_secret_access_key=" + options_.s3_secret_key);
  EXPECT_EQ(place->Prepare(), Status::Ok());
}

std::string NameOfKind(const ::testing::TestParamInfo<std::string>& kind) { return kind.param; }

INSTANTIATE_TEST_SUITE_P(Disk, PlaceContract, ::testing::Values("directory", "encrypted_directory"),
                         NameOfKind);
INSTANTIATE_TEST_SUITE_P(Store, PlaceContract,
                         ::testing::ValuesIn(IfThereIsAStore({"s3", "encrypted_s3"})), NameOfKind);
INSTANTIATE_TEST_SUITE_P(Store, RealS3, ::testing::ValuesIn(IfThereIsAStore({"s3"})), NameOfKind);
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(RealS3);

}  // namespace
}  // namespace raftkv::backup::place_test
