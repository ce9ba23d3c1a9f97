// Checks the sentences with which raftkvctl confirms a change. Scripts for etcdctl look for them.
#include <gtest/gtest.h>

#include "rpc.grpc.pb.h"
#include "tools/ctl/fake_service.h"
#include "tools/ctl/lease_commands.h"
#include "tools/ctl/members/member_commands.h"

namespace raftkv::tools::ctl {
namespace {

template <typename Response>
grpc::Status Agree(Response* response) {
  response->mutable_header()->set_cluster_id(0xcdf818194e3a8c32);
  return grpc::Status::OK;
}

class AgreeingCluster : public etcdserverpb::Cluster::Service {
  grpc::Status MemberRemove(grpc::ServerContext*, const etcdserverpb::MemberRemoveRequest*,
                            etcdserverpb::MemberRemoveResponse* response) override {
    return Agree(response);
  }
  grpc::Status MemberPromote(grpc::ServerContext*, const etcdserverpb::MemberPromoteRequest*,
                             etcdserverpb::MemberPromoteResponse* response) override {
    return Agree(response);
  }
  grpc::Status MemberUpdate(grpc::ServerContext*, const etcdserverpb::MemberUpdateRequest*,
                            etcdserverpb::MemberUpdateResponse* response) override {
    return Agree(response);
  }
};

class AgreeingKv : public etcdserverpb::KV::Service {
  grpc::Status Compact(grpc::ServerContext*, const etcdserverpb::CompactionRequest*,
                       etcdserverpb::CompactionResponse* response) override {
    return Agree(response);
  }
};

class AgreeingLease : public etcdserverpb::Lease::Service {
  grpc::Status LeaseRevoke(grpc::ServerContext*, const etcdserverpb::LeaseRevokeRequest*,
                           etcdserverpb::LeaseRevokeResponse* response) override {
    return Agree(response);
  }
};

using CtlSentencesTest = CtlTest;

TEST_F(CtlSentencesTest, ChangesAreConfirmedInEtcdctlsWords) {
  AgreeingCluster cluster;
  AgreeingKv kv;
  AgreeingLease lease;
  const FakeServer server({&cluster, &kv, &lease});
  Client client = NewClient({server.endpoint()});
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(3);
  EXPECT_EQ(RunCompact(&client, output_, compaction), kExitOk);
  EXPECT_EQ(RunLeaseRevoke(&client, output_, -3), kExitOk);
  EXPECT_EQ(RunMemberRemove(&client, output_, 0xa2), kExitOk);
  EXPECT_EQ(RunMemberPromote(&client, output_, 0xa2), kExitOk);
  EXPECT_EQ(RunMemberUpdate(&client, output_, 0xa2, {"http://h:1"}), kExitOk);
  EXPECT_EQ(out_.str(),
            "compacted revision 3\n"
            "lease -000000000000003 revoked\n"
            "Member a2 removed from cluster cdf818194e3a8c32\n"
            "Member a2 promoted in cluster cdf818194e3a8c32\n"
            "Member a2 updated in cluster cdf818194e3a8c32\n");
}

}  // namespace
}  // namespace raftkv::tools::ctl
