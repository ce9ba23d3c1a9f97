// Provides a member and an executor without threads or a database, for tests of the member's jobs.
// A call that no test expects of a job fails the test.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/check.h"
#include "server/view/executor.h"
#include "server/view/local_member.h"

namespace raftkv::server {

// It is member 1, and leads at first. Tests set and read its fields.
struct FakeMember : LocalMember {
  const MemberIdentity& identity() const override { return own_identity; }
  ReplicaStatus status() const override { return replica; }
  Term leads_in() const override { return leading_term; }
  uint64_t bytes_applied() const override { return bytes; }
  MemberProgress progress() const override { return threads; }
  bool has_space_alarm() const override { return is_space_alarm_raised; }
  bool is_read_only() const override { return is_corrupt; }
  StatusOr<uint64_t> FreeBytes() const override { return free; }
  uint64_t UnflushedBytes() const override { return unflushed; }
  uint32_t feature_level() const override { return store::kFeatureLevel; }

  store::AppliedRecord applied() const override {
    store::AppliedRecord record;
    record.position.index = applied_index;
    record.position.term = applied_term.none() ? leading_term : applied_term;
    record.time_ms = applied_ms;
    record.revision = static_cast<int64_t>(applied_revision);
    return record;
  }

  StatusOr<int64_t> RevisionMadeBy(uint64_t clock_ms) const override {
    return on_made_by(clock_ms);
  }

  void Propose(store::CommandType type, const std::string& body, Term only_in, Done done) override {
    EXPECT_TRUE(only_in.none());
    ASSERT_TRUE(on_propose != nullptr) << "unexpected Propose";
    on_propose(type, body, std::move(done));
  }

  StatusOr<HashKvAnswer> HashState(const ShouldStop&) const override { return on_hash_state(); }
  StatusOr<HashKvAnswer> AskHash(NodeId member, uint64_t revision, const ShouldStop&) override {
    return on_ask_hash(member, revision);
  }
  void SendNotes(NodeId to, const peer::v1::Notes& notes) override {
    ASSERT_TRUE(on_notes != nullptr) << "unexpected SendNotes";
    on_notes(to, notes);
  }

  void SetFeatureLevel(uint32_t) override { FAIL() << "unexpected SetFeatureLevel"; }
  void LimitWrites(uint64_t) override { FAIL() << "unexpected LimitWrites"; }
  void TransferLeadership(NodeId) override {}
  void CutLog(Index) override { FAIL() << "unexpected CutLog"; }
  void ReadBarrier(Done) override { FAIL() << "unexpected ReadBarrier"; }
  void LimitCompaction(std::function<bool()>) override { FAIL() << "unexpected LimitCompaction"; }
  const datadir::Directory& data() const override {
    CheckFailed(__FILE__, __LINE__, "data()", "a fake member has no database");
  }

  // Expects only proposals that raise or lower `alarm`, and reports each to `on_alarm`.
  void ExpectAlarms(etcdserverpb::AlarmType alarm,
                    const std::function<void(NodeId, bool is_raised)>& on_alarm) {
    on_propose = [alarm, on_alarm](store::CommandType type, const std::string& body,
                                   const Done& done) {
      ASSERT_EQ(type, store::CommandType::kAlarm);
      etcdserverpb::AlarmRequest request;
      ASSERT_TRUE(request.ParseFromString(body));
      EXPECT_EQ(request.alarm(), alarm);
      EXPECT_TRUE(request.action() != etcdserverpb::AlarmRequest::GET);
      on_alarm(NodeId(request.memberid()),
               request.action() == etcdserverpb::AlarmRequest::ACTIVATE);
      done(Status::Ok());
    };
  }

  MemberIdentity own_identity{ClusterId(7), NodeId(1)};
  ReplicaStatus replica;
  Term leading_term{5};
  MemberProgress threads;
  Index applied_index;
  Term applied_term;  // none: that in which it leads
  uint64_t applied_ms = 0;
  uint64_t applied_revision = 2;
  uint64_t bytes = 0;  // applied since the start
  uint64_t free = 5000;
  uint64_t unflushed = 0;
  bool is_space_alarm_raised = false;
  bool is_corrupt = false;
  std::function<void(store::CommandType, const std::string& body, Done)> on_propose;
  std::function<void(NodeId, const peer::v1::Notes&)> on_notes;
  std::function<StatusOr<int64_t>(uint64_t clock_ms)> on_made_by;
  std::function<StatusOr<HashKvAnswer>()> on_hash_state;
  std::function<StatusOr<HashKvAnswer>(NodeId, uint64_t revision)> on_ask_hash;
};

// Keeps background work until the test runs it. Its clocks stand still.
struct FakeExecutor final : Executor {
  Time Now() const override { return now; }
  int64_t WallMs() const override { return 0; }
  void RunInBackground(std::function<void()> work) override {
    background.push_back(std::move(work));
  }
  void RunSoon(std::function<void()> work) override { work(); }

  void Notify() override { FAIL() << "unexpected Notify"; }
  std::unique_ptr<Lane> NewLane(const char*) override {
    CheckFailed(__FILE__, __LINE__, "NewLane()", "a fake executor has no threads");
  }
  bool WaitUntil(const std::function<bool()>&, Time::duration) override {
    CheckFailed(__FILE__, __LINE__, "WaitUntil()", "a fake executor has no threads");
  }

  Time now;
  std::vector<std::function<void()>> background;
};

}  // namespace raftkv::server
