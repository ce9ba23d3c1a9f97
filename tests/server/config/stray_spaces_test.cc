#include <absl/strings/str_replace.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "server/directory_fixture.h"
#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

// In the texts of these tests, ~ stands for the stray space and @ for the test's directory.
class StraySpacesTest : public DirectoryFixture {
 protected:
  std::string Filled(const std::string& text) const {
    return absl::StrReplaceAll(text, {{"~", space_}, {"@", dir_}});
  }

  // `text` is a config file, or one variable.
  StatusOr<ParsedOptions> Parse(const std::string& text,
                                std::vector<std::string> flags = {}) const {
    if (text.find("ETCD_") != std::string::npos) return ParseFlags(flags, {Filled(text).c_str()});
    std::ofstream(dir_ + "/config") << Filled(text);
    flags.push_back(Filled("--config-file=@/config"));
    return ParseFlags(flags);
  }

  std::string DirectoryOf(const std::string& text) const {
    const StatusOr<ParsedOptions> parsed = Parse(text);
    return parsed.ok() ? parsed->options.given_data_dir : parsed.status().message();
  }

  std::string space_ = "\u00a0";
};

TEST_F(StraySpacesTest, AroundKeysAndValuesTheyAreIgnored) {
  for (const char* space : {"\u00a0", "\u202f", "\u3000", "\u200b", "\u200e", "\ufeff", "\xa0"}) {
    space_ = space;
    for (const char* text :
         {"data-dir =~\"@/d\"", "data-dir = '@/d'~", "~data-dir~=~ ~'@/d'~# it's", "data-dir=~@/d~",
          "# it's\n~\ndata-dir = @/d~\r\n", "; a = 'b\ndata-dir = [~'@/d'~]", "data-dir: ~@/d~",
          "~\ndata-dir~: ~'@/d'~ # c", "name: it's\ndata-dir: @/d~", "data-dir:\n- ~@/d",
          R"({~"name":~"n"~,~"data-dir"~:~"@/d"~})", "ETCD_DATA_DIR=~ @/d ~", "~ETCD_DATA_DIR~=@/d",
          "ETCD_DATA_DIR=~\"@/d\"", "ETCD_DATA_DIR=@/d~\r"}) {
      EXPECT_EQ(DirectoryOf(text), dir_ + "/d") << text;
    }
  }
}

TEST_F(StraySpacesTest, InYamlTheySeparateAndIndent) {
  EXPECT_EQ(DirectoryOf("~~name:~n\n~~data-dir:~@/d"), dir_ + "/d");
  const std::string text = "name: n\n~~~~wal-dir: w\ndata-dir: @/d";
  EXPECT_THAT(DirectoryOf(text), testing::HasSubstr("line 2"));
}

TEST_F(StraySpacesTest, InQuotesAndWithinAValueTheyStay) {
  for (const char* text : {"data-dir =~'~a\"~'", R"(data-dir = "~a\"~"~)", "data-dir:~'~a\"~'",
                           "data-dir = \"\"\"\n~a\"~\"\"\""}) {
    EXPECT_EQ(DirectoryOf(text), Filled("~a\"~")) << text;
  }
  // The last letter ends with the same byte as a no-break space.
  for (const std::string key : {"data-dir = ", "data-dir: ", "ETCD_DATA_DIR="}) {
    EXPECT_EQ(DirectoryOf(key + "a~=~b:~\u00e0"), Filled("a~=~b:~\u00e0")) << key;
  }
}

TEST_F(StraySpacesTest, ANodeDoesNotStartBesideTheDirectoryThatItHasUsed) {
  std::filesystem::create_directory(Filled("@/d~"));
  for (const char* text :
       {"data-dir = @/d~", "data-dir: @/d~ # c", "ETCD_DATA_DIR=@/d~", "backup-to = @/d~"}) {
    EXPECT_THAT(DirectoryOf(text), testing::HasSubstr(Filled("depend on '@/d\\302\\240'"))) << text;
  }
  EXPECT_EQ(DirectoryOf("data-dir = '@/d~'"), Filled("@/d~"));
  EXPECT_EQ(DirectoryOf("data-dir = '@/d'"), Filled("@/d"));
}

TEST_F(StraySpacesTest, ANodeDoesNotLeaveTheDefaultDirectoryThatAnIgnoredKeyHasLedTo) {
  std::filesystem::create_directory(dir_ + "/default.raftkv");
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::current_path(dir_);
  for (const char* text : {"ETCD_DATA_DIR~=@/d", "~~data-dir: @/d", "data-dir:~@/d", "name~= n"})
    EXPECT_THAT(DirectoryOf(text), testing::HasSubstr("may be in ./default.raftkv")) << text;
  EXPECT_EQ(DirectoryOf("data-dir: @/d"), dir_ + "/d");
  std::filesystem::current_path(before);
}

TEST_F(StraySpacesTest, ATokenAndABucketNeverChangeInSilence) {
  for (const char* text : {"initial-cluster-token = t~", "ETCD_INITIAL_CLUSTER_TOKEN=~t",
                           "backup-to: s3://bucket/b~"}) {
    EXPECT_THAT(DirectoryOf(text), testing::HasSubstr("no-break space")) << text;
  }
  EXPECT_EQ(Parse("initial-cluster-token:~t")->options.initial_cluster_token, "t");
  EXPECT_EQ(Parse("initial-cluster-token = 't~'")->options.initial_cluster_token, Filled("t~"));
}

TEST_F(StraySpacesTest, TheFileMayBeAPipe) {
  const std::string text = Filled("data-dir = @/d~");
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  ASSERT_EQ(write(ends[1], text.data(), text.size()), std::ssize(text));
  close(ends[1]);
  EXPECT_EQ(
      ParseFlags({"--config-file=/dev/fd/" + std::to_string(ends[0])})->options.given_data_dir,
      Filled("@/d"));
  close(ends[0]);
}

}  // namespace
}  // namespace raftkv::server
