// Each way in which a watch can be served wrongly, and that it is found.

#include "torture/judges/watch_judge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "torture/history_maker.h"

namespace raftkv::torture {
namespace {

using testing::HasSubstr;

// Revision 1 puts a and b, 2 puts a, 3 puts x, 4 deletes a, 5 puts b.
class WatchJudgeTest : public testing::Test {
 protected:
  WatchJudgeTest() {
    store.Next();
    a1 = store.Put("a", "1");
    b1 = store.Put("b", "1");
    store.Next();
    a2 = store.Put("a", "2");
    store.Next();
    x3 = store.Put("x", "3");
    store.Next();
    a4 = store.Delete("a");
    store.Next();
    b5 = store.Put("b", "5");
  }

  // What a watch of [a, c) with prev_kv, from revision `from`, makes of these answers.
  std::string Judge(int64_t from, std::vector<WatchAnswer> answers) {
    return WrongWith(store.history, {.name = "w",
                                     .keys = {.key = "a", .range_end = "c", .prev_kv = true},
                                     .from = from,
                                     .answers = std::move(answers)});
  }

  HistoryMaker store;
  Event a1, b1, a2, x3, a4, b5;
};

TEST_F(WatchJudgeTest, EachEventOnceIsRight) {
  EXPECT_EQ(Judge(1, {{1, {a1, b1}}, {2, {a2}}, {3, {}}, {4, {a4}}, {5, {b5}}, {5, {}}}), "");
  // Several revisions in one answer; the last ones did not come before the end of the stream.
  EXPECT_EQ(Judge(1, {{2, {a1, b1, a2}}}), "");
  EXPECT_EQ(Judge(3, {{4, {a4}}}), "");
  EXPECT_EQ(Judge(1, {}), "");
}

TEST_F(WatchJudgeTest, FindsALostEvent) {
  EXPECT_THAT(Judge(1, {{1, {a1, b1}}, {4, {a4}}}),
              HasSubstr("put \"a\" = \"2\" at revision 2 never"));
  EXPECT_THAT(Judge(1, {{1, {a1}}}), HasSubstr("put \"b\" = \"1\" at revision 1 never came"));
  // The last one: only the revision that was reached shows it.
  EXPECT_THAT(Judge(3, {{5, {a4}}}), HasSubstr("revision 5 never came"));
}

TEST_F(WatchJudgeTest, FindsAnEventThatCameTwice) {
  EXPECT_THAT(Judge(2, {{2, {a2}}, {2, {a2}}}), HasSubstr("revision 2 came twice"));
}

TEST_F(WatchJudgeTest, FindsAWrongOrder) {
  EXPECT_THAT(Judge(2, {{4, {a4}}, {2, {a2}}}), HasSubstr("came before put \"a\""));
  EXPECT_THAT(Judge(1, {{1, {b1, a1}}}), HasSubstr("came before put \"a\""));
}

TEST_F(WatchJudgeTest, FindsARevisionInParts) {
  EXPECT_THAT(Judge(1, {{1, {a1}}, {1, {b1}}}), HasSubstr("revision 1 came in more than one"));
}

TEST_F(WatchJudgeTest, FindsProgressAheadOfEvents) {
  EXPECT_THAT(Judge(1, {{1, {a1, b1}}, {4, {}}, {2, {a2}}}),
              HasSubstr("revision 4 was reported as served before put \"a\""));
  EXPECT_THAT(Judge(1, {{5, {a1, b1}}, {2, {a2}}}), HasSubstr("revision 5 was reported as served"));
  EXPECT_THAT(Judge(3, {{4, {a4}}, {3, {}}}), HasSubstr("revision 3 after revision 4"));
}

TEST_F(WatchJudgeTest, FindsEventsThatWereNotAskedFor) {
  EXPECT_THAT(Judge(2, {{1, {a1, b1}}}), HasSubstr("from before the start"));
  EXPECT_THAT(Judge(3, {{3, {x3}}}), HasSubstr("not asked for"));
  HistoryMaker other;
  other.Next();
  EXPECT_THAT(Judge(1, {{1, {other.Put("a", "another")}}}), HasSubstr("never happened"));
}

TEST_F(WatchJudgeTest, FindsAWrongPrevKv) {
  EXPECT_THAT(Judge(2, {{2, {{a2.now, nullptr}}}}), HasSubstr("wrong prev_kv: none"));
  EXPECT_THAT(Judge(4, {{4, {{a4.now, a1.now}}}}), HasSubstr("wrong prev_kv: put \"a\" = \"1\""));
  // It may be compacted by then.
  EXPECT_EQ(Judge(4, {{4, {{a4.now, nullptr}}, /*compacted=*/4}}), "");
}

TEST_F(WatchJudgeTest, LeavesOutWhatIsFiltered) {
  WatchRecord record{.name = "w",
                     .keys = {.key = "a", .range_end = "c", .puts = false},
                     .from = 1,
                     .answers = {{4, {{a4.now, nullptr}}}, {5, {}}}};
  EXPECT_EQ(WrongWith(store.history, record), "");
  record.keys.puts = true;
  record.keys.deletes = false;
  EXPECT_THAT(WrongWith(store.history, record), HasSubstr("not asked for"));
}

}  // namespace
}  // namespace raftkv::torture
