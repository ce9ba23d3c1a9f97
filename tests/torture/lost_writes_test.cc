// Which of the clients' writes count as acknowledged, and which as lost.

#include "torture/judges/lost_writes.h"

#include <gtest/gtest.h>

#include "history_maker.h"

namespace raftkv::torture {
namespace {

// Puts `value`, or deletes the key if there is none. It takes 5 ns.
check::Operation AcknowledgedWrite(check::Value value, int64_t revision, int64_t at_ns) {
  check::Operation op{.invoke_ns = at_ns,
                      .return_ns = at_ns + 5,
                      .outcome = check::Outcome::kOk,
                      .revision = revision};
  op.then_steps = {{.kind = value ? check::StepKind::kPut : check::StepKind::kDelete,
                    .key = "a",
                    .value = value}};
  if (!value) op.then_steps[0].deleted = true;
  return op;
}

TEST(LostWrites, AWriteWithoutAnEventIsLost) {
  HistoryMaker store;
  store.Next().Put("a", "1");
  store.Next().Delete("a");
  store.Next().Next();
  check::History operations = {AcknowledgedWrite("1", 1, 0),
                               AcknowledgedWrite({}, 2, 10),
                               AcknowledgedWrite("2", 3, 20),
                               AcknowledgedWrite({}, 4, 30),
                               AcknowledgedWrite("not read yet", 5, 40),
                               AcknowledgedWrite("unanswered", 0, 50)};
  operations.back().outcome = check::Outcome::kUnknown;
  const WriteCount count = CountWrites(store.history, operations);
  EXPECT_EQ(count.acknowledged, 5u);
  EXPECT_EQ(count.lost, 2u);
}

TEST(LostWrites, WritesAreLostIfTheirRevisionsAreUsedAgain) {
  check::History operations = {AcknowledgedWrite("1", 1, 0), AcknowledgedWrite("2", 3, 10),
                               AcknowledgedWrite("overlaps", 2, 12)};
  EXPECT_EQ(CountWrites({}, operations).lost, 0u);
  operations.push_back(AcknowledgedWrite("after the crash", 2, 100));
  EXPECT_EQ(CountWrites({}, operations).lost, 2u);
}

}  // namespace
}  // namespace raftkv::torture
