// A restore must be the state of its moment, and nothing else.

#include "torture/judges/restore_judge.h"

#include <gtest/gtest.h>

#include "history_maker.h"

namespace raftkv::torture {
namespace {

etcdserverpb::RangeResponse RestoreOf(const HistoryMaker& store) {
  etcdserverpb::RangeResponse restored;
  restored.mutable_header()->set_revision(store.history.last);
  for (const auto& [key, version] : store.state) {
    mvccpb::KeyValue* kv = restored.add_kvs();
    kv->set_key(key);
    kv->set_value(version->value);
    kv->set_create_revision(version->create_revision);
    kv->set_mod_revision(version->mod_revision);
    kv->set_version(version->version);
    kv->set_lease(version->lease);
  }
  return restored;
}

check::Operation AnsweredAt(check::StepKind kind, int64_t invoke_ns, int64_t revision) {
  check::Operation op;
  op.outcome = check::Outcome::kOk;
  op.invoke_ns = invoke_ns;
  op.return_ns = invoke_ns + 10;
  op.revision = revision;
  op.then_steps.emplace_back().kind = kind;
  return op;
}

TEST(RestoreJudge, FindsEveryWrongRestore) {
  HistoryMaker store;
  store.Next().Put("a", "1");
  store.Next().Put("b", "2", /*lease=*/7);
  const auto second = RestoreOf(store);
  store.Next().Delete("a");
  const auto third = RestoreOf(store);
  EXPECT_EQ(WrongWithRestore(store.history, {2, 2}, second), "");
  EXPECT_EQ(WrongWithRestore(store.history, {2, 3}, third), "");
  EXPECT_EQ(WrongWithRestore(store.history, {3, 3}, second),
            "it ends at revision 2, but must have revision 3");
  EXPECT_EQ(WrongWithRestore(store.history, {2, 2}, third),
            "it ends at revision 3, but must have none after 2");

  std::vector<etcdserverpb::RangeResponse> wrong(5, second);
  wrong[0].mutable_kvs()->RemoveLast();
  wrong[1].mutable_kvs(0)->set_value("other");
  wrong[2].mutable_kvs(1)->set_lease(0);
  wrong[3].mutable_header()->set_revision(3);  // with a key that is deleted by then
  wrong[4] = third;
  wrong[4].mutable_header()->set_revision(4);  // which never was
  for (const auto& restored : wrong) {
    EXPECT_NE(WrongWithRestore(store.history, {}, restored), "") << restored.ShortDebugString();
  }
}

TEST(RestoreJudge, ATimeLiesBetweenWhatWasAnsweredAndWhatWasSent) {
  const check::History operations = {
      AnsweredAt(check::StepKind::kPut, 100, 2), AnsweredAt(check::StepKind::kPut, 200, 3),
      AnsweredAt(check::StepKind::kGet, 250, 3), AnsweredAt(check::StepKind::kPut, 300, 4)};
  const auto bounds = [&](int64_t at_ns, int64_t slack_ns) {
    const RevisionBounds found = BoundsAt(operations, at_ns, slack_ns);
    return std::pair(found.least, found.most);
  };
  using Pair = std::pair<int64_t, int64_t>;
  EXPECT_EQ(bounds(150, 0), Pair(2, 2));
  EXPECT_EQ(bounds(205, 0), Pair(2, 3));  // a write is under way
  EXPECT_EQ(bounds(220, 0), Pair(3, 3));  // a later read rules out nothing
  EXPECT_EQ(bounds(220, 20), Pair(2, 3));
  EXPECT_EQ(bounds(400, 0), Pair(4, INT64_MAX));
}

TEST(RestoreJudge, OnlyAWrongClockWidensTheSlack) {
  const std::vector<FaultSpan> faults = {
      {.name = "kill", .what = "", .begin_ns = 10, .end_ns = 20, .served_ns = 30},
      {.name = "clock", .what = "", .begin_ns = 50, .end_ns = 60}};
  EXPECT_EQ(SlackAt(faults, 40), 100'000'000);
  EXPECT_EQ(SlackAt(faults, 70), 2'000'000'020);
}

}  // namespace
}  // namespace raftkv::torture
