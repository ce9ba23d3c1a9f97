#include "server/peer/srv_discovery.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

StatusOr<MemberIdentity> Discovered(const std::string& name, const std::string& advertised,
                                    const std::vector<Url>& urls) {
  const ServerOptions options = ParseFlags({"--name=" + name, "--discovery-srv=kv.example",
                                            "--initial-advertise-peer-urls=" + advertised})
                                    ->options;
  MemberIdentity identity{.initial_cluster = options.given_members};
  RAFTKV_RETURN_IF_ERROR(SetDiscoveredMembers(options, urls, &identity));
  return identity;
}

TEST(SrvDiscovery, MembersAgreeOnIdsWithoutKnowingEachOthersNames) {
  const auto a = Discovered("a", "http://127.0.0.1:1", {{"localhost", 1}, {"localhost", 2}});
  const auto b = Discovered("b", "http://localhost:2", {{"localhost", 2}, {"localhost", 1}});
  ASSERT_TRUE(a.ok() && b.ok()) << a.status() << b.status();
  EXPECT_EQ(a->cluster_id, b->cluster_id);
  EXPECT_EQ(a->initial_cluster[1].id, b->id);
  EXPECT_EQ(b->initial_cluster[0].id, a->id);
}

TEST(SrvDiscovery, ExactlyOneRecordIsTheNodesOwn) {
  EXPECT_FALSE(Discovered("a", "http://127.0.0.1:3", {{"localhost", 1}}).ok());
  EXPECT_FALSE(Discovered("a", "http://127.0.0.1:1", {{"localhost", 1}, {"127.0.0.1", 1}}).ok());
  EXPECT_FALSE(Discovered("a", "http://127.0.0.1:1", {{"localhost", 1, /*is_https=*/true}}).ok());
}

}  // namespace
}  // namespace raftkv::server
