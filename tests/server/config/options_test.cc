#include "server/config/options.h"

#include <gtest/gtest.h>

#include <fstream>

#include "server/directory_fixture.h"
#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

TEST(Options, DefaultsAreASingleNode) {
  const auto parsed = ParseFlags({});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  const ServerOptions& o = parsed->options;
  EXPECT_EQ(o.name, "default");
  EXPECT_EQ(o.given_data_dir, "default.raftkv");
  ASSERT_EQ(o.given_members.size(), 1u);
  EXPECT_EQ(o.given_members[0].id, o.derived_id);
  EXPECT_EQ(o.listen_client_urls[0].ToString(), "http://127.0.0.1:2379");
  EXPECT_EQ(o.advertise_client_urls, o.listen_client_urls);
}

TEST(Options, MembersAgreeOnIdsWhateverTheirAddresses) {
  const auto a = ParseFlags({"--name=n1", "--initial-cluster=n1=http://h1:1,n2=http://h2:2"});
  const auto b = ParseFlags({"--name=n2", "--initial-cluster=n2=http://proxy:9,n1=http://h1:1"});
  ASSERT_TRUE(a.ok() && b.ok());
  EXPECT_EQ(a->options.derived_cluster_id, b->options.derived_cluster_id);
  EXPECT_EQ(a->options.given_members[1].id, b->options.derived_id);
  const auto other = ParseFlags({"--name=n1", "--initial-cluster=n1=http://h1:1,n2=http://h2:2",
                                 "--initial-cluster-token=other"});
  ASSERT_TRUE(other.ok());
  EXPECT_NE(a->options.derived_cluster_id, other->options.derived_cluster_id);
  EXPECT_NE(a->options.derived_id, other->options.derived_id);
}

// So that a node which was told nothing asks its cluster for nothing.
TEST(Options, SessionLimitsAreAskedForOnlyWhereTheyAreGiven) {
  const auto none = ParseFlags({});
  ASSERT_TRUE(none.ok());
  EXPECT_FALSE(none->options.session_ttl_ms || none->options.max_sessions);
  const auto one = ParseFlags({"--session-ttl=3600000"});
  ASSERT_TRUE(one.ok());
  EXPECT_EQ(one->options.session_ttl_ms, 3'600'000u) << "also where it is the default";
  EXPECT_FALSE(one->options.max_sessions);
  const auto both = ParseFlags({"--session-ttl=1000", "--max-sessions=1"});
  ASSERT_TRUE(both.ok());
  EXPECT_EQ(both->options.session_ttl_ms, 1'000u);
  EXPECT_EQ(both->options.max_sessions, 1u);
}

TEST(Options, AGivenNumberOfCatchUpEntriesIsALimitEvenIfItIsTheDefault) {
  const auto none = ParseFlags({});
  const auto given = ParseFlags({"--snapshot-catchup-entries=5000"});
  ASSERT_TRUE(none.ok() && given.ok());
  EXPECT_TRUE(none->options.catchup_entries_may_grow);
  EXPECT_FALSE(given->options.catchup_entries_may_grow);
}

TEST(Options, BadInputSaysWhatToDo) {
  ExpectBadFlags({"--no-such-flag"}, "no-such-flag");
  ExpectBadFlags({"--listen-client-urls=127.0.0.1:1"}, "http://");
  ExpectBadFlags({"--listen-client-urls=https://127.0.0.1:1"}, "--cert-file");
  ExpectBadFlags({"--listen-client-urls=http://127.0.0.1"}, "port");
  ExpectBadFlags({"--listen-peer-urls=http://127.0.0.1:99999"}, "port");
  ExpectBadFlags({"--listen-peer-urls=,"}, "at least one");
  ExpectBadFlags({"--initial-cluster=n1=http://a:1"}, "does not name this node");
  ExpectBadFlags({"--electon-timeout=1"}, "the nearest is --election-timeout");
  ExpectBadFlags({"--client-cert-auth", "true"}, "'true' is not a flag");
  ExpectBadFlags({"--memtable-bytes=much"}, "256MiB");
  ExpectBadFlags({"--name=n1", "--initial-cluster=n1"}, "name=");
  ExpectBadFlags({"--name=n1", "--initial-cluster=n1=http://a:1,n2=http://b:1,n3=http://a:01/"},
                 "'n1' and 'n3' the same URL, http://a:1;");
  ExpectBadFlags({"--name=n\xff"}, "--name must be valid UTF-8");
  ExpectBadFlags({"--name=n1", "--initial-cluster=n1=http://a:1,n\xff=http://b:1"}, "UTF-8");
  ExpectBadFlags({"--listen-peer-urls=http://a\xff:1"}, "character");
  ExpectBadFlags({"--heartbeat-interval=300"}, "at least 5 times");
  ExpectBadFlags({"--election-timeout=abc"}, "election-timeout");
  ExpectBadFlags({"--session-ttl=999"}, "session-ttl");
  ExpectBadFlags({"--max-sessions=0"}, "max-sessions");
  ExpectBadFlags({"--max-sessions="}, "max-sessions");
  ExpectBadFlags({"--log-level=loud"}, "log-level");
  ExpectBadFlags({"--host-whitelist=kv.example,http://a:1"}, "'http://a:1' is not a host name");
  ExpectBadFlags({"--config-file=/nonexistent.toml"}, "/nonexistent.toml");
}

TEST(Options, AnAddressThatNobodyCanConnectToIsNotAdvertised) {
  for (const std::string host : {"0.0.0.0", "[::]", "0", "[0:0::0]", "[::ffff:0.0.0.0]"}) {
    const auto parsed = ParseFlags({"--name=n1", "--initial-cluster=n1=http://h1:2,n2=http://h2:2",
                                    "--advertise-client-urls=http://" + host + ":1",
                                    "--listen-peer-urls=http://" + host + ":2",
                                    "--listen-http-urls=http://" + host + ":3"});
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->options.advertise_client_urls[0].ToString(), "http://h1:1");
    EXPECT_EQ(parsed->options.initial_advertise_peer_urls[0].ToString(), "http://h1:2");
    EXPECT_EQ(parsed->warnings.size(), 2u);
  }
  const auto alone = ParseFlags({"--listen-peer-urls=http://0.0.0.0:2"});
  ASSERT_TRUE(alone.ok()) << alone.status();
  EXPECT_EQ(alone->options.given_members[0].peer_url.ToString(), "http://127.0.0.1:2");
  ExpectBadFlags({"--name=n1", "--initial-cluster=n1=http://0.0.0.0:2,n2=http://0.0.0.0:2"},
                 "the same URL");
}

TEST(Options, HttpHasAPortOfItsOwnOnlyIfOneIsAskedFor) {
  const auto ports = [](const std::vector<std::string>& flags) {
    return ParseFlags(flags).value().options.listen_http_urls.size();
  };
  EXPECT_EQ(ports({}), 0u);
  EXPECT_EQ(ports({"--listen-http-urls=none"}), 0u);
  EXPECT_EQ(ports({"--listen-http-urls=http://h:1", "--listen-client-http-urls=http://h:2"}), 2u);
}

TEST(Options, ALimitForSlowRequestsMustBeADuration) {
  ExpectBadFlags({"--warning-apply-duration=never"}, "--warning-apply-duration: 'never'");
  ExpectBadFlags({"--warning-unary-request-duration=300"}, "write it like 300ms");
}

TEST(Options, AddressesThatOnlyLookUnspecified) {
  for (const char* url : {"http://0.example:1", "http://10.0.0.0:1", "http://[::1]:1",
                          "http://[::ffff:10.0.0.1]:1", "http://00abc:1"}) {
    EXPECT_TRUE(ParseReachableUrl(url).ok()) << url;
  }
}

TEST(Options, OfAFlagGivenTwiceTheLastCounts) {
  const auto parsed = ParseFlags({"--name=n1", "--log-level=warn", "--name=n2"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.name, "n2");
  EXPECT_EQ(parsed->warnings.size(), 1u);
}

TEST(Options, AMemberMayHaveSeveralUrls) {
  const auto parsed =
      ParseFlags({"--name=n1", "--initial-cluster=n1=http://a:1, n2=http://c:1, n1=http://b:1"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  ASSERT_EQ(parsed->options.given_members.size(), 2u);
  EXPECT_EQ(parsed->options.given_members[0].peer_urls(), (std::vector<Url>{{"a", 1}, {"b", 1}}));
}

TEST(Options, SizesAndTimesMayHaveUnits) {
  const auto parsed = ParseFlags({"--block-cache-bytes=512MiB", "--max-request-bytes=1GB",
                                  "--election-timeout=2s", "--auth-token-ttl=1h"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.block_cache_bytes, 512u << 20);
  EXPECT_EQ(parsed->options.max_request_bytes, kRequestBytesMax);
  EXPECT_EQ(parsed->options.election_timeout_ms, 2000u);
  EXPECT_EQ(parsed->options.auth.token_ttl, std::chrono::hours(1));
}

class ConfigFileTest : public DirectoryFixture {
 protected:
  std::string Write(const std::string& text) const {
    std::ofstream(dir_ + "/c.toml") << text;
    return "--config-file=" + dir_ + "/c.toml";
  }
};

TEST_F(ConfigFileTest, FlagsWinOverTheFile) {
  const std::string flag = Write("name = \"n7\"\nelection-timeout = 2000\n");
  const auto parsed = ParseFlags({flag, "--election-timeout=3000"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.name, "n7");
  EXPECT_EQ(parsed->options.election_timeout_ms, 3000u);
}

TEST_F(ConfigFileTest, SessionLimits) {
  const std::string flag = Write("max-sessions = 5\nsession-ttl = 2000\n");
  const auto parsed = ParseFlags({flag, "--max-sessions=6"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.max_sessions, 6u);
  EXPECT_EQ(parsed->options.session_ttl_ms, 2'000u);
}

TEST_F(ConfigFileTest, UrlListsWithCommasAreTaken) {
  const std::string flag =
      Write("name = \"n1\"\ninitial-cluster = \"n1=http://a:1,n2=http://b:2\"\n");
  const auto parsed = ParseFlags({flag});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.given_members.size(), 2u);
}

TEST_F(ConfigFileTest, AnUnknownKeyIsRefused) {
  const std::string flag = Write("electoin-timeout = 2000\n");
  ExpectBadFlags({flag}, "c.toml: ");
  ExpectBadFlags({flag}, "electoin-timeout");
}

TEST_F(ConfigFileTest, AQuoteThatIsNotClosedIsRefused) {
  std::string flag = Write("# a node's\nname = \"n1\ndata-dir = \"n1.raftkv\"\n");
  ExpectBadFlags({flag}, "c.toml: line 2: a quote (\") is not closed");
  flag = Write("name = 'n1\"");
  ExpectBadFlags({flag}, "c.toml: line 1: a quote (') is not closed");
}

TEST_F(ConfigFileTest, AKeyThatIsThereTwiceIsRefused) {
  std::string flag = Write("name = \"n1\"\n# of n1\nlog-level = \"warn\"\nname = \"n2\"\n");
  ExpectBadFlags({flag}, "c.toml: line 4: 'name' is set already, in line 1");
  // In all the ways that a key can be written, and also where the lines are neighbours.
  for (const char* again : {"name=n1", "\"name\" = \"n1\"", "--name = n1", "'name'='n1'"}) {
    flag = Write(std::string("name = \"n1\"\n") + again + "\n");
    ExpectBadFlags({flag}, "c.toml: line 2: 'name' is set already, in line 1");
  }
}

TEST_F(ConfigFileTest, AsWrittenByEditorsOnWindows) {
  std::string flag = Write("\xef\xbb\xbfname = \"n1\"\r\n\r\n# it\r\nlog-level = warn\r\n");
  const auto parsed = ParseFlags({flag});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.name, "n1");
  EXPECT_EQ(parsed->options.log_level, "warn");
  flag = Write(std::string("n\0a\0", 4));
  ExpectBadFlags({flag}, "save it as UTF-8");
}

TEST_F(ConfigFileTest, QuotesInQuotesAndCommentsAreTaken) {
  const std::string flag = Write(
      "; don't\nname = \"o'brien\"  # it's \"he\r\ndata-dir = 'the \"dir\"'\nlog-level = warn\n");
  const auto parsed = ParseFlags({flag});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.name, "o'brien");
  EXPECT_EQ(parsed->options.log_level, "warn");
}

TEST(Options, DurationsAreThoseOfEtcd) {
  for (const auto& [text, ms] : {std::pair("5s", 5000),
                                 {"0.5s", 500},
                                 {"1m30s", 90'000},
                                 {"2h0m0s", 7'200'000},
                                 {"10ms", 100},
                                 {"0", 600'000}}) {
    const std::string flag = std::string("--watch-progress-notify-interval=") + text;
    const auto parsed = ParseFlags({flag});
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->options.watch_progress_interval_ms, ms) << text;
  }
  for (const char* text : {"5", "s", "-5s", "5s1"}) {
    const std::string flag = std::string("--watch-progress-notify-interval=") + text;
    EXPECT_FALSE(ParseFlags({flag}).ok()) << text;
  }
}

TEST(Url, Ipv6) {
  const auto url = ParseUrl("http://[::1]:2379/");
  ASSERT_TRUE(url.ok());
  EXPECT_EQ(url->host, "::1");
  EXPECT_EQ(url->ToString(), "http://[::1]:2379");
  EXPECT_EQ(ParseUrl("https://[::1]:2379/")->ToString(), "https://[::1]:2379");
  EXPECT_NE(*ParseUrl("https://a:1"), *ParseUrl("http://a:1"));
}

TEST(Url, MalformedHosts) {
  for (const char* text : {"http://[::1:2379", "http://::1:2379", "http://[x]:2379",
                           "http://user@h:2379", "http://h?x:2379", "http://h#x:2379",
                           "http://127.0.0.1:2379:2379", "http://h/x:2379", "http://:2379"}) {
    EXPECT_EQ(ParseUrl(text).status().code(), Code::kInvalidArgument) << text;
  }
}

}  // namespace
}  // namespace raftkv::server
