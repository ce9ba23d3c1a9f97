// Users, roles and rights against a model of the rules, under random changes and requests, batch
// splits, restarts and crashes.
//
// RAFTKV_SEED=N runs one seed; RAFTKV_SEEDS=N runs that many.
#include "sim/judges/rights_model.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "common/etcd_errors.h"
#include "store/random_requests.h"
#include "store/reference_model.h"
#include "store/rights/authorize.h"
#include "store/rights_changes.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

class RightsRun {
 public:
  explicit RightsRun(uint64_t seed)
      : requests_(seed), rng_(seed * 17 + 3), rights_(RandomRequests::Keys()) {}

  void Run(int steps) {
    Begin();
    for (int step = 0; step < steps && !testing::Test::HasFatalFailure(); ++step) {
      Write();
      for (int i = 0; i < 10; ++i) Read();
      if (rng_.Percent(5)) node_.Restart();
      if (rng_.Percent(5)) {
        node_.Crash();
        node_.Replay(rng_.Between(1, 9));
      }
    }
  }

  int allowed() const { return allowed_; }
  int refused() const { return refused_; }

  // Another member applies the same log in other batches, and crashes between any two of them.
  void CheckSameLogSameState() {
    TestNode other;
    for (const Entry& entry : node_.log()) {
      const Command command = DecodeCommand(entry.bytes()).value();
      other.AppendRaw(command.type, command.body, command.session, command.time_ms, command.caller);
    }
    std::vector<ApplyResult> ignored;
    while (other.store().applied().position.index.value() < other.last_index()) {
      const uint64_t from = other.store().applied().position.index.value();
      const uint64_t size = std::min(rng_.Between(1, 30), other.last_index() - from);
      other.store().Apply(std::span(other.log()).subspan(from, size), &ignored);
      if (rng_.Percent(20)) {
        ASSERT_TRUE(other.engine().FlushKv().ok());
      }
      if (rng_.Percent(5)) other.Crash();
    }
    node_.CompactAll();
    other.CompactAll();
    ASSERT_EQ(node_.LogicalContent(), other.LogicalContent());
  }

 private:
  // So that most of the run has users with some rights.
  void Begin() {
    for (const rights::Change& change :
         {AddUser("root"), GrantRole("root", "root"), AddUser("u"), AddUser("v"), AddRole("r"),
          AddRole("s"), GrantRole("u", "r"), GrantRole("v", "s"),
          Grant("r", authpb::Permission::READWRITE, "a", "c"), Enable()}) {
      ASSERT_EQ(node_.Apply(CommandType::kAuth, change).status, rights_.Apply(change));
    }
  }

  std::string User() {
    static const std::string kUsers[] = {"root", "u", "v"};
    return kUsers[rng_.Below(std::size(kUsers))];
  }
  std::string Role() {
    static const std::string kRoles[] = {"r", "s", "t"};
    return kRoles[rng_.Below(std::size(kRoles))];
  }
  // Those of requests, so that they meet; their ends are as odd.
  std::pair<std::string, std::string> Range() {
    const auto request = requests_.Range(model_.revision(), 0);
    return {request.key(), request.range_end()};
  }

  rights::Change RandomChange() {
    const uint64_t what = rng_.Below(100);
    if (what < 3) return Disable();
    if (what < 15) return Enable();
    if (what < 23) return AddUser(User());
    if (what < 27) return DeleteUser(User());
    if (what < 32) return ChangePassword(User(), "");
    if (what < 45) return GrantRole(User(), rng_.Percent(10) ? "root" : Role());
    if (what < 52) return RevokeRole(User(), rng_.Percent(30) ? "root" : Role());
    if (what < 60) return AddRole(Role());
    if (what < 63) return DeleteRole(Role());
    const auto [key, end] = Range();
    if (what < 90) {
      return Grant(Role(), static_cast<authpb::Permission::Type>(rng_.Below(3)), key, end);
    }
    return Revoke(Role(), key, end);
  }

  // By password, by certificate, or with a login of long ago.
  std::optional<Caller> RandomCaller(bool is_change) {
    if (rng_.Percent(2)) return std::nullopt;
    if (rng_.Percent(2)) return Caller{};
    if (!callers_.empty() && rng_.Percent(10)) return callers_[rng_.Below(callers_.size())];
    Caller caller{is_change && rng_.Percent(90) ? "root" : User()};
    const store::User* user = node_.store().auth()->FindUser(caller.user);
    if (user != nullptr && rng_.Percent(80)) caller.credential = user->credential;
    callers_.push_back(caller);
    return caller;
  }

  // Several commands at once, whose senders all go by what held before.
  void Write() {
    std::vector<std::pair<Status, std::string>> expected;
    const auto lease_keys = [&](int64_t id) { return model_.LeaseKeys(id); };
    for (uint64_t i = rng_.Between(1, 8); i > 0; --i) {
      RandomCommand command = requests_.Next(model_.revision(), model_.compact_revision());
      if (rng_.Percent(25)) {
        command.type = CommandType::kAuth;
        command.request = std::make_shared<rights::Change>(RandomChange());
      }
      const bool is_change = command.type == CommandType::kAuth;
      const std::optional<Caller> caller = RandomCaller(is_change);
      const std::string body = command.request->SerializeAsString();
      node_.AppendRaw(command.type, body, {}, command.time_ms, caller);
      Status status = rights_.Judge(DecodeCommand(node_.log().back().bytes()).value(), lease_keys);
      ++(status.ok() ? allowed_ : refused_);
      if (status.ok()) {
        status = is_change
                     ? rights_.Apply(static_cast<const rights::Change&>(*command.request))
                     : model_.Apply(command.type, *command.request, {}, command.time_ms).status;
      }
      expected.emplace_back(status, std::string(CommandTypeName(command.type)) + " by " +
                                        (caller ? "'" + caller->user + "'" : "nobody") + ": " +
                                        command.request->ShortDebugString());
    }
    const std::vector<ApplyResult> results = node_.ApplyPending(rng_.Between(0, 3));
    ASSERT_EQ(results.size(), expected.size());
    for (size_t i = 0; i < results.size(); ++i) {
      ASSERT_EQ(results[i].status, expected[i].first) << expected[i].second;
    }
    ASSERT_EQ(node_.store().revision(), model_.revision());
    ASSERT_EQ(node_.store().auth()->revision(), rights_.revision());
  }

  // What the member that is asked decides, by the state that it publishes.
  void Read() {
    const auto [key, end] = Range();
    const std::string name = User();
    const std::shared_ptr<const AuthState> state = node_.store().auth();
    const store::User* user = state->FindUser(name);
    if (user == nullptr) return;
    const Status expected = rights_.MayRead(name, key, end) ? Status::Ok() : ErrPermissionDenied();
    etcdserverpb::RangeRequest range;
    range.set_key(key);
    range.set_range_end(end);
    ASSERT_EQ(Authorize(*user->rights, range), expected) << name << ": " << range.DebugString();
    etcdserverpb::WatchCreateRequest watch;
    watch.set_key(key);
    watch.set_range_end(end);
    ASSERT_EQ(Authorize(*user->rights, watch), expected) << name << ": " << watch.DebugString();
  }

  RandomRequests requests_;
  Rng rng_;
  sim::RightsModel rights_;
  ReferenceModel model_;
  TestNode node_;
  std::vector<Caller> callers_;
  int allowed_ = 0;
  int refused_ = 0;
};

uint64_t NumberFrom(const char* name, uint64_t otherwise) {
  const char* value = std::getenv(name);
  return value != nullptr ? std::stoull(value) : otherwise;
}

TEST(RightsModel, RandomUsersMayDoWhatTheModelSays) {
  const uint64_t only = NumberFrom("RAFTKV_SEED", 0);
  const uint64_t seeds = NumberFrom("RAFTKV_SEEDS", 25);
  int allowed = 0;
  int refused = 0;
  for (uint64_t seed = only ? only : 1; seed <= (only ? only : seeds); ++seed) {
    SCOPED_TRACE("replay: RAFTKV_SEED=" + std::to_string(seed) +
                 " store_model_test --gtest_filter=RightsModel.*");
    RightsRun run(seed);
    run.Run(200);
    if (!HasFailure()) run.CheckSameLogSameState();
    if (HasFailure()) return;
    allowed += run.allowed();
    refused += run.refused();
  }
  // If nearly all were allowed, or refused, this would prove nothing.
  EXPECT_GT(allowed, refused / 10);
  EXPECT_GT(refused, allowed / 10);
}

}  // namespace
}  // namespace raftkv::store
