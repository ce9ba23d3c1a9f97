#include "common/errors/wire_texts.h"

#include <gtest/gtest.h>

#include "common/etcd_errors.h"

namespace raftkv {
namespace {

TEST(WireTexts, AReasonSurvivesWrappingAndTheWire) {
  for (const Status& error :
       {ErrCompacted(), ErrUserEmpty(), ErrLearnerNotReady(), ErrSessionUnknown(),
        ErrTooManyDeletes(1, 2), ErrAnswerTooLarge(7), OutcomeUnknown(ErrStopped())}) {
    const Status wrapped = error.WithMessage("the target: " + error.message() + "; try again");
    EXPECT_NE(wrapped.reason(), Reason::kNone) << error;
    EXPECT_EQ(ReasonOfText(wrapped.message()), error.reason()) << error;
  }
}

TEST(WireTexts, AStuckMemberRefusesWritesWithTheTextOfGosGrpc) {
  EXPECT_EQ(ReasonOfText("there is no connection available"), Reason::kMemberStuck);
}

TEST(WireTexts, OtherTextsHaveNoReason) {
  EXPECT_EQ(ReasonOfText(""), Reason::kNone);
  EXPECT_EQ(ReasonOfText("can't open a file: permission denied"), Reason::kNone);
  EXPECT_EQ(ReasonOfText(ErrNotLearner().message()), Reason::kNone);
}

TEST(WireTexts, BeingLeftOutIsToldFromARemoval) {
  const std::string removed = "asking n2: this member was removed from the cluster: ";
  EXPECT_EQ(ReasonOfText(removed + "member 7"), Reason::kRemoved);
  EXPECT_EQ(
      ReasonOfText(removed + "the cluster was recovered from a lost majority without it; start"),
      Reason::kLeftOut);
}

}  // namespace
}  // namespace raftkv
