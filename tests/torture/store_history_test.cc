// Histories that no store can have, and writes that they lack.

#include "torture/judges/store_history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "torture/history_maker.h"

namespace raftkv::torture {
namespace {

using testing::HasSubstr;

// Puts a, puts it again, deletes it.
class StoreHistoryTest : public testing::Test {
 protected:
  StoreHistoryTest() {
    store.Next().Put("a", "1");
    store.Next().Put("a", "2");
    store.Next().Delete("a");
  }

  HistoryMaker store;
  StoreHistory& history = store.history;
};

TEST_F(StoreHistoryTest, OfAStoreIsRight) { EXPECT_EQ(WrongWith(history), ""); }

TEST_F(StoreHistoryTest, FindsALostEvent) {
  history.events.erase(history.events.begin() + 1);
  EXPECT_THAT(WrongWith(history),
              HasSubstr("delete \"a\" at revision 3 replaced put \"a\" = \"2\""));
}

TEST_F(StoreHistoryTest, FindsAWrongOrder) {
  std::swap(history.events[0], history.events[2]);
  EXPECT_NE(WrongWith(history), "");
}

TEST_F(StoreHistoryTest, FindsAVersionThatDoesNotFollow) {
  KeyVersion skipped = *history.events[1].now;
  skipped.version = 3;
  history.events[1].now = store.pool.Keep(skipped, 0);
  EXPECT_THAT(WrongWith(history), HasSubstr("has version 3"));
}

TEST_F(StoreHistoryTest, FindsAnAcknowledgedWriteThatIsMissing) {
  check::Operation put;
  put.outcome = check::Outcome::kOk;
  put.then_steps = {{.kind = check::StepKind::kPut, .key = "a", .value = "2"}};
  EXPECT_EQ(MissingWrite(history, {put}), "");
  put.then_steps[0].value = "3";
  EXPECT_THAT(MissingWrite(history, {put}), HasSubstr("\"3\""));
  // Its event is yet to be read.
  put.revision = 4;
  EXPECT_EQ(MissingWrite(history, {put}), "");
  put.revision = 3;
  put.outcome = check::Outcome::kUnknown;
  EXPECT_EQ(MissingWrite(history, {put}), "");
}

TEST_F(StoreHistoryTest, FindsTheFirstDifference) {
  StoreHistory other = history;
  EXPECT_EQ(DifferenceOf(history, other), "");
  other.events.pop_back();
  EXPECT_EQ(DifferenceOf(history, other), "delete \"a\" at revision 3 against nothing");
}

TEST_F(StoreHistoryTest, IsComparedWithARead) {
  store.Next().Put("b", "4");
  etcdserverpb::RangeResponse range;
  EXPECT_THAT(DifferenceOf(store.state, range), HasSubstr("\"b\" is missing"));
  mvccpb::KeyValue* kv = range.add_kvs();
  kv->set_key("b");
  kv->set_value("4");
  kv->set_create_revision(4);
  kv->set_mod_revision(4);
  kv->set_version(1);
  EXPECT_EQ(DifferenceOf(store.state, range), "");
  kv->set_version(2);
  EXPECT_THAT(DifferenceOf(store.state, range), HasSubstr("the events end with put \"b\""));
}

}  // namespace
}  // namespace raftkv::torture
