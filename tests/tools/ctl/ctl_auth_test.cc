// Tests how raftkvctl logs in, and its commands about users, against a server in this process. The
// tests in tests/e2e check their output with real servers.
#include <map>
#include <mutex>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/etcd_errors.h"
#include "common/source_path.h"
#include "rpc.grpc.pb.h"
#include "tools/client/password.h"
#include "tools/client/watch_client.h"
#include "tools/ctl/fake_service.h"
#include "tools/run_program.h"

namespace raftkv::tools::ctl {
namespace {

using grpc::StatusCode;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

constexpr char kPassword[] = "s3cret";

grpc::Status Refuse(StatusCode code, const raftkv::Status& status) {
  return {code, status.message()};
}

// A node with one user. Its tokens are t1, t2 and so on; the newest one is good.
class FakeGuard : public etcdserverpb::Auth::Service,
                  public etcdserverpb::KV::Service,
                  public etcdserverpb::Watch::Service {
 public:
  ~FakeGuard() override { server_.Stop(); }

  grpc::Status Authenticate(grpc::ServerContext*, const etcdserverpb::AuthenticateRequest* request,
                            etcdserverpb::AuthenticateResponse* response) override {
    std::lock_guard lock(mutex_);
    if (!is_on) return Refuse(StatusCode::FAILED_PRECONDITION, ErrAuthNotEnabled());
    if (request->name() != "root" || request->password() != kPassword) {
      return Refuse(StatusCode::INVALID_ARGUMENT, ErrAuthFailed());
    }
    token_ = "t" + std::to_string(++logins);
    response->set_token(token_);
    return grpc::Status::OK;
  }
  grpc::Status Put(grpc::ServerContext* context, const etcdserverpb::PutRequest*,
                   etcdserverpb::PutResponse*) override {
    return Check(*context);
  }
  grpc::Status Watch(grpc::ServerContext* context,
                     grpc::ServerReaderWriter<etcdserverpb::WatchResponse,
                                              etcdserverpb::WatchRequest>* stream) override {
    etcdserverpb::WatchRequest request;
    stream->Read(&request);
    etcdserverpb::WatchResponse response;
    response.set_created(true);
    if (const grpc::Status status = Check(*context); !status.ok()) {
      response.set_watch_id(-1);
      response.set_canceled(true);
      response.set_cancel_reason("rpc error: code = Unauthenticated desc = " +
                                 status.error_message());
      stream->Write(response);
      stream->Read(&request);
      return grpc::Status::OK;
    }
    stream->Write(response);
    response.Clear();
    response.add_events()->mutable_kv()->set_mod_revision(7);
    stream->Write(response);
    stream->Read(&request);
    return grpc::Status::OK;
  }

  grpc::Status AuthEnable(grpc::ServerContext*, const etcdserverpb::AuthEnableRequest*,
                          etcdserverpb::AuthEnableResponse*) override {
    std::lock_guard lock(mutex_);
    if (!has_root) return Refuse(StatusCode::FAILED_PRECONDITION, ErrRootUserNotExist());
    if (!root_roles.contains("root")) {
      return Refuse(StatusCode::FAILED_PRECONDITION, ErrRootRoleNotExist());
    }
    is_on = true;
    return grpc::Status::OK;
  }
  grpc::Status UserGrantRole(grpc::ServerContext*,
                             const etcdserverpb::AuthUserGrantRoleRequest* request,
                             etcdserverpb::AuthUserGrantRoleResponse*) override {
    std::lock_guard lock(mutex_);
    if (request->user() == "root") root_roles.insert(request->role());
    return grpc::Status::OK;
  }

  const std::string& endpoint() const { return server_.endpoint(); }
  // Makes all tokens invalid.
  void ExpireTokens() {
    std::lock_guard lock(mutex_);
    token_ = "expired";
  }

  bool is_on = true;
  bool has_root = true;
  bool refuses_all = false;
  int logins = 0;
  std::set<std::string> root_roles;
  std::vector<std::string> shown;  // the tokens of the calls, "-" for none

 private:
  grpc::Status Check(const grpc::ServerContext& context) {
    std::lock_guard lock(mutex_);
    const auto& metadata = context.client_metadata();
    const auto it = metadata.find("token");
    shown.push_back(it == metadata.end() ? "-" : std::string(it->second.data(), it->second.size()));
    if (!is_on) return grpc::Status::OK;
    if (shown.back() == "-") return Refuse(StatusCode::INVALID_ARGUMENT, ErrUserEmpty());
    if (shown.back() == token_ && !refuses_all) return grpc::Status::OK;
    return Refuse(StatusCode::UNAUTHENTICATED, ErrInvalidAuthToken());
  }

  std::mutex mutex_;
  std::string token_;
  FakeServer server_{static_cast<etcdserverpb::Auth::Service*>(this),
                     static_cast<etcdserverpb::KV::Service*>(this),
                     static_cast<etcdserverpb::Watch::Service*>(this)};
};

class CtlAuthTest : public CtlTest {
 protected:
  Client LoggedInClient(const std::string& password = kPassword) {
    ClientOptions options;
    options.endpoints = {guard_.endpoint()};
    options.login = std::make_shared<Login>("root", [this, password]() -> StatusOr<std::string> {
      ++asked_;
      return password;
    });
    return Client(options, &clock_);
  }
  int Put(Client* client) {
    etcdserverpb::PutRequest request;
    request.set_key("k");
    return RunPut(client, output_, request);
  }

  FakeGuard guard_;
  int asked_ = 0;  // for the password
};

TEST_F(CtlAuthTest, LogsInOnceForAllCalls) {
  Client client = LoggedInClient();
  EXPECT_EQ(Put(&client), kExitOk) << err_.str();
  EXPECT_EQ(Put(&client), kExitOk) << err_.str();
  EXPECT_THAT(guard_.shown, ElementsAre("t1", "t1"));
  EXPECT_EQ(asked_, 1);
}

TEST_F(CtlAuthTest, GoesOnWithoutATokenWhereAuthenticationIsOff) {
  guard_.is_on = false;
  Client client = LoggedInClient();
  EXPECT_EQ(Put(&client), kExitOk) << err_.str();
  EXPECT_THAT(guard_.shown, ElementsAre("-"));
  // It is turned on while the client lives.
  guard_.is_on = true;
  EXPECT_EQ(Put(&client), kExitOk) << err_.str();
  EXPECT_THAT(guard_.shown, ElementsAre("-", "-", "t1"));
}

TEST_F(CtlAuthTest, LogsInAgainWhenTheTokenExpired) {
  Client client = LoggedInClient();
  EXPECT_EQ(Put(&client), kExitOk);
  guard_.ExpireTokens();
  EXPECT_EQ(Put(&client), kExitOk) << err_.str();
  EXPECT_THAT(guard_.shown, ElementsAre("t1", "t1", "t2"));
  EXPECT_EQ(asked_, 1);
}

TEST_F(CtlAuthTest, ANewLoginIsTriedOnlyOnce) {
  guard_.refuses_all = true;
  Client client = LoggedInClient();
  EXPECT_EQ(Put(&client), kExitFailed);
  EXPECT_THAT(guard_.shown, ElementsAre("t1", "t2"));
  EXPECT_EQ(err_.str(), "raftkvctl: put: etcdserver: invalid auth token\n");
}

TEST_F(CtlAuthTest, AWrongPasswordEndsTheCommandAndIsNotShown) {
  Client client = LoggedInClient("wr0ng");
  EXPECT_EQ(Put(&client), kExitFailed);
  EXPECT_THAT(guard_.shown, ElementsAre());
  EXPECT_EQ(err_.str(),
            "raftkvctl: put: can't log in as root: etcdserver: authentication failed, invalid user "
            "ID or password\n");
}

TEST_F(CtlAuthTest, WithoutALoginItSaysWhatToDo) {
  Client client = NewClient({guard_.endpoint()});
  EXPECT_EQ(Put(&client), kExitFailed);
  EXPECT_THAT(err_.str(),
              HasSubstr("user name is empty: authentication is on; log in with --user"));
}

TEST_F(CtlAuthTest, AWatchLogsInAgain) {
  Client client = LoggedInClient();
  ASSERT_EQ(Put(&client), kExitOk);
  guard_.ExpireTokens();
  int64_t seen = 0;
  const WatchHandlers handlers{[&](const etcdserverpb::WatchResponse& response) {
                                 seen = response.events(0).kv().mod_revision();
                                 return false;
                               },
                               {}};
  EXPECT_TRUE(Watch(&client, {}, handlers).ok());
  EXPECT_EQ(seen, 7);
  EXPECT_THAT(guard_.shown, ElementsAre("t1", "t1", "t2"));
}

TEST_F(CtlAuthTest, AWatchThatMayNotBeEndsWithTheServersWords) {
  Client client = NewClient({guard_.endpoint()});
  const raftkv::Status status = Watch(&client, {}, {[](const auto&) { return true; }, {}});
  EXPECT_THAT(status.message(), HasSubstr("etcdserver: user name is empty: authentication is on"));
  EXPECT_THAT(status.message(), Not(HasSubstr("rpc error")));
}

TEST_F(CtlAuthTest, EnableGivesRootItsRole) {
  guard_.is_on = false;
  const ProgramResult result = RunProgram(BuildPath("bin/raftkvctl"),
                                          {"--endpoints", guard_.endpoint(), "--user", "root",
                                           "--password", kPassword, "auth", "enable"},
                                          testing::TempDir());
  EXPECT_EQ(result.exit_code, kExitOk) << result.err;
  EXPECT_EQ(result.out, "Authentication Enabled\n");
  EXPECT_THAT(guard_.root_roles, ElementsAre("root"));
}

TEST_F(CtlAuthTest, EnableWithoutRootSaysHowToMakeIt) {
  guard_.is_on = false;
  guard_.has_root = false;
  const ProgramResult result = RunProgram(BuildPath("bin/raftkvctl"),
                                          {"--endpoints", guard_.endpoint(), "--user", "root",
                                           "--password", kPassword, "auth", "enable"},
                                          testing::TempDir());
  EXPECT_EQ(result.exit_code, kExitFailed);
  EXPECT_THAT(result.err, HasSubstr("root user does not exist: make it with 'raftkvctl user add"));
}

// The first try may have been applied, and then the right to it was taken away.
TEST(RetryPolicyAndRights, AfterADoubtfulTryARefusalSettlesNothing) {
  RetryPolicy policy(CallKind::kWrite);
  EXPECT_EQ(policy.OnStatus(StatusCode::DEADLINE_EXCEEDED), Verdict::kRetry);
  EXPECT_EQ(policy.OnStatus(StatusCode::PERMISSION_DENIED, ErrPermissionDenied().message()),
            Verdict::kUnknown);
  RetryPolicy login(CallKind::kWrite);
  EXPECT_EQ(login.OnLoginFailed(StatusCode::UNAVAILABLE), Verdict::kRetry);
  EXPECT_EQ(login.OnLoginFailed(StatusCode::INVALID_ARGUMENT), Verdict::kFailed);
  RetryPolicy doubtful(CallKind::kWrite);
  EXPECT_EQ(doubtful.OnStatus(StatusCode::DEADLINE_EXCEEDED), Verdict::kRetry);
  EXPECT_EQ(doubtful.OnLoginFailed(StatusCode::INVALID_ARGUMENT), Verdict::kUnknown);
}

TEST(LoginFlags, ThePasswordMayStandInEitherFlag) {
  EXPECT_EQ(MakeLogin({}).value(), nullptr);
  EXPECT_NE(MakeLogin({.user = "root:pw", .password = ""}).value(), nullptr);
  EXPECT_NE(MakeLogin({.user = "with:colon", .password = "pw"}).value(), nullptr);
  EXPECT_FALSE(MakeLogin({.user = ":pw", .password = ""}).ok());
  EXPECT_FALSE(MakeLogin({.user = "", .password = "pw"}).ok());
}

TEST(CtlAuthProgram, APasswordIsNotInTheListOfProcesses) {
  // The command goes on until it is ended, because nobody listens on port 1.
  const std::string script =
      "\"$0\" --endpoints 127.0.0.1:1 --command-timeout 1h --user root:s3cret get k & pid=$!\n"
      "until [ \"$(tr -d '\\0' </proc/$pid/cmdline)\" = \"$0\" ]; do :; done\n"
      "kill $pid && echo hidden";
  const ProgramResult result =
      RunProgram("/bin/sh", {"-c", script, BuildPath("bin/raftkvctl")}, testing::TempDir());
  EXPECT_EQ(result.out, "hidden\n");
}

TEST(CtlAuthProgram, WrongUsage) {
  for (const std::vector<std::string>& arguments : std::vector<std::vector<std::string>>{
           {"user"},
           {"user", "add"},
           {"user", "add", ":pw"},
           {"user", "add", "alice:"},
           {"user", "add", "alice"},  // and no password
           {"user", "add", "a", "--no-password", "--new-user-password", "pw"},
           {"user", "grant-role", "alice"},
           {"role", "add"},
           {"role", "grant-permission", "r", "nix", "k"},
           {"role", "grant-permission", "r", "read", ""},
           {"role", "grant-permission", "r", "read", "a", "b", "--prefix"},
           {"auth"}}) {
    const ProgramResult result =
        RunProgram(BuildPath("bin/raftkvctl"), arguments, testing::TempDir());
    EXPECT_EQ(result.exit_code, 2) << testing::PrintToString(arguments) << result.err;
    EXPECT_NE(result.err, "");
    EXPECT_EQ(result.out, "");
  }
}

}  // namespace
}  // namespace raftkv::tools::ctl
