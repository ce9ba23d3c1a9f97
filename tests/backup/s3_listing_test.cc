// Lists the files of stores that sort their listings, and of stores that don't.
#include <absl/strings/str_split.h>

#include <algorithm>
#include <map>

#include "backup/place/s3_place.h"
#include "backup/place_testing.h"
#include "common/percent.h"

namespace raftkv::backup::place_test {
namespace {

class S3Listing : public PlaceFixture {
 protected:
  static std::vector<std::string> Numbered(size_t from, size_t to) {
    std::vector<std::string> names;
    for (size_t i = from; i < to; ++i) names.push_back(std::to_string(10000 + i));
    return names;
  }

  void Shuffle() { std::ranges::sort(names_, {}, std::hash<std::string>()); }

  std::unique_ptr<Place> Open(const std::string& bucket = "bucket") {
    const PlaceOptions options{.place = "s3://" + bucket + "/p",
                               .s3_endpoint = "http://127.0.0.1:1",
                               .s3_access_key = "a",
                               .s3_secret_key = "s"};
    return OpenS3Place(options, {}, [this](const HttpCall& call) { return Respond(call); }).value();
  }

  static std::vector<std::string> FirstThree(Place* place) {
    const std::vector<StoredFile> files = place->ListFirst("f", 3).value();
    std::vector<std::string> names(files.size());
    std::ranges::transform(files, names.begin(), &StoredFile::name);
    return names;
  }

  // In the store's order. They name the folders at the top, and the files in each folder.
  std::vector<std::string> names_ = Numbered(0, 5000);
  size_t page_size_ = 1000;
  bool refuses_start_after_ = false;
  int requests_ = 0;

 private:
  HttpAnswer Respond(const HttpCall& call) {
    ++requests_;
    std::map<std::string, std::string> query = absl::StrSplit(
        PercentDecode(call.url.substr(call.url.find('?') + 1)).value(), absl::ByAnyChar("&="));
    const std::string prefix = query["prefix"];
    size_t at = 0;
    if (query.contains("start-after")) {
      if (refuses_start_after_) {
        return {.status = 501, .body = "<Error><Code>NotImplemented</Code></Error>"};
      }
      while (at < names_.size() && prefix + names_[at++] != query["start-after"]) continue;
    }
    if (query.contains("continuation-token")) at = std::stoul(query["continuation-token"]);
    query.emplace("max-keys", "1000");
    const size_t end =
        std::min({names_.size(), at + page_size_, at + std::stoul(query["max-keys"])});
    std::string body = XmlElement("IsTruncated", end < names_.size() ? "true" : "false") +
                       XmlElement("NextContinuationToken", std::to_string(end));
    for (; at < end; ++at) {
      const std::string key = prefix + names_[at];
      body += prefix == "p/"
                  ? "<CommonPrefixes>" + XmlElement("Prefix", key + "/") + "</CommonPrefixes>"
                  : "<Contents>" + XmlElement("Key", key) + "</Contents>";
    }
    return {.status = 200, .body = "<ListBucketResult>" + body + "</ListBucketResult>"};
  }
};

TEST_F(S3Listing, TheStoresOrderDoesNotMatter) {
  for (const size_t count : {5, 100}) {
    names_ = Numbered(0, count);
    Shuffle();
    for (const size_t page_size : {1, 7, 1000}) {
      page_size_ = page_size;
      EXPECT_EQ(FirstThree(Open().get()), Numbered(0, 3));
      EXPECT_EQ(Names(Open().get(), "f", "10002"), Numbered(3, count));
      EXPECT_EQ(Open()->Folders().value(), Numbered(0, count));
    }
  }
}

TEST_F(S3Listing, ADirectoryBucketIsNotTrustedEvenIfItLooksSorted) {
  std::ranges::rotate(names_, names_.begin() + 1);
  EXPECT_EQ(FirstThree(Open("kv--usw2-az1--x-s3").get()), Numbered(0, 3));
}

TEST_F(S3Listing, AStoreMayRefuseStartAfter) {
  refuses_start_after_ = true;
  const auto place = Open();
  EXPECT_EQ(Names(place.get(), "f", "14997"), Numbered(4998, 5000));
  requests_ = 0;
  EXPECT_EQ(Names(place.get(), "f", "14997"), Numbered(4998, 5000));
  EXPECT_EQ(requests_, 5);
}

TEST_F(S3Listing, OneNameOutOfOrderEndsTheTrust) {
  const auto place = Open();
  EXPECT_EQ(FirstThree(place.get()), Numbered(0, 3));
  Shuffle();
  EXPECT_EQ(Names(place.get(), "f", "14000"), Numbered(4001, 5000));
  names_ = Numbered(0, 5000);
  std::ranges::rotate(names_, names_.begin() + 1);
  EXPECT_EQ(FirstThree(place.get()), Numbered(0, 3));
}

TEST_F(S3Listing, ASortedStoreGetsOneRequestForEachListing) {
  for (const size_t count : {5, 5000}) {
    names_ = Numbered(0, count);
    requests_ = 0;
    const auto place = Open();
    EXPECT_EQ(FirstThree(place.get()), Numbered(0, 3));
    EXPECT_THAT(Names(place.get(), "f", names_[count - 2]), ElementsAre(names_.back()));
    EXPECT_EQ(requests_, 2);
  }
}

TEST_F(S3Listing, LearningTheOrderCostsAtMostOneRequest) {
  const auto place = Open();
  for (int i = 0; i < 10; ++i) EXPECT_THAT(Names(place.get(), "f", "14998"), ElementsAre("14999"));
  EXPECT_LE(requests_, 11);
}

}  // namespace
}  // namespace raftkv::backup::place_test
