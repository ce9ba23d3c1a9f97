// Nodes that are started as etcd is: with its flags, and with its environment variables.

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "server/config/options.h"
#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

bool HasNote(const ParsedOptions& parsed, const std::string& part) {
  for (const auto* lines : {&parsed.notes, &parsed.warnings}) {
    for (const std::string& line : *lines) {
      if (line.find(part) != std::string::npos) return true;
    }
  }
  return false;
}

TEST(EtcdFlags, TheTutorialsClusterStarts) {
  const auto parsed = ParseFlags(
      {"--name", "infra1", "--listen-client-urls", "http://127.0.0.1:2379",
       "--advertise-client-urls", "http://127.0.0.1:2379", "--listen-peer-urls",
       "http://127.0.0.1:12380", "--initial-advertise-peer-urls", "http://127.0.0.1:12380",
       "--initial-cluster-token", "etcd-cluster-1", "--initial-cluster",
       "infra1=http://127.0.0.1:12380,infra2=http://127.0.0.1:22380,infra3=http://127.0.0.1:32380",
       "--initial-cluster-state", "new", "--enable-pprof", "--logger=zap", "--log-outputs=stderr"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.given_members.size(), 3u);
  EXPECT_EQ(parsed->notes.size(), 1u) << "what is as they ask needs no word";
  EXPECT_TRUE(HasNote(*parsed, "--enable-pprof has no effect"));
}

TEST(EtcdFlags, KubernetesManifestStarts) {
  const auto parsed = ParseFlags(
      {"--advertise-client-urls=http://10.0.0.1:2379", "--data-dir=/var/lib/etcd",
       "--experimental-initial-corrupt-check=true", "--feature-gates=InitialCorruptCheck=true",
       "--experimental-watch-progress-notify-interval=5s", "--snapshot-count=10000",
       "--listen-client-urls=http://127.0.0.1:2379,http://10.0.0.1:2379",
       "--listen-metrics-urls=http://127.0.0.1:2381", "--name=master"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  ASSERT_EQ(parsed->options.listen_metrics_urls.size(), 1u);
  EXPECT_EQ(parsed->options.listen_metrics_urls[0].ToString(), "http://127.0.0.1:2381");
  EXPECT_TRUE(HasNote(*parsed, "--snapshot-count"));
}

TEST(EtcdFlags, OneDashIsAsGoodAsTwo) {
  const auto parsed = ParseFlags({"-name", "n1", "-data-dir=/tmp/x"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.name, "n1");
  EXPECT_EQ(parsed->options.given_data_dir, "/tmp/x");
}

TEST(EtcdFlags, WhatWouldHarmIsRefused) {
  ExpectBadFlags({"--proxy=on"}, "ask any member");
  ExpectBadFlags({"--discovery=https://discovery.etcd.io/x"}, "--initial-cluster");
  ExpectBadFlags({"--peer-auto-tls", "--peer-client-cert-auth"}, "raftkvctl certs");
  ExpectBadFlags({"--discovery-srv=a.example", "--initial-cluster=default=http://a:1"}, "give one");
}

TEST(EtcdFlags, TheRestSaysThatItHasNoEffect) {
  for (const std::string flag : {"--enable-v2=true", "--wal-dir=/fast", "--memory-mlock=1",
                                 "--raft-read-timeout=5s", "--enable-distributed-tracing=true",
                                 "--discovery-user=u", "--bcrypt-cost=99", "--auto-tls=true"}) {
    const auto parsed = ParseFlags({flag});
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_TRUE(HasNote(*parsed, flag.substr(0, flag.find('=')) + " has no effect")) << flag;
    EXPECT_EQ(parsed->notes.size() + parsed->warnings.size(), 1u) << flag;
  }
}

TEST(EtcdFlags, SwitchesAreWrittenInAnyWayThatGoTakes) {
  const auto parsed = ParseFlags({"--force-new-cluster=False", "--enable-grpc-gateway=0"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_FALSE(parsed->options.serves_gateway);
  EXPECT_TRUE(ParseFlags({"--force-new-cluster=T"})->options.forces_new_cluster);
}

TEST(EtcdFlags, AnEmptyValueDoesNotSwallowTheNextFlag) {
  const auto parsed =
      ParseFlags({"--trusted-ca-file=", "--initial-cluster-token=", "--data-dir=/var/lib/kv",
                  "--listen-client-urls=", "--auto-compaction-mode", "", "--name", "-n1", ""});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.given_data_dir + " " + parsed->options.name, "/var/lib/kv -n1");
  EXPECT_EQ(parsed->options.initial_cluster_token, "");
  EXPECT_EQ(parsed->options.listen_client_urls[0].port, 2379);
}

TEST(EtcdFlags, HistoryIsKeptAsTheyAsk) {
  const auto kept = [](const std::vector<std::string>& flags) {
    const auto parsed = ParseFlags(flags);
    EXPECT_TRUE(parsed.ok()) << parsed.status();
    return parsed.ok() ? parsed->options.auto_compaction : AutoCompaction{};
  };
  EXPECT_EQ(kept({}).period_ms, 0u);
  EXPECT_EQ(kept({"--auto-compaction-retention=12"}).period_ms, 12u * 3'600'000);
  EXPECT_EQ(kept({"--auto-compaction-retention=30m"}).period_ms, 1'800'000u);
  const AutoCompaction revisions =
      kept({"--auto-compaction-mode=revision", "--auto-compaction-retention=1000"});
  EXPECT_EQ(revisions.revisions, 1000u);
  EXPECT_EQ(revisions.period_ms, 0u);
  EXPECT_EQ(kept({"--auto-compaction-retention=1h0m0s"}).period_ms, 3'600'000u);
  EXPECT_EQ(kept({"--auto-compaction-mode=revision", "--auto-compaction-retention=1h"}).revisions,
            0u);
  ExpectBadFlags({"--auto-compaction-mode=revision", "--auto-compaction-retention=all"},
                 "number of revisions");
  ExpectBadFlags({"--auto-compaction-retention=soon"}, "duration");
  EXPECT_TRUE(HasNote(*ParseFlags({"--auto-compaction-retention=5000000"}),
                      "--auto-compaction-mode=revision"));
}

TEST(EtcdFlags, MembersAreComparedAsOftenAsTheyAsk) {
  const auto parsed = ParseFlags({"--experimental-corrupt-check-time=2m"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.corrupt_check_time_s, 120u);
  EXPECT_EQ(ParseFlags({"--corrupt-check-time=0s"})->options.corrupt_check_time_s, 0u);
  EXPECT_EQ(ParseFlags({"--corrupt-check-time=1500ms"})->options.corrupt_check_time_s, 2u);
  EXPECT_EQ(ParseFlags({"--corrupt-check-time-s=60"})->options.corrupt_check_time_s, 60u);
  ExpectBadFlags({"--corrupt-check-time=nans"}, "is no duration");
}

TEST(EtcdEnvironment, SetsFlagsThatTheCommandLineDoesNot) {
  const auto parsed =
      ParseFlags({"--name=flag"}, {"ETCD_NAME=variable", "ETCD_DATA_DIR=/var/lib/etcd",
                                   "ETCD_HEARTBEAT_INTERVAL=", "HOME=/root"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.name, "flag");
  EXPECT_EQ(parsed->options.given_data_dir, "/var/lib/etcd");
  EXPECT_EQ(parsed->options.heartbeat_interval_ms, 100u) << "an empty one is none";
  EXPECT_TRUE(HasNote(*parsed, "ETCD_DATA_DIR"));
}

TEST(EtcdEnvironment, CountsUnderAnOptionsOtherNamesToo) {
  const auto parsed = ParseFlags({"--watch-progress-notify-interval=5s"},
                                 {"ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=9s"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.watch_progress_interval_ms, 5000u);
}

// Kubernetes gives such variables to the containers beside a service called etcd.
TEST(EtcdEnvironment, IsNotTakenForAFlagsValue) {
  EXPECT_FALSE(ParseFlags({"--initial-cluster-token"}, {"ETCD_DATA_DIR=/var/lib/kv"}).ok());
}

// Images often say in it which etcd they hold.
TEST(EtcdEnvironment, AVersionIsNoSetting) {
  const auto parsed = ParseFlags({}, {"ETCD_VERSION=v3.5.9"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_FALSE(parsed->exit_now);
}

TEST(EtcdEnvironment, NamesWhatItDoesNotKnow) {
  const auto parsed = ParseFlags({}, {"ETCD_PORT=tcp://10.0.0.1:2379"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_TRUE(HasNote(*parsed, "ETCD_PORT"));
}

TEST(EtcdEnvironment, IsNamedWhereAValueIsWrong) {
  const auto parsed = ParseFlags({}, {"ETCD_HEARTBEAT_INTERVAL=often"});
  ASSERT_FALSE(parsed.ok());
  EXPECT_NE(parsed.status().message().find("ETCD_HEARTBEAT_INTERVAL"), std::string::npos);
}

// As in etcd: a file is the whole configuration.
TEST(EtcdEnvironment, DoesNotMixWithAConfigFile) {
  const std::string path = testing::TempDir() + "/etcd_environment.toml";
  std::ofstream(path) << "heartbeat-interval = 50\n";
  const std::string flag = "--config-file=" + path;
  const auto parsed = ParseFlags({flag}, {"ETCD_NAME=variable"});
  std::filesystem::remove(path);
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->options.name, "default");
  EXPECT_EQ(parsed->options.heartbeat_interval_ms, 50u);
  const auto missing = ParseFlags({}, {"ETCD_CONFIG_FILE=/nonexistent", "ETCD_NAME=variable"});
  ASSERT_FALSE(missing.ok());
  EXPECT_NE(missing.status().message().find("/nonexistent"), std::string::npos);
}

}  // namespace
}  // namespace raftkv::server
