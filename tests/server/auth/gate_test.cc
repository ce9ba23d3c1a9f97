// Calls every method while authentication is on: without a login, as a user without rights, and as
// root.
#include "server/api/gate.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <deque>
#include <fstream>
#include <future>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "common/etcd_errors.h"
#include "common/formats/message_text.h"
#include "server/api/local_stream.h"
#include "server/api/node_api.h"
#include "server/eventually.h"
#include "server/loop_node.h"
#include "server/upkeep/member_record.h"

namespace raftkv::server {
namespace {

using google::protobuf::Message;

// A request as text, and the answer that each caller must get. An answer is "" for success, or the
// error's text without "etcdserver: ".
struct Expectation {
  std::string path;
  std::string request;
  std::string nobody;
  std::string user;  // a user without roles
  std::string root;
  std::string stream_of = "";  // the type of the request, if the method is a stream
};

constexpr char kNobody[] = "user name is empty";
constexpr char kDenied[] = "permission denied";

// A call whose request is given as text. Offers the gate a shortcut if `recent` is not null.
class TextCall final : public ServerCall {
 public:
  TextCall(std::string text, const std::string& token, RecentLogins* recent)
      : text_(std::move(text)), recent_(recent) {
    context.credentials.token = token;
  }
  void ReadCredentials() override { has_full_check = true; }
  bool HasCredentials() const override {
    return has_unread_credentials || ServerCall::HasCredentials();
  }
  Shortcut GetShortcut() const override { return {context.credentials.token, recent_}; }
  bool Read(Message* message) override {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text_, message)) << text_;
    return true;
  }
  bool Write(const Message&) override { return true; }
  void OnFinish(const Status& status, AnyResponse* result) override {
    if (status.ok() && result->fields() != nullptr) {
      EXPECT_TRUE(result->MergeKeys().ok());
      response = MessageText(*result->fields());
    }
    answer.set_value(status);
  }

  bool has_unread_credentials = false;
  bool has_full_check = false;
  std::string response;
  std::promise<Status> answer;

 private:
  const std::string text_;
  RecentLogins* const recent_;
};

// Node 1 with its whole API.
class WholeApiTest : public RaftLoopTest {
 protected:
  WholeApiTest()
      : node_(dir_, /*voters=*/1, options_),
        readers_(1, "reader"),
        logins_(std::in_place, CheapLogins()),
        api_(std::in_place, ServerOptions(), MemberIdentity{.id = NodeId(1)}, PartsOf(), Work(),
             Membership()) {
    node_.loop().SetFeatureLevel(store::kFeatureLevel);
  }
  ~WholeApiTest() override {
    api_->StopStreams();
    api_->Stop();
    lanes_.Stop();
    readers_.Stop();
    logins_->Stop();
    node_.Stop();  // Its apply thread calls the watches of `api_`, which is destroyed first.
  }

  static AuthOptions CheapLogins() {
    AuthOptions options;
    options.bcrypt_cost = kBcryptCostMin;
    return options;
  }
  NodeApi::Parts PartsOf() {
    NodeApi::Parts parts;
    parts.journal = &journal_;
    parts.metrics = [] { return std::vector<prometheus::MetricFamily>(); };
    parts.complete_report = [](raftkvpb::ReportResponse*) {};
    parts.engine = &node_.engine();
    parts.store = &node_.store();
    parts.apply_loop = &node_.apply_loop();
    parts.raft_loop = &node_.loop();
    parts.lease_loop = &node_.lease_loop();
    parts.readers = &readers_;
    parts.lanes = &lanes_;
    parts.background = &readers_;
    parts.logins = &*logins_;
    return parts;
  }
  static MaintenanceWork Work() {
    MaintenanceWork work;
    work.defragment = [](const std::function<bool()>&) { return Status::Ok(); };
    work.size_limit = [](uint64_t) { return 0; };
    work.backup = [](const BackupRequest&, const WriteBackupPiece& write) {
      return write("a backup");
    };
    return work;
  }

  static std::string TextOf(const Status& status) {
    const std::string prefix = "etcdserver: ";
    const std::string& message = status.message();
    return message.starts_with(prefix) ? message.substr(prefix.size()) : message;
  }

  // Calls a method that takes one request.
  std::string Call(const std::string& path, const std::string& request, const std::string& token) {
    TextCall call(request, token, recent_ ? &*recent_ : nullptr);
    const Method* method = FindMethod(api_->methods(), path);
    EXPECT_NE(method, nullptr) << path;
    method->serve(&call);
    const Status status = Await(call.answer.get_future());
    response_ = call.response;
    return TextOf(status);
  }

  // Sends one request on a stream, and returns what comes first: an answer, or the end.
  std::string CallStream(const std::string& path, const std::string& type,
                         const std::string& request, const std::string& token) {
    const auto* pool = google::protobuf::DescriptorPool::generated_pool();
    const std::unique_ptr<Message> message(google::protobuf::MessageFactory::generated_factory()
                                               ->GetPrototype(pool->FindMessageTypeByName(type))
                                               ->New());
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(request, message.get())) << request;
    RequestContext context;
    context.credentials.token = token;
    std::promise<std::string> first;
    std::promise<void> end;
    std::atomic_flag answered;
    const auto stream = LocalStream::Start(
        api_->local_events(), *FindMethod(api_->methods(), path), context,
        [&](const EncodedMessage& encoded) {
          const std::string answer = Join(encoded);
          if (answered.test_and_set()) return;
          etcdserverpb::WatchResponse watch;
          const bool is_watch =
              type == "etcdserverpb.WatchRequest" && watch.ParseFromString(answer);
          first.set_value(is_watch ? watch.cancel_reason() : "");
        },
        [&](const Status& status) {
          if (!answered.test_and_set()) first.set_value(TextOf(status));
          end.set_value();
        });
    stream->Send(*message);
    std::string answer = Await(first.get_future());
    stream->Cancel();  // must end the call although its answer was not taken
    Await(end.get_future());
    return answer;
  }

  std::string LogIn(const std::string& name, const std::string& password) {
    EXPECT_EQ(Call("/etcdserverpb.Auth/Authenticate",
                   "name: '" + name + "' password: '" + password + "'", ""),
              "");
    etcdserverpb::AuthenticateResponse response;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(response_, &response));
    return response.token();
  }

  LoopNode node_;
  WorkerPool readers_;
  ReadLanes lanes_{&readers_};
  std::optional<Logins> logins_;
  EventJournal journal_;
  std::optional<NodeApi> api_;
  std::optional<RecentLogins> recent_;  // if set, Call offers the gate a shortcut
  std::string response_;                // to the last Call, as text
};

// Node 1, with authentication on, a user without rights, a lease that holds a key of root's, and an
// election that is won.
class GateTest : public WholeApiTest {
 protected:
  GateTest() {
    for (const auto& [path, request] : std::initializer_list<std::pair<std::string, std::string>>{
             {"KV/Put", "key: 'old' value: '1'"},
             {"Auth/UserAdd", "name: 'root' password: 'r'"},
             {"Auth/UserGrantRole", "user: 'root' role: 'root'"},
             {"Auth/UserAdd", "name: 'u' password: 'p'"},
             {"Auth/RoleAdd", "name: 'r'"},
             {"Lease/LeaseGrant", "ID: 5 TTL: 6000"},
             {"KV/Put", "key: 'k' lease: 5"},
             {"KV/Put", "key: 'e/7' value: 'the leader'"},
             {"Auth/AuthEnable", ""}}) {
      EXPECT_EQ(Call("/etcdserverpb." + path, request, {}), "");
    }
    root_ = LogIn("root", "r");
    user_ = LogIn("u", "p");
  }

  std::string root_;  // tokens
  std::string user_;
};

constexpr char kNoTimes[] =
    "raftkv: revisions have no times here, because no leader has noted the time. Leaders of "
    "version 0.2.0 and older don't; give a revision instead";

const Expectation kExpectations[] = {
    {"KV/Range", "key: 'k'", kNobody, kDenied, ""},
    {"KV/RangeStream", "key: 'k'", kNobody, kDenied, "", "etcdserverpb.RangeRequest"},
    {"KV/Put", "key: 'k'", kNobody, kDenied, ""},
    {"KV/DeleteRange", "key: 'x'", kNobody, kDenied, ""},
    {"KV/Txn", "success { request_range { key: 'k' } }", kNobody, kDenied, ""},
    {"KV/Compact", "revision: 2", kNobody, kDenied, ""},
    {"Watch/Watch", "create_request { key: 'k' }",
     "rpc error: code = InvalidArgument desc = etcdserver: user name is empty",
     "rpc error: code = PermissionDenied desc = etcdserver: permission denied", "",
     "etcdserverpb.WatchRequest"},

    {"Lease/LeaseGrant", "TTL: 60", kNobody, "", ""},
    {"Lease/LeaseTimeToLive", "ID: 5 keys: true", kNobody, kDenied, ""},
    {"Lease/LeaseLeases", "", kNobody, kDenied, ""},
    {"Lease/LeaseKeepAlive", "ID: 5", kNobody, kDenied, "", "etcdserverpb.LeaseKeepAliveRequest"},
    {"Lease/LeaseRevoke", "ID: 5", kNobody, kDenied, ""},

    {"v3lockpb.Lock/Lock", "name: 'l' lease: 6", kNobody, kDenied, "requested lease not found",
     "v3lockpb.LockRequest"},
    {"v3lockpb.Lock/Unlock", "key: 'l/6'", kNobody, kDenied, ""},
    {"v3electionpb.Election/Campaign", "name: 'e' lease: 6", kNobody, kDenied,
     "requested lease not found", "v3electionpb.CampaignRequest"},
    {"v3electionpb.Election/Proclaim", "leader { name: 'e' key: 'e/6' rev: 1 lease: 6 }", kNobody,
     kDenied, "election: not leader"},
    {"v3electionpb.Election/Leader", "name: 'e'", kNobody, kDenied, ""},
    {"v3electionpb.Election/Observe", "name: 'e'", kNobody, kDenied, "",
     "v3electionpb.LeaderRequest"},
    {"v3electionpb.Election/Resign", "leader { name: 'e' key: 'e/6' rev: 1 lease: 6 }", kNobody,
     kDenied, ""},

    {"Cluster/MemberList", "", "", "", ""},
    {"Cluster/MemberAdd", "", kNobody, kDenied, "given member URLs are invalid"},
    {"Cluster/MemberRemove", "ID: 9", kNobody, kDenied, "member not found"},
    {"Cluster/MemberUpdate", "ID: 9", kNobody, kDenied, "given member URLs are invalid"},
    {"Cluster/MemberPromote", "ID: 9", kNobody, kDenied, "member not found"},

    {"Maintenance/Status", "", kNobody, "", ""},
    {"Maintenance/Alarm", "", kNobody, "", ""},
    {"Maintenance/MoveLeader", "targetID: 9", kNobody, kDenied, "bad leader transferee"},
    {"Maintenance/Defragment", "", kNobody, kDenied, ""},
    {"Maintenance/Hash", "", kNobody, kDenied, ""},
    {"Maintenance/HashKV", "", kNobody, kDenied, ""},
    {"Maintenance/Snapshot", "", kNobody, kDenied, ""},

    {"raftkvpb.Monitor/Report", "", kNobody, "", ""},
    {"raftkvpb.Monitor/Overview", "", kNobody, "", ""},
    {"raftkvpb.Monitor/Log", "", kNobody, kDenied, ""},
    {"raftkvpb.Monitor/Growth", "", kNobody, "", ""},
    {"raftkvpb.Revisions/Raise", "above: -1", kNobody, kDenied,
     "raftkv: the revision can't be raised above -1"},
    {"raftkvpb.Revisions/Copy", "leases {}", kNobody, kDenied,
     "raftkv: a copied lease needs an id and a valid TTL"},
    {"raftkvpb.Revisions/ProtectCopy", "", kNobody, kDenied,
     "raftkv: the cluster has revisions of its own"},
    {"raftkvpb.Revisions/At", "", kNobody, kNoTimes, kNoTimes},
    {"raftkvpb.Activity/Recent", "subject: CLIENTS", kNobody, "", ""},
    {"raftkvpb.Activity/Recent", "subject: EVENTS", kNobody, kDenied, ""},
    {"raftkvpb.Activity/Recent", "subject: LOG", kNobody, kDenied, ""},
    {"raftkvpb.Activity/Space", "", kNobody, kDenied, ""},
    {"raftkvpb.Activity/Locks", "", kNobody, kDenied, ""},
    {"raftkvpb.Activity/Disconnect", "name: 'nobody' only_own: true", kNobody, kDenied, ""},
    {"raftkvpb.Activity/Limits", "", kNobody, kDenied, ""},
    {"raftkvpb.Revisions/Times", "", kNobody, "", ""},
    {"raftkvpb.Revisions/ParseTime", "text: 'now'", kNobody, "", ""},
    {"raftkvpb.Rules/Change", "rule { quota { prefix: 'z' max_keys: 9 } }", kNobody, kDenied, ""},
    {"raftkvpb.Rules/Quotas", "", kNobody, "", ""},
    {"raftkvpb.Recovery/BackUp", "id: 9", kNobody, kDenied, ""},
    {"raftkvpb.Recovery/Heal", "id: 9", kNobody, kDenied, "member not found"},
    {"raftkvpb.Members/Preview", "leaving: 9", kNobody, kDenied, "member not found"},
    {"raftkvpb.Sites/Change", "set { site: 'east' members { ids: 9 } }", kNobody, kDenied,
     "member not found"},
    // This node runs no jobs, which would carry it out.
    {"raftkvpb.Upgrade/Finalize", "", kNobody, kDenied, "server stopped"},

    {"Auth/AuthStatus", "", "", "", ""},
    {"Auth/Authenticate", "name: 'u' password: 'p'", "", "", ""},
    {"Auth/UserAdd", "name: 'new'", kNobody, kDenied, ""},
    {"Auth/UserGet", "name: 'root'", kNobody, kDenied, ""},
    {"Auth/UserList", "", kNobody, kDenied, ""},
    {"Auth/UserDelete", "name: 'new'", kNobody, kDenied, ""},
    {"Auth/UserChangePassword", "name: 'u' password: 'p'", kNobody, kDenied, ""},
    {"Auth/UserGrantRole", "user: 'u' role: 'r'", kNobody, kDenied, ""},
    {"Auth/UserRevokeRole", "name: 'u' role: 'r'", kNobody, kDenied, ""},
    {"Auth/RoleAdd", "name: 'new'", kNobody, kDenied, ""},
    {"Auth/RoleGet", "role: 'r'", kNobody, kDenied, ""},
    {"Auth/RoleList", "", kNobody, kDenied, ""},
    {"Auth/RoleGrantPermission", "name: 'r' perm { key: 'a' }", kNobody, kDenied, ""},
    {"Auth/RoleRevokePermission", "role: 'r' key: 'a'", kNobody, kDenied, ""},
    {"Auth/RoleDelete", "role: 'r'", kNobody, kDenied, ""},
    {"Auth/AuthEnable", "", kNobody, kDenied, ""},
    {"Auth/AuthDisable", "", kNobody, kDenied, ""},
};

TEST_F(GateTest, EveryMethodLetsInWhoItShould) {
  std::map<std::string_view, int> calls;
  for (const Method& method : api_->methods()) calls[method.path] = 0;
  const auto path_of = [](const Expectation& expected) {
    return (expected.path.find('.') != std::string::npos ? "/" : "/etcdserverpb.") + expected.path;
  };
  const auto call = [&](const Expectation& expected, const std::string& token) {
    SCOPED_TRACE(expected.path);
    const std::string path = path_of(expected);
    return expected.stream_of.empty()
               ? Call(path, expected.request, token)
               : CallStream(path, expected.stream_of, expected.request, token);
  };
  const auto revision = node_.store().auth()->revision();
  for (const Expectation& expected : kExpectations) {
    ASSERT_TRUE(calls.contains(path_of(expected))) << expected.path;
    ++calls[path_of(expected)];
    EXPECT_EQ(call(expected, ""), expected.nobody) << expected.path << " by nobody";
    EXPECT_EQ(call(expected, user_), expected.user) << expected.path << " by a user";
  }
  EXPECT_EQ(node_.store().auth()->revision(), revision) << "somebody without rights changed them";
  for (const Expectation& expected : kExpectations) {
    EXPECT_EQ(call(expected, root_), expected.root) << expected.path << " by root";
  }
  for (const auto& [path, count] : calls) EXPECT_GT(count, 0) << path << " is not tested";
}

// The user may read and write the keys from a to c. The parameter says whether calls offer the
// gate a shortcut, which must not change any answer.
class KeyRightsTest : public GateTest, public testing::WithParamInterface<bool> {
 protected:
  static constexpr char kGet[] = "/etcdserverpb.KV/Range";
  static constexpr char kRevoke[] = "role: 'r' key: 'a' range_end: 'c'";

  KeyRightsTest() {
    if (GetParam()) recent_.emplace();
    Change("RoleGrantPermission", "name: 'r' perm { permType: READWRITE key: 'a' range_end: 'c' }");
    Change("UserGrantRole", "user: 'u' role: 'r'");
  }

  void Change(const std::string& method, const std::string& request) {
    ASSERT_EQ(Call("/etcdserverpb.Auth/" + method, request, root_), "");
  }

  // Returns the result of a read by the user, which is allowed and then overtaken by a change.
  std::string ReadDuring(const std::string& method, const std::string& request) {
    std::promise<void> go_on;
    readers_.Post([until = go_on.get_future().share()] { until.wait(); });
    TextCall read("key: 'a' range_end: 'c'", user_, recent_ ? &*recent_ : nullptr);
    FindMethod(api_->methods(), kGet)->serve(&read);
    EXPECT_EQ(read.has_full_check, !GetParam());
    Change(method, request);
    go_on.set_value();
    return TextOf(Await(read.answer.get_future()));
  }
};
INSTANTIATE_TEST_SUITE_P(Shortcut, KeyRightsTest, testing::Bool());

TEST_P(KeyRightsTest, AnAllowedCallAllowsNoOther) {
  EXPECT_EQ(Call(kGet, "key: 'k'", root_), "");
  EXPECT_EQ(Call(kGet, "key: 'a'", user_), "");
  EXPECT_EQ(Call("/etcdserverpb.KV/Put", "key: 'a'", user_), "");
  EXPECT_EQ(Call(kGet, "key: 'k'", user_), kDenied);
  EXPECT_EQ(Call(kGet, "key: 'a'", ""), kNobody);
  EXPECT_EQ(Call(kGet, "key: 'a'", user_ + "x"), "invalid auth token");
  // Only the check when it is applied sees that the lease holds a key of root's.
  EXPECT_EQ(Call("/etcdserverpb.KV/Put", "key: 'a' lease: 5", user_), kDenied);
}

TEST_P(KeyRightsTest, ARevokedRightEndsAtOnce) {
  EXPECT_EQ(Call(kGet, "key: 'a'", user_), "");
  Change("RoleRevokePermission", kRevoke);
  EXPECT_EQ(Call(kGet, "key: 'a'", user_), kDenied);
}

TEST_P(KeyRightsTest, ATokenEndsWhenAuthenticationIsTurnedOffAndOn) {
  EXPECT_EQ(Call(kGet, "key: 'a'", user_), "");
  Change("AuthDisable", "");
  Change("AuthEnable", "");
  EXPECT_EQ(Call(kGet, "key: 'a'", user_), "invalid auth token");
}

TEST_P(KeyRightsTest, AReadIsCheckedAgainIfRightsChangeMeanwhile) {
  EXPECT_EQ(ReadDuring("RoleAdd", "name: 'other'"), "");
  EXPECT_EQ(ReadDuring("RoleRevokePermission", kRevoke), kDenied);
}

TEST_P(KeyRightsTest, AReadFailsIfThePasswordChangesMeanwhile) {
  EXPECT_EQ(ReadDuring("UserChangePassword", "name: 'u' password: 'q'"), "invalid auth token");
}

TEST_P(KeyRightsTest, AReadSucceedsIfAuthenticationIsTurnedOffMeanwhile) {
  EXPECT_EQ(ReadDuring("AuthDisable", ""), "");
}

TEST_P(KeyRightsTest, AnInvalidRequestGetsTheSameErrorWhoeverSendsIt) {
  for (const std::string& token : {std::string(), user_, root_}) {
    EXPECT_EQ(Call(kGet, "", token), "key is not provided");
  }
}

TEST_P(KeyRightsTest, AWatchGetsNoEventAfterItsRightIsRevoked) {
  RequestContext context;
  context.credentials.token = user_;
  std::promise<etcdserverpb::WatchResponse> answers[2];
  std::promise<void> end;
  size_t count = 0;
  const auto stream = LocalStream::Start(
      api_->local_events(), *FindMethod(api_->methods(), "/etcdserverpb.Watch/Watch"), context,
      [&](const EncodedMessage& bytes) {
        etcdserverpb::WatchResponse answer;
        EXPECT_TRUE(answer.ParseFromString(Join(bytes)));
        if (count < std::size(answers)) answers[count++].set_value(answer);
      },
      [&](const Status&) { end.set_value(); });
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("a");
  stream->Send(request);
  EXPECT_FALSE(Await(answers[0].get_future()).canceled());
  stream->Next();

  Change("RoleRevokePermission", kRevoke);
  EXPECT_EQ(Call("/etcdserverpb.KV/Put", "key: 'a'", root_), "");
  const etcdserverpb::WatchResponse next = Await(answers[1].get_future());
  EXPECT_TRUE(next.canceled());
  EXPECT_THAT(next.cancel_reason(), testing::HasSubstr(kDenied));
  EXPECT_EQ(next.events_size(), 0);
  stream->Cancel();
  Await(end.get_future());
}

// A member that lags takes calls before it knows that authentication is on.
class OvertakenCallTest : public GateTest {
 protected:
  // Holds up the node, so that calls reach the gate before AuthEnable is applied.
  OvertakenCallTest() {
    EXPECT_EQ(Call("/etcdserverpb.Auth/AuthDisable", "", root_), "");
    node_.apply_loop().WhenCompacted(0, [this, until = go_on_.get_future().share()](bool) {
      held_.set_value();
      until.wait();
    });
    Await(held_.get_future());
    // Not the loop's commit index, which may not show the write above yet.
    const Index before = node_.store().applied().position.index;
    Begin<etcdserverpb::AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable",
                                            etcdserverpb::AuthEnableRequest(), {});
    EXPECT_TRUE(Eventually([&] { return node_.loop().status().commit > before; }));
  }

  template <typename Response, typename Request>
  std::future<Status> Begin(const char* path, const Request& request, Credentials credentials) {
    RequestContext context;
    context.credentials = std::move(credentials);
    auto answer = std::make_shared<std::promise<Status>>();
    server::Call<Response>(api_->methods(), path, request, context,
                           [answer](const Status& status, auto&&) { answer->set_value(status); });
    return answer->get_future();
  }

  std::promise<void> held_;
  std::promise<void> go_on_;
  std::deque<TextCall> calls_;
};

TEST_F(OvertakenCallTest, AWriteIsToldToTryAgainIfItHadCredentials) {
  const auto put = [&](Credentials credentials) {
    etcdserverpb::PutRequest request;
    request.set_key("late");
    return Begin<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", request, credentials);
  };
  v3lockpb::UnlockRequest unlock;
  unlock.set_key("k");
  etcdserverpb::AuthUserAddRequest user_add;
  user_add.set_name("late");
  user_add.mutable_options()->set_no_password(true);
  const int64_t revision = node_.store().revision();
  std::future<Status> with_credentials[] = {
      put({.token = root_}), put({.certificate_name = "root"}),
      Begin<v3lockpb::UnlockResponse>("/v3lockpb.Lock/Unlock", unlock, {.token = root_}),
      Begin<etcdserverpb::AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", user_add,
                                               {.token = root_})};
  std::future<Status> without = put({});
  go_on_.set_value();

  for (auto& answer : with_credentials) EXPECT_EQ(Await(std::move(answer)), ErrAskAgain());
  EXPECT_EQ(Await(std::move(without)), ErrUserEmpty());
  EXPECT_EQ(node_.store().revision(), revision);
}

// gRPC hands over credentials only if the gate asks for them. So the calls that Lock and Election
// make for the client have none.
TEST_F(OvertakenCallTest, AWriteThroughAnotherServiceIsToldToTryAgainIfItHadCredentials) {
  const std::string leader = "leader { name: 'e' key: 'e/7' rev: 1 }";
  for (const auto& [path, request] : std::initializer_list<std::pair<const char*, std::string>>{
           {"/v3lockpb.Lock/Unlock", "key: 'k'"},
           {"/v3electionpb.Election/Proclaim", leader},
           {"/v3electionpb.Election/Resign", leader}}) {
    for (const bool has_credentials : {true, false}) {
      TextCall& call = calls_.emplace_back(request, "", nullptr);
      call.has_unread_credentials = has_credentials;
      FindMethod(api_->methods(), path)->serve(&call);
    }
  }
  go_on_.set_value();

  const Status nobody(Code::kUnknown, ErrUserEmpty().message());
  for (TextCall& call : calls_) {
    EXPECT_EQ(Await(call.answer.get_future()),
              call.has_unread_credentials ? ErrAskAgain() : nobody);
  }
}

TEST_F(OvertakenCallTest, NobodyChangesMembersOrTheLeaderWithoutALogin) {
  etcdserverpb::MemberAddRequest add;
  add.add_peerurls("http://127.0.0.1:1");
  add.set_islearner(true);
  etcdserverpb::MoveLeaderRequest move;
  move.set_targetid(1);
  std::future<Status> answers[] = {
      Begin<etcdserverpb::MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add, {}),
      Begin<etcdserverpb::MoveLeaderResponse>("/etcdserverpb.Maintenance/MoveLeader", move, {})};
  go_on_.set_value();

  for (auto& answer : answers) EXPECT_EQ(Await(std::move(answer)), ErrUserEmpty());
  EXPECT_TRUE(node_.loop().status().membership->learners.empty());
}

TEST_F(GateTest, AddingAUserWithoutANameIsNotToldToTryAgain) {
  ASSERT_EQ(Call("/etcdserverpb.Auth/AuthDisable", "", root_), "");
  EXPECT_EQ(Call("/etcdserverpb.Auth/UserAdd", "", root_), kNobody);
}

// A second gate on the same node. The test serves the calls that it admits, and so decides what
// happens between the first check and the answer.
class BareGateTest : public GateTest {
 protected:
  using Range = etcdserverpb::RangeRequest;
  static inline const CallSpec kRead{"/read", CallClass::kRead};
  static inline const CallSpec kWrite{"/write", CallClass::kWrite};

  BareGateTest() {
    recent_.emplace();
    Change("RoleGrantPermission", "name: 'r' perm { permType: READWRITE key: 'a' }");
    Change("UserGrantRole", "user: 'u' role: 'r'");
    MakeGate();
  }

  void MakeGate(bool has_replayed_rights = true) {
    gate_.emplace(Gate::Parts{&path_, &node_.store(), &*logins_, audit_.get(), &readers_,
                              store::kTxnOpsMax, [=] { return has_replayed_rights; }});
  }
  void MakeGateWithAuditLog(AuditLevel level) {
    audit_ = AuditLog::Open(dir_ + "/audit", level, NodeId(1)).value();
    MakeGate();
  }
  // Closes the audit log, and returns the call, user, keys and result of each line.
  std::vector<std::string> AuditLines() {
    audit_.reset();
    std::vector<std::string> lines;
    std::ifstream file(dir_ + "/audit");
    for (std::string text; std::getline(file, text);) {
      const auto line = nlohmann::json::parse(text);
      lines.push_back(line.value("call", "") + "|" + line.value("user", "") + "|" +
                      line.value("keys", "") + "|" + line.value("result", ""));
    }
    return lines;
  }

  void Change(const std::string& method, const std::string& request) {
    ASSERT_EQ(Call("/etcdserverpb.Auth/" + method, request, root_), "");
  }
  // Makes the change while the next admitted call is being served.
  void ChangeDuringNextCall(const std::string& method, const std::string& request) {
    meanwhile_ = [=, this] { Change(method, request); };
  }

  // Returns the rules of the first call in the table that takes such a request.
  const RequestRules* RulesOf(const Message& request) {
    for (const Method& method : api_->methods()) {
      const std::unique_ptr<Message> taken = method.rules->MakeRequest();
      if (taken->GetDescriptor() == request.GetDescriptor()) return method.rules;
    }
    return nullptr;
  }
  // Passes a call through the gate. If it is admitted, it is served with `result` and `answer`.
  template <typename Request, typename Response = etcdserverpb::RangeResponse>
  Status Pass(CallSpec spec, const std::string& text, const std::string& token,
              const std::string& answer = "", const Status& result = Status::Ok()) {
    TextCall call(text, token, &*recent_);
    Request request;
    call.Read(&request);
    spec.rules = RulesOf(request);
    gate_->Pass<Response>(
        &call, spec, request,
        [&](const Request& admitted, const RequestContext&, const Done<Response>& done) {
          EXPECT_EQ(MessageText(admitted), MessageText(request));
          ++served_;
          if (meanwhile_) std::exchange(meanwhile_, nullptr)();
          Response response;
          EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(answer, &response));
          done(result, std::move(response));
        });
    Status status = Await(call.answer.get_future());
    response_ = call.response;
    return status;
  }
  std::string ListMembers(const std::string& token) {
    EXPECT_EQ((Pass<etcdserverpb::MemberListRequest, etcdserverpb::MemberListResponse>(
                  kRead, "", token, kWholeList)),
              Status::Ok());
    return response_;
  }

  static constexpr char kWholeList[] =
      R"(members { ID: 1 name: "n" peerURLs: "p" clientURLs: "c" })";
  static constexpr char kLimitedList[] = R"(members { ID: 1 clientURLs: "c" })";

  Admission admission_{&node_.store(), StandaloneBudget(), nullptr};
  RequestPath path_{{}, &node_.store(), &admission_, &node_.loop(), nullptr, &readers_, &lanes_};
  std::unique_ptr<AuditLog> audit_;
  std::optional<Gate> gate_;
  std::function<void()> meanwhile_;
  int served_ = 0;
};

TEST_F(BareGateTest, ARefusedCallIsNotServed) {
  EXPECT_EQ(Pass<Range>(kRead, "key: 'k'", user_), ErrPermissionDenied());
  EXPECT_EQ(Pass<etcdserverpb::PutRequest>(kWrite, "key: 'a'", ""), ErrUserEmpty());
  EXPECT_EQ(served_, 0);
}

TEST_F(BareGateTest, TheCallersThreadDoesNotLookUpTheSessionOfARefusedWrite) {
  const auto refusing_thread = [this](const RequestContext& context) {
    const auto thread = std::make_shared<std::promise<std::thread::id>>();
    const Done<etcdserverpb::PutResponse> done = [thread](const Status& status, auto&&) {
      EXPECT_EQ(status.reason(), Reason::kNoMemory);
      thread->set_value(std::this_thread::get_id());
    };
    path_.Admit({.rights_bytes = uint64_t{1} << 50}, etcdserverpb::PutRequest(), context, done,
                [](auto&&...) { ADD_FAILURE() << "admitted"; });
    return Await(thread->get_future());
  };
  RequestContext context;
  EXPECT_EQ(refusing_thread(context), std::this_thread::get_id());
  context.session = {.client = "client", .sequence = 1};
  EXPECT_NE(refusing_thread(context), std::this_thread::get_id());
}

TEST_F(BareGateTest, AReadIsToldToTryAgainIfAuthenticationIsTurnedOnMeanwhile) {
  Change("AuthDisable", "");
  ChangeDuringNextCall("AuthEnable", "");
  EXPECT_EQ(Pass<Range>(kRead, "key: 'a'", ""), ErrAskAgain());
}

TEST_F(BareGateTest, ACallForAnybodyIsAnsweredIfAuthenticationIsTurnedOnMeanwhile) {
  Change("AuthDisable", "");
  ChangeDuringNextCall("AuthEnable", "");
  EXPECT_EQ(ListMembers(root_), kWholeList);
}

TEST_F(BareGateTest, ATransactionIsCheckedAgainOnlyIfItIsARead) {
  using Txn = etcdserverpb::TxnRequest;
  ChangeDuringNextCall("UserRevokeRole", "name: 'u' role: 'r'");
  EXPECT_EQ(Pass<Txn>(kWrite, "success { request_range { key: 'a' } }", user_),
            ErrPermissionDenied());
  Change("UserGrantRole", "user: 'u' role: 'r'");
  // A write that was applied must not be reported as refused.
  ChangeDuringNextCall("UserRevokeRole", "name: 'u' role: 'r'");
  EXPECT_EQ(Pass<Txn>(kWrite, "success { request_put { key: 'a' } }", user_), Status::Ok());
  EXPECT_EQ(served_, 2);
}

TEST_F(BareGateTest, OnlyUsersSeeTheWholeListOfMembers) {
  EXPECT_EQ(ListMembers(""), kLimitedList);
  EXPECT_EQ(ListMembers(user_ + "x"), kLimitedList);
  EXPECT_EQ(ListMembers(user_), kWholeList);
  EXPECT_EQ(ListMembers(root_), kWholeList);
}

TEST_F(BareGateTest, AnAnswerIsLimitedByTheRightsAtItsEnd) {
  const auto ask_for_keys = [&] {
    return Pass<etcdserverpb::LeaseTimeToLiveRequest, etcdserverpb::LeaseTimeToLiveResponse>(
        kRead, "keys: true", user_, "keys: 'a'");
  };
  EXPECT_EQ(ask_for_keys(), Status::Ok());
  ChangeDuringNextCall("UserRevokeRole", "name: 'u' role: 'r'");
  EXPECT_EQ(ask_for_keys(), ErrPermissionDenied());
}

TEST_F(BareGateTest, TheAuditLogHasOneLineForEachCallWithItsFinalResult) {
  MakeGateWithAuditLog(AuditLevel::kAll);
  EXPECT_EQ(Pass<Range>(kRead, "key: 'a'", user_), Status::Ok());
  EXPECT_EQ(Pass<Range>(kRead, "key: 'k'", user_), ErrPermissionDenied());
  EXPECT_EQ(Pass<etcdserverpb::AuthStatusRequest>(kRead, "", user_), Status::Ok());
  ChangeDuringNextCall("UserRevokeRole", "name: 'u' role: 'r'");
  EXPECT_EQ(Pass<Range>(kRead, "key: 'a'", user_), ErrPermissionDenied());
  EXPECT_THAT(AuditLines(), testing::ElementsAre("/read|u|a|ok", "/read|u|k|permission_denied",
                                                 "/read|u||ok", "/read|u|a|permission_denied"));
}

TEST_F(BareGateTest, TheAuditLogHasWritesAndRefusalsFromWhileAuthenticationWasOff) {
  MakeGateWithAuditLog(AuditLevel::kWrite);
  Change("AuthDisable", "");
  EXPECT_EQ(Pass<Range>(kRead, "key: 'a'", ""), Status::Ok());
  EXPECT_EQ(Pass<etcdserverpb::PutRequest>(kWrite, "key: 'b'", ""), Status::Ok());
  EXPECT_EQ(Pass<etcdserverpb::PutRequest>(kWrite, "key: 'c'", root_, "", ErrUserEmpty()),
            ErrAskAgain());
  ChangeDuringNextCall("AuthEnable", "");
  EXPECT_EQ(Pass<Range>(kRead, "key: 'd'", ""), ErrUserEmpty());
  EXPECT_THAT(AuditLines(), testing::ElementsAre("/write||b|ok", "/write||c|unavailable",
                                                 "/read||d|invalid_argument"));
}

// Authentication may be off only in the old state that the member is replaying.
TEST_F(BareGateTest, AStartingMemberTellsClientsOnlyItsStatus) {
  Change("AuthDisable", "");
  MakeGate(/*has_replayed_rights=*/false);
  RequestContext client;
  RequestContext own = OwnContext();
  EXPECT_FALSE(gate_->auth_is_off());
  const Method& get = *FindMethod(api_->methods(), "/etcdserverpb.KV/Range");
  const Method& status = *FindMethod(api_->methods(), "/etcdserverpb.Maintenance/Status");
  EXPECT_EQ(gate_->Decide(get, &client, Range()), ErrCatchingUp());
  EXPECT_EQ(gate_->Decide(status, &client, etcdserverpb::StatusRequest()), Status::Ok());
  EXPECT_EQ(gate_->Decide(get, &own, Range()), Status::Ok());
  EXPECT_EQ(ListMembers(""), kLimitedList);
}

TEST_F(BareGateTest, AStartingMemberCatchesUpBeforeItServesACall) {
  Change("AuthDisable", "");
  MakeGate(/*has_replayed_rights=*/false);
  meanwhile_ = [this] { EXPECT_TRUE(gate_->auth_is_off()); };
  EXPECT_EQ(Pass<Range>(kRead, "key: 'a' serializable: true", ""), Status::Ok());
  EXPECT_EQ(served_, 1);
}

TEST_F(BareGateTest, AReadThatWaitedForTheMemberToCatchUpIsCheckedAgain) {
  MakeGate(/*has_replayed_rights=*/false);
  ChangeDuringNextCall("UserRevokeRole", "name: 'u' role: 'r'");
  EXPECT_EQ(Pass<Range>(kRead, "key: 'a'", user_), ErrPermissionDenied());
  EXPECT_EQ(served_, 1);
}

}  // namespace
}  // namespace raftkv::server
