#include "server/config/config_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <CLI/Version.hpp>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>

#include "server/directory_fixture.h"
#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

class ConfigFormatsTest : public DirectoryFixture {
 protected:
  using Values = std::map<std::string, std::string>;

  Values Read(const std::string& text) const {
    const StatusOr<Settings> settings = ReadConfigText(text, flags_);
    if (!settings.ok()) return {{"error", settings.status().message()}};
    Values values;
    for (const Setting& setting : settings->all) values[setting.name] = setting.value;
    return values;
  }

  std::string Write(const std::string& text) const {
    std::ofstream(dir_ + "/config") << text;
    return "--config-file=" + dir_ + "/config";
  }

  const KnownFlags flags_ = AllFlags();
};

TEST_F(ConfigFormatsTest, InYamlANumberHasTheUnitOfTheKeyAsItIsWritten) {
  for (const char* text : {"corrupt-check-time-s: 3600\n", "corrupt-check-time: 3600000000000\n"})
    EXPECT_EQ(ParseFlags({Write(text)})->options.corrupt_check_time_s, 3600u) << text;
}

TEST_F(ConfigFormatsTest, TomlIsReadAsItsSpecificationSays) {
  EXPECT_EQ(Read("name = \"z\\u00fcrich\"\ndata-dir = 'a#\\b'\nmax-txn-ops = 1_000\n"
                 "cors = [\n  \"http://a\", # first\n  \"http://b\",\n]\nauto-tls = false\n"),
            (Values{{"name", "z\u00fcrich"},
                    {"data-dir", "a#\\b"},
                    {"max-txn-ops", "1000"},
                    {"cors", "http://a,http://b"},
                    {"auto-tls", "false"}}));
  EXPECT_EQ(Read("# old Mac\rname = \"n1\"\r"), (Values{{"name", "n1"}}));
}

// Releases read config files with the system's CLI11, which knows escape sequences from 2.4 on.
constexpr bool kReleasesKeptBackslashes = CLI11_VERSION_MAJOR == 2 && CLI11_VERSION_MINOR < 4;

TEST_F(ConfigFormatsTest, WhatReleasesTookMeansTheSame) {
  for (const std::string value : {"1.10", "1_000", "0x1F", "1e3", "2026-01-02", "true", "+1", "007",
                                  "n1", "http://a:1", "/var/lib/kv"}) {
    EXPECT_EQ(Read("name = " + value + " # it\n"), (Values{{"name", value}}));
  }
  EXPECT_EQ(Read("; a: b\n[default]\n--name=n1\nclient-cert-auth\ncors = [\"a\"]\n[other]\n"),
            (Values{{"name", "n1"}, {"client-cert-auth", "true"}, {"cors", "a"}}));
  EXPECT_EQ(Read("[DEFAULT]\n\"--name\" = \"n1\"\n"), (Values{{"name", "n1"}}));
  if (kReleasesKeptBackslashes) {
    EXPECT_EQ(Read("data-dir = \"a\\q\""), (Values{{"data-dir", "a\\q"}}));
  }
}

TEST_F(ConfigFormatsTest, ANodeThatHasRunWithABackslashDoesNotStartElsewhere) {
  const std::string text = "data-dir = \"" + dir_ + "/a\\tb\"\n";
  EXPECT_EQ(Read(text)["data-dir"], dir_ + "/a\tb");
  std::filesystem::create_directory(dir_ + "/a\\tb");
  EXPECT_THAT(Read(text)["error"], testing::HasSubstr("single quotes"));
  EXPECT_EQ(Read("data-dir = '" + dir_ + "/a\\tb'")["data-dir"], dir_ + "/a\\tb");
}

TEST_F(ConfigFormatsTest, ATokenNeverGivesOtherIdsThanItDidInReleases) {
  for (const std::string token : {R"("a\\b")", R"("""a""")"}) {
    EXPECT_THAT(Read("initial-cluster-token = " + token)["error"],
                testing::HasSubstr("single quotes"));
  }
  EXPECT_EQ(Read(R"(initial-cluster-token = 'a\\b')")["initial-cluster-token"], R"(a\\b)");
  EXPECT_EQ(Read(R"(initial-cluster-token = 'a\b#1')")["initial-cluster-token"], R"(a\b#1)");
  // A backslash in a comment is no escape sequence.
  EXPECT_EQ(Read(R"(initial-cluster-token = "a#b" # c\d)")["initial-cluster-token"], "a#b");
  EXPECT_EQ(Read(R"(initial-cluster-token = 'a\b#1#' # c#d)")["initial-cluster-token"],
            R"(a\b#1#)");
  EXPECT_THAT(Read(R"(initial-cluster-token = "a#\\b" # c)")["error"],
              testing::HasSubstr("data may depend on"));
}

TEST_F(ConfigFormatsTest, AFileThatSetsNothingIsAnError) {
  for (const char* text : {"", " \r\n", "\ufeff", "# name = 'n1'\n", "---\n", "{}", "name:\n"}) {
    ExpectBadFlags({Write(text)}, dir_ + "/config is empty, or sets no flag");
  }
}

TEST_F(ConfigFormatsTest, DeepNestingIsAnError) {
  const auto times = [](const std::string& part, int count) {
    std::string text;
    while (count-- > 0) text += part;
    return text;
  };
  const std::string key = times("a.", 100'000) + "a";
  for (const std::string& text :
       {key + " = 1", "[" + key + "]", "[[" + key + "]]", "name = {" + key + " = 1}",
        "name = " + times("[", 100'000), "name = " + times("{a = ", 100'000),
        "name: " + times("[", 100'000), times("{\"a\":", 100'000),
        "name:\n" + times("- ", 100'000) + "a"}) {
    EXPECT_THAT(Read(text)["error"], testing::HasSubstr("nested")) << text.substr(0, 20);
  }
  // These are as deep as the parser gets to see.
  const std::string deepest = times("a.", 5000) + "a";
  EXPECT_THAT(Read(deepest + " = 1")["error"], testing::HasSubstr("line 1: 'a.a' takes"));
  EXPECT_THAT(Read("[" + deepest + "]\nname = n1")["error"], testing::HasSubstr("line "));
}

TEST_F(ConfigFormatsTest, EtcdsFileMayHaveTheCaFileOfOldGuides) {
  EXPECT_EQ(Read("peer-transport-security:\n  ca-file: a\n  trusted-ca-file: b\n"),
            (Values{{"peer-trusted-ca-file", "b"}}));
}

TEST_F(ConfigFormatsTest, EtcdsFileHasSectionsListsAndNanoseconds) {
  EXPECT_EQ(
      Read("# etcd\n---\nname: 'n1'\nwal-dir:\nlog-outputs: [stderr, a.log]\n"
           "experimental-watch-progress-notify-interval: 5e+09\n"
           "client-transport-security: &tls\n  cert-file: c\n  client-cert-auth: yes\n"
           "peer-transport-security:\n  cert-file: p\n  <<: *tls\n  allowed-cn:\n  - a\n  - b\n"),
      (Values{{"name", "n1"},
              {"log-outputs", "stderr,a.log"},
              {"watch-progress-notify-interval", "5000000000ns"},
              {"cert-file", "c"},
              {"client-cert-auth", "yes"},
              {"peer-cert-file", "p"},
              {"peer-client-cert-auth", "yes"},
              {"peer-cert-allowed-cn", "a,b"}}));
  EXPECT_EQ(Read(R"({"name": "n=1", "auto-compaction-retention": 1})"),
            (Values{{"name", "n=1"}, {"auto-compaction-retention", "1"}}));
}

TEST_F(ConfigFormatsTest, EtcdsFileMayHaveKeysThatNobodyKnows) {
  const auto parsed = ParseFlags({Write("name: n1\nfrom-the-future: {a: 1}\n")});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_THAT(
      parsed->warnings,
      testing::ElementsAre(testing::HasSubstr("config: line 2: the key 'from-the-future'")));
}

TEST_F(ConfigFormatsTest, AnErrorNamesTheFileTheLineAndTheKey) {
  const std::map<std::string, std::string> errors = {
      {"\nelection_timeout = 5",
       "the key 'election_timeout' is not known; the nearest is "
       "'election-timeout'"},
      {"name = n1\ndatadir = d", "the key 'datadir' is not known; the nearest is 'data-dir'"},
      {"name: n1\ndat-dir: d", "the key 'dat-dir' is not known; the nearest is 'data-dir'"},
      {"peer-transport-security:\n  trusted-ca-fle: c",
       "the key 'peer-transport-security.trusted-"
       "ca-fle' is not known; the nearest is "
       "'trusted-ca-file'"},
      {"[tls]\ncert-file = 'c'", "the key 'tls.cert-file' is not known"},
      {"\nelection-timeout = 'soon'", "'election-timeout': "},
      {"name: n1\nlisten-peer-urls: a:1", "'listen-peer-urls': "},
      {"client-transport-security:\n  cert-file: c", "'client-transport-security.cert-file': "},
      {"cors = '#'\nname = n1", "'name' is not valid TOML"},
      {"\nname = my node", "the value of 'name' has a space"},
      {"name: n1\ndata-dir: a: b", "'data-dir' is not valid YAML"},
      {"peer-transport-security:\n\tauto-tls: true",
       "'auto-tls' is not valid YAML (indent it with spaces"},
      {"\nname: {a: b}", "'name' takes one value"}};
  for (const auto& [text, error] : errors) {
    ExpectBadFlags({Write(text)}, dir_ + "/config: line 2: " + error);
  }
}

}  // namespace
}  // namespace raftkv::server
