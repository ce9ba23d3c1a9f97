#include "backup/place/key_file.h"
#include "backup/place_testing.h"
#include "common/errors/reason.h"
#include "common/formats/base64.h"

namespace raftkv::backup::place_test {
namespace {

class EncryptedPlaceTest : public PlaceFixture {
 protected:
  static constexpr size_t kHeader = 61;
  static constexpr size_t kFrame = 65536 + 16;

  void SetUp() override {
    ASSERT_EQ(WriteWhole(place_.get(), "file", text_), Status::Ok());
    stored_ = Load("file");
  }

  // Also checks that the reader got only bytes that were written.
  Code CodeOf(const std::string& stored, const std::string& path = "file") {
    Save(path, stored);
    std::string got;
    const Status status = place_->Read(path, [&](std::string_view bytes) {
      got += bytes;
      return Status::Ok();
    });
    EXPECT_TRUE(text_.starts_with(got));
    return status.code();
  }

  const std::unique_ptr<Place> place_ =
      OpenPlace({.place = dir_, .key_file = Save("key", kHexKey)}).value();
  const std::string text_ = "RAFTKV secret" + Pattern(140'000);
  std::string stored_;
};

TEST_F(EncryptedPlaceTest, HidesTheTextDifferentlyEachTime) {
  EXPECT_TRUE(stored_.starts_with("RAFTKVEN"));
  EXPECT_EQ(stored_.find("secret"), std::string::npos);
  ASSERT_EQ(WriteWhole(place_.get(), "file", text_), Status::Ok());
  EXPECT_NE(Load("file").substr(kHeader, 32), stored_.substr(kHeader, 32));
  EXPECT_EQ(CodeOf(stored_), Code::kOk);
}

// Python's cryptography made this file from the description in encrypted_place.h.
TEST_F(EncryptedPlaceTest, ReadsTheFormatAsItIsDescribed) {
  Save("old", *FromBase64("UkFGVEtWRU4BAAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh+rlxsr6gc3SuAn7+"
                          "cD/KkyGW2RXqi9b1g5Kxz9g8MJ1wh7q2ybrJnJS5eEJc+MQA=="));
  EXPECT_EQ(Contents(place_.get(), "old"), "RAFTKV kept");
}

TEST_F(EncryptedPlaceTest, NoticesEveryKindOfDamage) {
  std::vector<size_t> spots = {kHeader + kFrame - 1, kHeader + kFrame, kHeader + 2 * kFrame,
                               kHeader + 2 * kFrame + 16, stored_.size() - 1};
  for (size_t at = 0; at < kHeader + 20; ++at) spots.push_back(at);
  for (const size_t at : spots) {
    std::string altered = stored_;
    altered[at] ^= 1;
    EXPECT_EQ(CodeOf(altered), Code::kCorruption) << "altered at " << at;
    EXPECT_EQ(CodeOf(stored_.substr(0, at)), Code::kCorruption) << "cut at " << at;
  }
  const std::string header = stored_.substr(0, kHeader);
  const auto frame = [&](size_t i) { return stored_.substr(kHeader + i * kFrame, kFrame); };
  EXPECT_EQ(CodeOf(header + frame(1) + frame(0) + frame(2)), Code::kCorruption);
  EXPECT_EQ(CodeOf(header + frame(0) + frame(2)), Code::kCorruption);
  EXPECT_EQ(CodeOf(stored_ + "x"), Code::kCorruption);
  EXPECT_EQ(CodeOf(stored_, "renamed"), Code::kCorruption);
}

TEST_F(EncryptedPlaceTest, TellsAKeyThatDoesNotFitFromDamage) {
  const auto wrong = OpenPlace({.place = dir_, .key_file = Save("other", kHexKey + "00")}).value();
  EXPECT_THAT(ReadStatus(wrong.get(), "file"), Fails(Code::kFailedPrecondition, "another key"));
  EXPECT_THAT(ReadStatus(OpenPlace({.place = dir_}).value().get(), "file"),
              Fails(Code::kFailedPrecondition, "is encrypted; give its key"));
  for (const std::string& plain : {text_, std::string("RAFTKVCH")}) {
    Save("plain", plain);
    EXPECT_THAT(ReadStatus(place_.get(), "plain"),
                Fails(Code::kFailedPrecondition, "not encrypted"));
  }
}

TEST_F(EncryptedPlaceTest, WritesWithOneKeyAndReadsWithAll) {
  const std::string old = dir_ + "/key";
  const std::string next = Save("next", kHexKey + "00");
  const auto with = [&](const std::string& key, const std::string& old_keys) {
    return OpenPlace({.place = dir_, .key_file = key, .old_key_files = old_keys}).value();
  };
  ASSERT_EQ(WriteWhole(with(next, old + ",none").get(), "new", text_), Status::Ok());
  ASSERT_EQ(WriteWhole(with("", old).get(), "clear", text_), Status::Ok());
  const auto readable = [&](const std::string& key, const std::string& old_keys) {
    std::vector<std::string> paths;
    for (const char* path : {"clear", "file", "new"}) {
      const StatusOr<std::string> read = ReadWhole(with(key, old_keys).get(), path, 1 << 20);
      EXPECT_TRUE(read.ok() ? *read == text_ : read.status().reason() == Reason::kOtherKey);
      if (read.ok()) paths.emplace_back(path);
    }
    return paths;
  };
  EXPECT_THAT(readable("", ""), ElementsAre("clear"));
  EXPECT_THAT(readable("", old), ElementsAre("clear", "file"));
  EXPECT_THAT(readable(next, ""), ElementsAre("new"));
  EXPECT_THAT(readable(next, old), ElementsAre("file", "new"));
  EXPECT_THAT(readable(next, "none, " + old), ElementsAre("clear", "file", "new"));

  EXPECT_EQ(with("", old)->key_id(), "");
  EXPECT_EQ(with(old, next)->key_id(), "29494f8c");  // by the description of the format
  EXPECT_NE(with(next, old)->key_id(), place_->key_id());
}

using KeyFileTest = PlaceFixture;

TEST_F(KeyFileTest, IsTheSameHoweverItWasSaved) {
  const std::string key = *FromBase64("ABEiM0RVZneImaq7zN3u/wEjRWeJq83vDx4tPEtaaXg=");
  std::string utf16 = "\xff\xfe";
  for (const char c : kHexKey + "\r\n") utf16 += {c, '\0'};
  for (const std::string& saved : {key, kHexKey, kHexKey + "\n", "\xef\xbb\xbf" + kHexKey + "\r\n",
                                   utf16, ToBase64(key), ToBase64(key) + "\r\n"}) {
    EXPECT_THAT(ReadKeyFile(Save("key", saved)).value(), ElementsAre(key)) << saved;
  }
  for (const std::string& raw : {key + "\n", "\xff\xfe" + key}) {
    EXPECT_THAT(ReadKeyFile(Save("key", raw)).value(), ElementsAre(raw));
  }
}

TEST_F(KeyFileTest, IsTheSameHoweverItWasPasted) {
  const std::string key = ReadKeyFile(Save("key", kHexKey))->front();
  for (const std::string& text : {kHexKey, ToBase64(key)}) {
    for (const std::string& saved :
         {"\"" + text + "\"\n", "# made today\n" + text + "  # don't lose"}) {
      EXPECT_THAT(ReadKeyFile(Save("key", saved)).value(), ElementsAre(key)) << saved;
    }
    // Version 0.3.0 has taken these files for raw keys.
    for (const std::string& saved :
         {text + "\u00a0\n", "\u200b" + text, text + "\xa0", "\u2018" + text + "\u2019",
          text + "\r\n\x1a", text + '\0', text + "\n\ufeff",
          text.substr(0, 9) + "\u00ad\u202f" + text.substr(9)}) {
      EXPECT_THAT(ReadKeyFile(Save("key", saved)).value(), ElementsAre(key, saved)) << saved;
    }
  }
}

TEST_F(KeyFileTest, OpensWhatWasWrittenWithItsRawBytes) {
  const std::string pasted = kHexKey + "\u00a0\n";
  const auto earlier =
      OpenPlace({.place = dir_, .key_file = Save("raw", ToBase64(pasted))}).value();
  ASSERT_EQ(WriteWhole(earlier.get(), "file", "kept"), Status::Ok());
  const auto now = OpenPlace({.place = dir_, .key_file = Save("key", pasted)}).value();
  EXPECT_EQ(Contents(now.get(), "file"), "kept");
}

TEST_F(KeyFileTest, RefusesWhatIsNoKey) {
  for (const std::string& saved :
       {std::string(), Pattern(31), kHexKey.substr(2), kHexKey.substr(1), ToBase64(Pattern(31)),
        std::string("a long passphrase, which is not a random key at all!")}) {
    EXPECT_THAT(ReadKeyFile(Save("key", saved)).status(),
                Fails(Code::kInvalidArgument, "openssl rand -hex 32"));
  }
  EXPECT_THAT(ReadKeyFile(dir_ + "/none").status(), Fails(Code::kInvalidArgument, "No such file"));
  EXPECT_THAT(ReadKeyFile(dir_).status(), Fails(Code::kInvalidArgument, "directory"));
}

}  // namespace
}  // namespace raftkv::backup::place_test
